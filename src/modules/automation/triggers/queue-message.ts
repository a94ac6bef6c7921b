// A message of another application, when it arrives and when it is replayed: its body, its receipts, and the form in
// which a stored delivery keeps its bytes. Pure functions.
import { isUtf8 } from 'node:buffer';
import { gzipSync } from 'node:zlib';
import { decompress, exceedsMemory } from '../../../base/json/body.js';
import { digestOf } from '../../../base/json/digest.js';
import { jsonLoss } from '../../../base/json/loss.js';
import { quoteLongNumbers, type ReadJson, readJson, unsafeKeyIn } from '../../../base/json/parse.js';
import { readStoredText } from '../../../base/json/release-0.6/stored-text.js';
import { charsetOf } from '../../../base/net/media-type.js';
import { textOf } from '../patterns/template.js';
import type { EventTrigger, QueueMessage, StoredDelivery } from './contract.js';
import { MessageTooLarge } from './errors.js';
import type { Arrival } from './plan.js';
import type { Receipts } from './store.js';

const RECEIPT_MS = 86_400_000;

/** A body as it was published. `encoding`: the compression that its message declares. */
export interface RawBody {
  readonly bytes: Buffer;
  readonly encoding: string | undefined;
}

export type StoredBody = Pick<StoredDelivery, 'event' | 'text' | 'bytes' | 'encoding'>;

export function readRawBody({ bytes, encoding }: RawBody, { properties }: QueueMessage, maxBytes: number): ReadJson {
  if (bytes.length > maxBytes) return { problem: `it has more than ${maxBytes} bytes` };
  const plain = decompress(bytes, { contentEncoding: encoding, maxBytes });
  if ('problem' in plain) return plain;
  const decoded = readStoredText(plain.bytes, charsetOf(textOf(properties.content_type)));
  return 'problem' in decoded ? decoded : (exceedsMemory(decoded.text) ?? readSendersJson(decoded.text));
}

/** For a sender that knows nothing of Muster, and so cannot be asked to quote its 64-bit ids. */
export function readSendersJson(text: string): ReadJson {
  const read = readJson(quoteLongNumbers(text));
  const danger = 'value' in read ? unsafeKeyIn(read.value) : undefined;
  return danger === undefined ? read : { problem: danger };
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

function* formsOf({ bytes, encoding }: RawBody, event: unknown): Generator<StoredBody> {
  // A task's input has a lower limit of nesting than a body.
  if (event !== undefined && jsonLoss({ event }) === undefined) yield { event };
  if (encoding === undefined && isUtf8(bytes)) yield { text: bytes.toString() };
  yield { bytes: bytes.toString('base64'), encoding };
  if (encoding === undefined) yield { bytes: gzipSync(bytes).toString('base64'), encoding: 'gzip' };
}

/** An `event` or `text` that an operator has added wins over the original. */
export function readStoredBody(stored: StoredBody, message: QueueMessage, maxBytes: number): ReadJson {
  const { event, text, bytes = '', encoding } = stored;
  if (event !== undefined) return { value: event };
  if (text !== undefined) return readSendersJson(text);
  return readRawBody({ bytes: Buffer.from(bytes, 'base64'), encoding }, message, maxBytes);
}
