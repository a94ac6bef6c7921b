// Releases up to 0.6.0 accepted bodies in UTF-16 with a byte-order mark, which queues and dead letters may still hold.
import { type ReadText, readText } from '../../files/read-text.js';

const MARKS: Readonly<Record<number, string>> = { 65534: 'utf-16le', 65279: 'utf-16be' };

/** Like readText(), for the body of a message in RabbitMQ. */
export function readStoredText(body: Buffer, charset?: string): ReadText {
  return readText(body, charset ?? (body.length > 1 ? MARKS[body.readUInt16BE(0)] : undefined));
}
