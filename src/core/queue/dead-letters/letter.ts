// Converts between dead letters and the messages in dead-letter queues. A message comes from a manager (a dead task),
// from a process that quarantined an unreadable message, or from RabbitMQ itself, which gives little detail. The queued
// copy and the indexer's copy yield the same dead letter, with the same id and time.

import { createHash, hash } from 'node:crypto';
import type { HeaderValue, IncomingMessage, OutgoingMessage } from '../../../base/bus/port.js';
import {
  deadLetterQueue,
  eventKey,
  exchangeName,
  malformedKey,
  malformedQueue,
  plainKey,
  subscriptionQueue,
  taskKey,
} from '../../../base/bus/topology.js';
import { errorMessage, errorRecord } from '../../../base/errors/record.js';
import { compressionOf, decompressed, type EncodedMessage } from '../../../base/json/body.js';
import { limitKey, NAME_PATTERN, RUN_PATTERN, splitTaskId, TASK_ID_PATTERN } from '../../../base/names.js';
import { compact } from '../../../base/objects.js';
import { PRIORITIES, toClass } from '../../../base/priority.js';
import { subscriptionName } from '../../messaging/subscriptions/contract.js';
import { labels } from '../../tasks/contract.js';
import { type DecodedTask, decodeTask, MAX_EXAMINED, publishedAs } from '../deliver/read-message.js';
import { type DeadLetter, LETTER_NAME_PATTERN, LETTER_REASONS, type LetterReason } from './contract.js';
import { type LabelsOfInput, labelsOfRefused } from './labels.js';
import { historyIn, innerErrorsOf } from './message.js';
import { positionIn } from './position.js';
import { type Failure, fingerprintText } from './rules/fingerprint.js';

/** Number of characters of the body that the index stores. */
const EXCERPT = 300;
/** Prefix of ids that are computed from the content of a message. */
const COMPUTED_ID = 'broker-';

type Headers = IncomingMessage['headers'];

const textHeader = (headers: Headers, name: string): string | undefined => {
  const value = headers[name];
  return typeof value === 'string' && value !== '' ? value : undefined;
};
const numberHeader = (headers: Headers, name: string): number | undefined => {
  const value = headers[name];
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 ? value : undefined;
};

/** The dead-letter queue for a routing key, or undefined if no queue is bound for it. */
export function queueOf(prefix: string, routingKey: string): string | undefined {
  if (routingKey.startsWith('malformed.')) return malformedQueue(prefix);
  const capability = capabilityOf(routingKey);
  return capability === undefined ? undefined : deadLetterQueue(prefix, capability);
}

/** The capability in a task routing key, even if the message passed through the delay ladder. */
export function capabilityOf(routingKey: string | undefined): string | undefined {
  const name = /^task\.([^.]+)\.p[0-3]$/.exec(plainKey(routingKey ?? ''))?.[1];
  return name !== undefined && NAME_PATTERN.test(name) ? name : undefined;
}

export function fingerprintOf(reason: string, error: Failure): string {
  return hash('sha256', fingerprintText(reason, error)).slice(0, 12);
}

/** Digest of a body, to compare versions of it. */
export function digestOfBody(body: string | Buffer): string {
  return hash('sha256', body).slice(0, 16);
}

