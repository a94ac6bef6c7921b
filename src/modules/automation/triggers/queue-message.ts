// A message of another application, when it arrives and when it is replayed: its body, its receipts, and the form in
// which a stored delivery keeps its bytes. Pure functions.
import { isUtf8 } from 'node:buffer';
import { gzipSync } from 'node:zlib';
import { decompress } from '../../../base/json/body.js';
import { digestOf } from '../../../base/json/digest.js';
import { jsonLoss } from '../../../base/json/loss.js';
import { textOf } from '../patterns/template.js';
import { readBody, readSendersJson, suitsOpaque } from './body.js';
import { namesTask } from './celery.js';
import { isBinaryCloudEvent } from './cloud-event.js';
import type { EventTrigger, QueueMessage, StoredDelivery } from './contract.js';
import { MessageTooLarge } from './errors.js';
import { type Arrival, pathsRead } from './plan.js';
import type { Receipts } from './store.js';

const RECEIPT_MS = 86_400_000;

/** A body as it was published. `encoding`: the compression that its message declares. */
export interface RawBody {
  readonly bytes: Buffer;
  readonly encoding: string | undefined;
  /** It is not JSON, so it is stored as it is, and a replay judges it by the current definition. */
  readonly isOpaque?: boolean | undefined;
}

export type StoredBody = Pick<StoredDelivery, 'event' | 'text' | 'bytes' | 'encoding'>;

/** `isOpaque`: the event is the text or the bytes of the body. */
export type ReadEvent = { readonly value: unknown; readonly isOpaque?: boolean } | { readonly problem: string };

export function readRawBody(
  trigger: EventTrigger,
  { bytes, encoding }: RawBody,
  message: QueueMessage,
  maxBytes: number,
): ReadEvent {
  if (bytes.length > maxBytes) return { problem: `it has more than ${maxBytes} bytes` };
  const plain = decompress(bytes, { contentEncoding: encoding, maxBytes });
  if ('problem' in plain) return plain;
  if (plain.bytes.length === 0 && isBinaryCloudEvent(message)) return { value: null };
  const read = readBody(plain.bytes, textOf(message.properties.content_type));
  if ('problem' in read || read.notJson === undefined) return read;
  // The templates would yield null, and the times and followers of a Celery task would be lost.
  const needsJson = !suitsOpaque(read.value, pathsRead(trigger)) || namesTask(message.headers);
  return needsJson ? { problem: read.notJson } : { value: read.value, isOpaque: true };
}

/** undefined: it has no id, so it is never a duplicate. */
export function receiptsOfMessage(
  { when }: EventTrigger,
  { id }: Arrival,
  content: string | undefined,
): Receipts | undefined {
  if (id === undefined || !('queue' in when)) return undefined;
  return { keys: [digestOf([when.queue, id])], keepMs: RECEIPT_MS, content };
}

/** The most readable form that has at most `maxBytes`. Throws PAYLOAD_TOO_LARGE instead of omitting anything. */
export function storedBodyOf(body: RawBody, event: unknown, maxBytes: number): StoredBody {
  for (const form of formsOf(body, event)) if (Buffer.byteLength(JSON.stringify(form)) <= maxBytes) return form;
  throw MessageTooLarge(body.bytes.length);
}

function* formsOf({ bytes, encoding, isOpaque }: RawBody, event: unknown): Generator<StoredBody> {
  // A task's input has a lower limit of nesting than a body.
  if (event !== undefined && isOpaque !== true && jsonLoss({ event }) === undefined) yield { event };
  if (encoding === undefined && isUtf8(bytes)) yield { text: bytes.toString() };
  yield { bytes: bytes.toString('base64'), encoding };
  if (encoding === undefined) yield { bytes: gzipSync(bytes).toString('base64'), encoding: 'gzip' };
}

/** An `event` or `text` that an operator has added wins over the original. */
export function readStoredBody(
  trigger: EventTrigger,
  stored: StoredBody,
  message: QueueMessage,
  maxBytes: number,
): ReadEvent {
  const { event, text, bytes = '', encoding } = stored;
  if (event !== undefined) return { value: event };
  if (text === undefined)
    return readRawBody(trigger, { bytes: Buffer.from(bytes, 'base64'), encoding }, message, maxBytes);
  const read = readRawBody(trigger, { bytes: Buffer.from(text), encoding: undefined }, message, maxBytes);
  // Corrected JSON does not have the charset of its message.
  return 'value' in read ? read : readSendersJson(text);
}
