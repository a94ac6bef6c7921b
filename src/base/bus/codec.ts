// Converts messages to and from AMQP: properties, headers and size checks. Headers hold only strings, numbers and
// booleans. Headers added by RabbitMQ or by an earlier delivery are removed before a message is published.
import type { ConsumeMessage, GetMessage, Message, Options } from 'amqplib';
import { InvalidInput, PayloadTooLarge } from '../errors/errors.js';
import { type Clock, systemClock } from '../time/clock.js';
import { isDelayQueue } from './delay-ladder.js';
import { COPY_HEADER, EXPIRES_HEADER } from './names.js';
import type { HeaderValue, IncomingMessage, OutgoingMessage } from './port.js';
import { withRank } from './rank.js';

/** Identifies a returned message that has no id. Consumers never see it. */
export const RETURN_HEADER = 'x-muster-return';

// All headers must fit into one frame, and amqplib throws a RangeError for tables above 64 KiB.
const MAX_HEADER_BYTES = 8192;
const MAX_SHORT_STRING = 255;

export type Headers = Readonly<Record<string, HeaderValue>>;

/** Rejects a message that would make the broker or amqplib close the channel, failing all other messages on it. */
export function checkMessage(message: OutgoingMessage, maxPayloadBytes: number): void {
  if (message.body.length > maxPayloadBytes) {
    throw PayloadTooLarge(`The message for '${message.routingKey}'`, message.body.length, maxPayloadBytes);
  }
  if (message.headers !== undefined) {
    const bytes = headerBytes(message.headers);
    if (bytes > MAX_HEADER_BYTES) {
      throw PayloadTooLarge(`The headers of the message for '${message.routingKey}'`, bytes, MAX_HEADER_BYTES);
    }
  }
  checkShort('routingKey', message.routingKey);
  checkShort('exchange', message.exchange);
  checkShort('messageId', message.messageId);
  checkShort('correlationId', message.correlationId);
  checkShort('replyTo', message.replyTo);
}

function checkShort(what: string, value: string | undefined): void {
  // A UTF-16 code unit takes at most three bytes in UTF-8, so short strings always fit.
  if (value === undefined || value.length <= 85) return;
  if (Buffer.byteLength(value) > MAX_SHORT_STRING) {
    throw InvalidInput('The message', `${what} is longer than ${MAX_SHORT_STRING} bytes`);
  }
}

/** An upper bound; the exact size would need a second encoding. */
function headerBytes(headers: Headers): number {
  let bytes = 0;
  for (const key in headers) {
    const value = headers[key];
    bytes += key.length + 16 + (typeof value === 'string' ? value.length : 0);
  }
  // Counts bytes only if the table is close to the limit.
  if (bytes * 3 <= MAX_HEADER_BYTES) return bytes;
  let exact = 0;
  for (const key in headers) {
    const value = headers[key];
    exact += Buffer.byteLength(key) + 6 + (typeof value === 'string' ? Buffer.byteLength(value) : 8);
  }
  return exact;
}

/**
 * amqplib's options for a message. `returnId` identifies a returned message without an id, `userId` names the sender.
 */
export function toOptions(
  message: OutgoingMessage,
  mandatory: boolean,
  persistent: boolean,
  sender: { readonly returnId?: number | undefined; readonly userId?: string | undefined } = {},
): Options.Publish {
  const options: Record<string, unknown> = {
    mandatory,
    persistent,
    contentType: message.contentType ?? 'application/json',
    contentEncoding: message.contentEncoding,
    headers: outgoingHeaders(message.headers, sender.returnId),
    messageId: message.messageId,
    correlationId: message.correlationId,
    replyTo: message.replyTo,
    type: message.type,
    appId: message.appId,
    userId: sender.userId,
    timestamp: message.timestamp,
  };
  return options as Options.Publish;
}

/** Marks a message that is resent although the broker may already have it. */
export function markedAsCopy(options: Options.Publish, at: number): Options.Publish {
  return { ...options, headers: { ...(options.headers as Headers | undefined), [COPY_HEADER]: at } };
}

function outgoingHeaders(headers: Headers | undefined, returnId: number | undefined): Headers | undefined {
  const own = encodable(ownHeaders(headers));
  return returnId === undefined ? own : { ...own, [RETURN_HEADER]: returnId };
}

const INT64 = 2 ** 63;

/** amqplib encodes whole numbers as 64-bit integers and throws for larger ones, which other programs may send. */
function encodable(headers: Headers | undefined): Headers | undefined {
  let changed: Record<string, unknown> | undefined;
  for (const key in headers) {
    const value = headers[key];
    if (typeof value !== 'number' || (value >= -INT64 && value < INT64)) continue;
    changed ??= { ...headers };
    changed[key] = { '!': 'double', value };
  }
  return (changed as Headers | undefined) ?? headers;
}