/** Parses a message from the dead-letter queue `queue`. */
export function readLetter(received: IncomingMessage, queue: string, ofInput: LabelsOfInput = () => []): DeadLetter {
  // Neither Muster nor RabbitMQ dead-letters under an event's key, so such a message must not be replayed as a task.
  const message = received.routingKey.startsWith(eventKey(''))
    ? { ...received, headers: { 'x-muster-source': 'event' } }
    : received;
  const { headers } = message;
  const plain = decompressed(message, MAX_EXAMINED);
  const { body } = plain;
  const key = plainKey(
    textHeader(headers, 'x-muster-key') ?? textHeader(headers, 'x-first-death-key') ?? message.routingKey,
  );
  const of = fromManager(message) ?? fromOthers(message);
  const priority = /\.p([0-3])$/.exec(key)?.[1];
  const died = Date.parse(textHeader(headers, 'x-muster-died-at') ?? '');
  // Any client can set this header. Later dates do not fit the four-digit year of ISO 8601.
  const brokerDied = Math.min(numberHeader(headers, 'x-first-death-time') ?? 0, Date.UTC(9999, 11, 31));
  const capability = capabilityOf(key) ?? 'unknown';
  const optional = {
    run: of.task === undefined ? undefined : splitTaskId(of.task).run,
    root: of.task !== undefined || body.length <= MAX_EXAMINED ? rootIn(body) : undefined,
    position: of.task === undefined ? undefined : positionIn(of.task, body),
    tenant: of.task === undefined ? undefined : tenantIn(body),
    labels: carriesWork(of) ? labelsOfRefused(plain, capability, ofInput) : of.task && labelsIn(body),
    priority: priority === undefined ? undefined : PRIORITIES[Number(priority) as 0 | 1 | 2 | 3],
    agent: textHeader(headers, 'x-muster-agent'),
    agent_version: textHeader(headers, 'x-muster-agent-version'),
    submitted_at: textHeader(headers, 'x-muster-submitted-at'),
    traceparent: textHeader(headers, 'traceparent'),
    exchange: textHeader(headers, 'x-muster-exchange') ?? textHeader(headers, 'x-first-death-exchange'),
    subscription: of.source === 'subscription' ? subscriptionOf(message, queue) : undefined,
    message_id: message.messageId,
    published_as: publishedIn(of, plain),
    content_type: message.contentType,
  };
  return {
    ...(compact(optional) as object),
    ...of,
    capability,
    fingerprint: fingerprintOf(of.reason, of.error),
    redriven_before: Math.max(0, of.death - 1),
    queue,
    routing_key: key,
    died_at: new Date(Number.isNaN(died) ? brokerDied : died).toISOString(),
    bytes: body.length,
    excerpt: excerptOf(body),
  } as DeadLetter;
}

/** The sources whose messages are tasks. */
export const TASK_SOURCES: readonly (string | undefined)[] = ['task', 'rescue', 'unrouted', 'unknown'];

/** The id and tenant of a message from `source`, if that carries tasks or runs. */
export function publishedIn(letter: Pick<DeadLetter, 'source'>, message: IncomingMessage): DeadLetter['published_as'] {
  return carriesWork(letter) ? publishedAs(message) : undefined;
}

const carriesWork = ({ source }: Pick<DeadLetter, 'source'>): boolean =>
  source === 'submit' || TASK_SOURCES.includes(source);

const OF_SUBSCRIPTION = malformedKey('subscription');

/** The subscription that an event has left for the dead-letter queue `queue`. RabbitMQ records only its queue. */
export function subscriptionOf({ headers }: IncomingMessage, queue: string): string | undefined {
  const before = subscriptionQueue(queue.slice(0, -malformedQueue('').length), '');
  const from = textHeader(headers, 'x-first-death-queue');
  const named = textHeader(headers, 'x-muster-subscription');
  return subscriptionName.safeParse(named ?? (from?.startsWith(before) && from.slice(before.length))).data;
}

type LetterOrigin = Pick<DeadLetter, 'id' | 'task' | 'reason' | 'error' | 'attempts' | 'history' | 'death' | 'source'>;

/**
 * Parses a message that a manager published for a dead task. Any client can publish to the exchange, so a message with
 * inconsistent headers is left to `fromOthers`.
 */
function fromManager(message: IncomingMessage): LetterOrigin | undefined {
  const { headers, messageId } = message;
  const death = numberHeader(headers, 'x-muster-death');
  const id = textHeader(headers, 'x-muster-letter');
  if (death === undefined || death === 0 || messageId === undefined || !TASK_ID_PATTERN.test(messageId))
    return undefined;
  if (id !== `${messageId}:${death}` || Number.isNaN(Date.parse(textHeader(headers, 'x-muster-died-at') ?? '')))
    return undefined;
  return {
    id,
    task: messageId,
    reason: reasonOf(textHeader(headers, 'x-muster-reason')),
    error: errorOf(headers) ?? { code: 'UNKNOWN', message: 'No error was recorded.' },
    attempts: numberHeader(headers, 'x-muster-attempts') ?? 0,
    history: historyIn(headers),
    death,
  };
}

