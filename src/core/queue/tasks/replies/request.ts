// Reads a publisher's request for a reply from its message, and decides whose request it is.
//
// A reply queue has its login in its name, and RabbitMQ validates the `user_id` of a message. A process that forwards
// the message must publish it with its own `user_id`, so it lists the earlier senders in a header. Any publisher can
// forge that header, so each entry counts only if all later senders are Muster's own.

import { isGarbled } from '../../../../base/bus/codec.js';
import { loginOfReplyQueue, REPLY_HEADER, replyQueue, SENDERS_HEADER } from '../../../../base/bus/names.js';
import type { HeaderValue, IncomingMessage, OutgoingMessage } from '../../../../base/bus/port.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import type { Refusal } from './contract.js';

export interface ReplyRequest {
  readonly queue: string;
  readonly correlationId?: string | undefined;
  /** The logins that published the message, the latest last. '' stands for a message without `user_id`. */
  readonly senders: readonly string[];
  /** The reply, if the message has no task. */
  readonly refusal?: Refusal;
}

type Envelope = Pick<IncomingMessage, 'headers' | 'replyTo' | 'correlationId' | 'userId'>;

/** Bounds what a forged header adds to a stored request. */
const MAX_SENDERS_LENGTH = 1000;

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
  return asksForReply(message) ? { [REPLY_HEADER]: true, [SENDERS_HEADER]: sendersOf(message).join('\n') } : undefined;
}

/** The queue of a stored request. */
export const queueOfRequest = (request: string): string => (JSON.parse(request) as ReplyRequest).queue;

/** Adds a stored request to a message of its task, from which the task is stored again if Redis loses it. */
export function withRequest(message: OutgoingMessage, request: string): OutgoingMessage {
  const { queue, correlationId = message.messageId, senders } = JSON.parse(request) as ReplyRequest;
  const headers = { ...message.headers, [REPLY_HEADER]: true, [SENDERS_HEADER]: senders.join('\n') };
  return { ...message, replyTo: queue, correlationId, headers };
}

/** Returns undefined unless the message asks for a reply at a queue of one of its senders. */
export function replyRequestOf(prefix: string, message: Envelope): ReplyRequest | undefined {
  const { replyTo: queue, correlationId: given } = message;
  if (queue === undefined || !asksForReply(message)) return undefined;
  const correlationId = given === undefined || isGarbled(given) ? undefined : given;
  const senders = sendersOf(message);
  const login = loginOfReplyQueue(prefix, queue);
  return login !== undefined && senders.includes(login) ? { queue, correlationId, senders } : undefined;
}

/** Like replyRequestOf(), but throws INVALID_INPUT if the publisher would wait for a reply in vain. */
export function checkedReplyRequest(prefix: string, message: Envelope): ReplyRequest | undefined {
  const request = replyRequestOf(prefix, message);
  if (request !== undefined || !asksForReply(message)) return request;
  const queue = replyQueue(prefix, sendersOf(message)[0] || '<user_id>');
  throw InvalidInput(
    'The task message',
    `with the header ${REPLY_HEADER}, set the property user_id to your login, and reply_to to '${queue}'`,
  );
}

/** The login that owns the queue of a request, or undefined unless that login is known to have made the request. */
export function requesterOf(
  prefix: string,
  { queue, senders }: ReplyRequest,
  isForwarder: (login: string) => boolean,
): string | undefined {
  const owner = loginOfReplyQueue(prefix, queue);
  const publisher = senders.findLast((login) => login === owner || !isForwarder(login));
  return publisher === owner ? owner : undefined;
}