/** The headers without those that the sender may not set. Returns the same object if there is nothing to remove. */
export function ownHeaders(headers: Headers | undefined): Headers | undefined {
  let isClean = true;
  for (const key in headers) {
    if (isForeign(key) || !isScalar(headers[key])) isClean = false;
  }
  if (headers === undefined || isClean) return headers;
  return Object.fromEntries(Object.entries(headers).filter(([key, value]) => !isForeign(key) && isScalar(value)));
}

/**
 * Headers that must not be forwarded. CC and BCC bypass topic permissions before RabbitMQ 4.0.3. With `x-death`
 * present, RabbitMQ 3.10 mistakes a second retry for a cycle and silently drops the message.
 */
function isForeign(key: string): boolean {
  switch (key.charCodeAt(0)) {
    case 67: // C
      return key === 'CC';
    case 66: // B
      return key === 'BCC';
    case 120: // x
      return (
        key.startsWith('x-death') ||
        key.startsWith('x-first-death-') ||
        key.startsWith('x-last-death-') ||
        key === 'x-delivery-count' ||
        key === 'x-acquired-count' ||
        key === RETURN_HEADER
      );
    default:
      return false;
  }
}

function isScalar(value: unknown): value is HeaderValue {
  return (
    typeof value === 'string' || typeof value === 'boolean' || (typeof value === 'number' && Number.isFinite(value))
  );
}

/** Converts a received message, without amqplib's objects. */
export function fromAmqp(raw: ConsumeMessage | GetMessage, queue: string, brokerVersion = ''): IncomingMessage {
  const { fields, properties } = raw;
  const headers = withRank(incomingHeaders(properties.headers), properties.priority, brokerVersion);
  const message: Record<string, unknown> = {
    exchange: fields.exchange,
    routingKey: fields.routingKey,
    queue,
    redelivered: fields.redelivered,
    body: raw.content,
    messageId: properties.messageId,
    correlationId: properties.correlationId,
    replyTo: properties.replyTo,
    type: properties.type,
    appId: properties.appId,
    userId: properties.userId,
    contentType: properties.contentType,
    contentEncoding: properties.contentEncoding,
    timestamp: properties.timestamp,
    headers: withExpiry(headers, properties.expiration, systemClock),
  };
  return message as unknown as IncomingMessage;
}

/** amqplib decodes strings as UTF-8, so different binary ids arrive as the same string. */
export const isGarbled = (text: string): boolean => text.includes('\ufffd');

/** The expiration 0 means "only for a consumer that is ready", and that consumer needs time to claim the task. */
const IMMEDIATE_MS = 1000;

/** Adds the time at which a message that arrives now with the property `expiration` expires at the latest. */
export function withExpiry(headers: Headers, expiration: string | undefined, clock: Clock): Headers {
  return expiration ? { ...headers, [EXPIRES_HEADER]: clock.now() + (Number(expiration) || IMMEDIATE_MS) } : headers;
}

function incomingHeaders(headers: Record<string, unknown> | undefined): Headers {
  const kept: Record<string, HeaderValue> = {};
  for (const key in headers) {
    const value = headers[key];
    // Assigning '__proto__' would set the prototype instead of a header.
    if (isScalar(value) && key !== RETURN_HEADER && key !== '__proto__') kept[key] = value;
  }
  // Overrides the broker's own x-first-death headers, which may name a queue of the delay ladder.
  return headers?.['x-death'] === undefined ? kept : { ...kept, ...firstDeath(headers['x-death']) };
}

/**
 * Where, why, when (ms) and with which routing key the broker first dead-lettered the message: the last entry of
 * x-death, its oldest. Queues of the delay ladder are skipped, since every retry expires there on its way.
 */
function firstDeath(deaths: unknown): Headers {
  const tables = (Array.isArray(deaths) ? deaths : []).filter((table) => typeof table === 'object' && table !== null);
  const died = (table: { queue?: unknown }): boolean => !isDelayQueue(String(table.queue));
  const first = tables.findLast(died) ?? tables.at(-1);
  if (first === undefined) return {};
  const {
    queue,
    reason,
    exchange,
    time,
    'routing-keys': keys,
    'original-expiration': expiration,
  } = first as Record<string, unknown>;
  const [key]: unknown[] = Array.isArray(keys) ? keys : [];
  const seconds = (time as { value?: unknown } | undefined)?.value;
  return {
    ...(typeof queue === 'string' ? { 'x-first-death-queue': queue } : {}),
    ...(typeof reason === 'string' ? { 'x-first-death-reason': reason } : {}),
    ...(typeof exchange === 'string' ? { 'x-first-death-exchange': exchange } : {}),
    ...(typeof seconds === 'number' ? { 'x-first-death-time': seconds * 1000 } : {}),
    ...(typeof key === 'string' ? { 'x-first-death-key': key } : {}),
    // RabbitMQ removes the property from a dead letter.
    ...(typeof expiration === 'string' ? { 'x-first-death-expiration': Number(expiration) } : {}),
  };
}

/** The mark by which the sender identifies a returned message. */
export function returnMark(raw: Message): number | undefined {
  const mark: unknown = raw.properties.headers?.[RETURN_HEADER];
  return typeof mark === 'number' ? mark : undefined;
}