/** Parses a message that does not record a task's death: a process quarantined it, or RabbitMQ dead-lettered it. */
function fromOthers(message: IncomingMessage): LetterOrigin {
  const { headers, messageId, body } = message;
  const broker = textHeader(headers, 'x-first-death-reason');
  const from = textHeader(headers, 'x-first-death-queue') ?? '';
  const given = textHeader(headers, 'x-muster-letter');
  // RabbitMQ assigns no id, so derive one that is the same for both copies. Identical messages without a message id
  // that died in the same second collide; a queue scan later gives each a unique id (scan-queue.ts).
  const made = createHash('sha256')
    .update(`${from}\0${messageId ?? ''}\0${numberHeader(headers, 'x-first-death-time') ?? ''}\0`)
    .update(body)
    .digest('hex')
    .slice(0, 20);
  const id = given !== undefined && LETTER_NAME_PATTERN.test(given) ? given : `${COMPUTED_ID}${made}`;
  const reason = reasonOf(broker ?? textHeader(headers, 'x-muster-reason') ?? 'malformed');
  const isEvent = 'x-muster-subscription' in headers;
  const isTask =
    headers['x-muster-given-up'] === true ||
    (broker !== undefined && /\.task\./.test(from) && message.routingKey !== OF_SUBSCRIPTION);
  const examined = isTask ? examine(message) : undefined;
  // An expired task has a dead letter of its own, which replaces this one even if only the body has the id.
  const task = examined && ((reason === 'expired' && examined.decoded?.id) || (messageId && publishedAs(message)?.id));
  return {
    id,
    ...(task !== undefined && TASK_ID_PATTERN.test(task) ? { task } : {}),
    reason,
    error: errorOf(headers) ?? brokerError(reason, from, examined?.fault ?? ''),
    attempts: isEvent ? (numberHeader(headers, 'x-muster-attempts') ?? 0) : 0,
    history: isEvent ? historyIn(headers) : [],
    death: 0,
    source:
      textHeader(headers, 'x-muster-source') ??
      /^malformed\.(.+)$/.exec(message.routingKey)?.[1] ??
      (isTask ? 'task' : 'unknown'),
  };
}

/**
 * The task of a message, or why it cannot be decoded. An agent that rejects a message or crashes on it gives no
 * reason.
 */
export function examine(message: IncomingMessage): { readonly decoded?: DecodedTask; readonly fault?: string } {
  const { length } = message.body;
  if (length > MAX_EXAMINED) return { fault: ` It has ${length} bytes: check MUSTER_MAX_PAYLOAD.` };
  try {
    return { decoded: decodeTask({ ...message, headers: ownHeaders(message) }, { maxPayload: MAX_EXAMINED }) };
  } catch (error) {
    return { fault: ` ${errorMessage(error)}` };
  }
}

function brokerError(reason: string, queue: string, fault: string): DeadLetter['error'] {
  const why: Readonly<Record<string, string>> = {
    delivery_limit: 'It was requeued more often than the delivery limit of its queue allows.',
    rejected: 'It was rejected: it is too large to be published again, or its receiver could not read it.',
    expired: "It waited for longer than its 'expiration', or than its queue keeps messages.",
  };
  return {
    code: reason.toUpperCase(),
    message: `${why[reason] ?? 'RabbitMQ moved it to the dead letters.'} Queue: "${queue}".${fault}`,
  };
}

function errorOf(headers: Headers): DeadLetter['error'] | undefined {
  const code = textHeader(headers, 'x-muster-error-code');
  if (code === undefined) return undefined;
  const stack = textHeader(headers, 'x-muster-error-stack');
  return {
    code,
    message: textHeader(headers, 'x-muster-error-message') ?? '',
    ...(stack === undefined ? {} : { stack }),
    ...innerErrorsIn(textHeader(headers, 'x-muster-error-inner')),
  };
}

/** Any client can set this header, so its content is converted to a valid error record. */
function innerErrorsIn(given: string | undefined): Pick<DeadLetter['error'], 'cause' | 'errors'> {
  try {
    const { cause, errors } = errorRecord(JSON.parse(given ?? '{}'));
    return { ...(cause === undefined ? {} : { cause }), ...(errors === undefined ? {} : { errors }) };
  } catch {
    return {};
  }
}

function reasonOf(given: string | undefined): LetterReason {
  return LETTER_REASONS.find((reason) => reason === given) ?? 'unknown';
}

/** The root that a task message names. The blobs of that tree are kept as long as the dead letter. */
function rootIn(body: Buffer): string | undefined {
  const root = fieldIn(body, 'root');
  return typeof root === 'string' && RUN_PATTERN.test(root) ? root : undefined;
}

const labelsIn = (body: Buffer): DeadLetter['labels'] => labels.safeParse(fieldIn(body, 'labels')).data;

