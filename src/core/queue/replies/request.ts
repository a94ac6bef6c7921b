// Reads a publisher's request for a reply from its message, and decides whose request it is.
//
// A reply queue has its login in its name, and RabbitMQ validates the `user_id` of a message. A process that forwards
// the message must publish it with its own `user_id`, so it lists the earlier senders in a header. Any publisher can
// forge that header, so each entry counts only if all later senders are Muster's own.
//
// A trigger or the outbox makes a request for a granted destination instead (destinations.ts). It has no senders until it
// is restored from a message, and is valid only while all of them are Muster's own.

import { isGarbled } from '../../../base/bus/codec.js';
import {
  loginOfReplyQueue,
  REPLY_HEADER,
  REQUEST_HEADER,
  replyQueue,
  SENDERS_HEADER,
} from '../../../base/bus/names.js';
import type { HeaderValue, IncomingMessage, OutgoingMessage } from '../../../base/bus/port.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { readJson } from '../../../base/json/parse.js';
import type { Json } from '../../../base/json/value.js';
import type { Refusal } from './contract.js';

export interface ReplyRequest {
  /** With `granted`, any destination. debounce.lua needs these two fields first. */
  readonly queue: string;
  readonly granted?: true;
  readonly correlationId?: string | undefined;
  /** The logins that published the message, the latest last. '' stands for a message without `user_id`. */
  readonly senders: readonly string[];
  /** The reply, if the message has no task. */
  readonly refusal?: Refusal;
  /** With `refusal`: the message was a run. */
  readonly isRun?: true;
  /** Default: that of the task. */
  readonly traceparent?: string | undefined;
  /** Default: the reply is the JSON of the outcome or refusal. */
  readonly format?: ReplyFormat | undefined;
}

/** A trigger's template for the body, with the values of the delivery that it reads. */
export interface ReplyFormat {
  readonly body: Json;
  readonly contentType?: string | undefined;
  readonly values: Readonly<Record<string, unknown>>;
}

export const grantedRequest = (
  destination: string,
  rest: Pick<ReplyRequest, 'correlationId' | 'traceparent' | 'format'>,
): ReplyRequest => ({ queue: destination, granted: true, senders: [], ...rest });

type Envelope = Pick<IncomingMessage, 'headers' | 'replyTo' | 'correlationId' | 'userId'>;

/** Bounds what a forged header adds to a stored request. */
const MAX_SENDERS_LENGTH = 1000;
/** The room for a granted request among the headers of a task's message. */
const MAX_REQUEST_HEADER_BYTES = 2048;

/** Bus-only agents report headers as strings, such as Python's 'True'. Some clients have no booleans. */
export function asksForReply({ headers }: Pick<Envelope, 'headers'>): boolean {
  const value = headers[REPLY_HEADER];
  return value !== undefined && /^(true|1)$/i.test(String(value));
}

function sendersOf({ headers, userId = '' }: Envelope): string[] {
  const listed = headers[SENDERS_HEADER];
  const earlier = typeof listed === 'string' && listed.length <= MAX_SENDERS_LENGTH ? listed.split('\n') : [];
  // A message may be deferred any number of times, and only the latest entry of a login matters.
  return [...earlier.filter((login) => login !== userId), userId];
}

/** The headers that keep the request of a message valid in a copy that another login publishes. */
export function forwardedRequest(message: Envelope): Record<string, HeaderValue> | undefined {
  if (!asksForReply(message)) return undefined;
  const headers = { [REPLY_HEADER]: true, [SENDERS_HEADER]: sendersOf(message).join('\n') };
  const granted = grantedRequestOf(message) && message.headers[REQUEST_HEADER];
  return granted === undefined ? headers : { ...headers, [REQUEST_HEADER]: granted };
}

/** The queue of a stored request. */
export const queueOfRequest = (request: string): string => (JSON.parse(request) as ReplyRequest).queue;

/** Adds a stored request to a message of its task, from which the task is stored again if Redis loses it. */
export function withRequest(message: OutgoingMessage, request: string): OutgoingMessage {
  const { queue, granted, correlationId = message.messageId, senders } = JSON.parse(request) as ReplyRequest;
  const listed = senders.length > 0 && { [SENDERS_HEADER]: senders.join('\n') };
  const headers = { ...message.headers, [REPLY_HEADER]: true, ...listed };
  if (granted !== true) return { ...message, replyTo: queue, correlationId, headers };
  const fits = Buffer.byteLength(request) <= MAX_REQUEST_HEADER_BYTES;
  return fits ? { ...message, headers: { ...headers, [REQUEST_HEADER]: request } } : message;
}

/** Any publisher can write the header. The sender drops such a request before it reads more than its queue. */
function grantedRequestOf(message: Envelope): ReplyRequest | undefined {
  const header = message.headers[REQUEST_HEADER];
  if (typeof header !== 'string' || Buffer.byteLength(header) > MAX_REQUEST_HEADER_BYTES) return undefined;
  const read = readJson(header);
  const { queue, correlationId, traceparent, format } = Object('value' in read ? read.value : undefined);
  if (typeof queue !== 'string') return undefined;
  return { ...grantedRequest(queue, { correlationId, traceparent, format }), senders: sendersOf(message) };
}

/** The request of a message that Muster may have published. */
export const replyRequestOf = (prefix: string, message: Envelope): ReplyRequest | undefined =>
  publishersRequest(prefix, message) ?? (asksForReply(message) ? grantedRequestOf(message) : undefined);

/** Returns undefined unless the message asks for a reply at a queue of one of its senders. */
function publishersRequest(prefix: string, message: Envelope): ReplyRequest | undefined {
  const { replyTo: queue, correlationId: given } = message;
  if (queue === undefined || !asksForReply(message)) return undefined;
  const correlationId = given === undefined || isGarbled(given) ? undefined : given;
  const senders = sendersOf(message);
  const login = loginOfReplyQueue(prefix, queue);
  return login !== undefined && senders.includes(login) ? { queue, correlationId, senders } : undefined;
}

/** For the message of another program. Throws INVALID_INPUT if the publisher would wait for a reply in vain. */
export function checkedReplyRequest(
  prefix: string,
  message: Envelope,
  what = 'The task message',
): ReplyRequest | undefined {
  const request = publishersRequest(prefix, message);
  if (request !== undefined || !asksForReply(message)) return request;
  const queue = replyQueue(prefix, sendersOf(message)[0] || '<user_id>');
  throw InvalidInput(
    what,
    `with the header ${REPLY_HEADER}, set the property user_id to your login, and reply_to to '${queue}'`,
  );
}

/** No login has this name. */
const MUSTER_ITSELF = '\n';

/** Who has made a request: the login that owns its queue, or Muster. undefined unless that is known. */
export function requesterOf(
  prefix: string,
  { queue, granted, senders }: ReplyRequest,
  isForwarder: (login: string) => boolean,
): string | undefined {
  if (granted === true) return senders.every(isForwarder) ? MUSTER_ITSELF : undefined;
  const owner = loginOfReplyQueue(prefix, queue);
  const publisher = senders.findLast((login) => login === owner || !isForwarder(login));
  return publisher === owner ? owner : undefined;
}