export const tenantIn = (body: Buffer): string | undefined => limitKey.safeParse(fieldIn(body, 'tenant')).data;

/** undefined if the body is not a JSON object, which any client can cause. */
function fieldIn(body: Buffer, name: string): unknown {
  if (!body.includes(`"${name}"`)) return undefined;
  try {
    return JSON.parse(body.toString())[name];
  } catch {
    return undefined;
  }
}

function excerptOf(body: Buffer): string {
  return body
    .subarray(0, EXCERPT * 4)
    .toString()
    .slice(0, EXCERPT);
}

/**
 * Whether the message has no identity besides its content. Two such messages with the same computed id are distinct
 * messages, not duplicates.
 */
export function isNameless({ headers, messageId }: IncomingMessage, { id }: DeadLetter): boolean {
  return messageId === undefined && id.startsWith(COMPUTED_ID) && textHeader(headers, 'x-muster-letter') !== id;
}

/** Headers that describe why and where a message was dead-lettered, or that apply only to its first publication. */
const ADDED_HEADERS =
  /^(x-death|x-first-death-.*|x-last-death-.*|x-(delivery|acquired)-count|CC|BCC|x-muster-(copy|expires-at|letter|reason|died-at|given-up|source|subscription|error-.*|exchange|key|agent|agent-version|death|attempts|history|submitted-at))$/;

/** The headers that the original sender set. */
export function ownHeaders({ headers }: Pick<IncomingMessage, 'headers'>): Headers {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !ADDED_HEADERS.test(name)));
}

/** Headers for a copy of a dead letter. They replace the original's `x-death` headers, which only RabbitMQ can set. */
export function headersOf(letter: DeadLetter): Record<string, HeaderValue> {
  return {
    'x-muster-letter': letter.id,
    'x-muster-reason': letter.reason,
    'x-muster-died-at': letter.died_at,
    ...(letter.task !== undefined && letter.death === 0 ? { 'x-muster-given-up': true } : {}),
    ...(letter.source === undefined ? {} : { 'x-muster-source': letter.source }),
    ...(letter.subscription === undefined ? {} : { 'x-muster-subscription': letter.subscription }),
    'x-muster-error-code': letter.error.code,
    'x-muster-error-message': letter.error.message,
    ...(letter.exchange === undefined ? {} : { 'x-muster-exchange': letter.exchange }),
    ...(letter.routing_key === undefined ? {} : { 'x-muster-key': letter.routing_key }),
  };
}

/**
 * Encodes a dead letter as a message for its queue. The inverse of `readLetter`. It goes through the dead-letter exchange,
 * because operators may not use the default exchange, which reaches every queue.
 */
export function letterMessage(
  prefix: string,
  letter: DeadLetter,
  original: EncodedMessage & Pick<IncomingMessage, 'type'>,
): OutgoingMessage {
  const {
    task,
    death,
    run,
    history,
    attempts,
    error,
    agent,
    agent_version: version,
    submitted_at,
    traceparent,
  } = letter;
  const tried = { 'x-muster-attempts': attempts, 'x-muster-history': JSON.stringify(history) };
  const ofEvent = letter.subscription !== undefined && tried;
  const ofTask = task !== undefined && death > 0 && { 'x-muster-death': death, ...tried };
  const given = {
    'x-muster-error-stack': error.stack,
    'x-muster-error-inner': innerErrorsOf(error) || undefined,
    'x-muster-agent': agent,
    'x-muster-agent-version': version,
    'x-muster-submitted-at': submitted_at,
    traceparent,
  };
  const known = Object.entries(given).filter((entry): entry is [string, string] => entry[1] !== undefined);
  const messageId = task ?? letter.message_id;
  const capability = letter.queue.slice(deadLetterQueue(prefix, '').length);
  return {
    exchange: exchangeName(prefix, 'dlx'),
    routingKey:
      letter.queue === malformedQueue(prefix) ? malformedKey('unknown') : taskKey(capability, toClass(letter.priority)),
    body: original.body,
    contentEncoding: compressionOf(original),
    type: original.type,
    headers: { ...ownHeaders(original), ...headersOf(letter), ...ofTask, ...ofEvent, ...Object.fromEntries(known) },
    ...(messageId === undefined ? {} : { messageId }),
    ...(run === undefined ? {} : { correlationId: run }),
    contentType: letter.content_type ?? 'application/json',
    ...(task === undefined ? {} : { type: 'task', appId: 'muster' }),
  };
}
