// Converts between the lines of a record and JSON Lines in gzip. Neither form of a large record is ever whole on the heap.
import { pipeline as connect, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { createGunzip, createGzip, gunzip, gzipSync } from 'node:zlib';
import { held, ON_HEAP_BYTES } from './off-heap.js';
import type { Line } from './record.js';

/** A function yields a large record in pieces, from the start at each call. */
export type Packed = Buffer | (() => AsyncIterable<Buffer>);

const decompress = promisify(gunzip);
/** Below this size, a call to the thread pool costs more than the compression. */
const MAX_SYNC_BYTES = 16_384;
const STREAMING = { chunkSize: 256 * 1024 };

/** null if there are no lines. `treeBytes`: the size of their tree. */
export async function pack(lines: readonly Line[], treeBytes: number): Promise<Packed | null> {
  if (lines.length === 0) return null;
  if (treeBytes > ON_HEAP_BYTES) return () => compressed(piecesOf(lines));
  const pieces = [...piecesOf(lines)];
  const [first = ''] = pieces;
  return first.length <= MAX_SYNC_BYTES
    ? gzipSync(first, { chunkSize: 1024, memLevel: 4 })
    : buffer(compressed(pieces));
}

function compressed(pieces: Iterable<string>): AsyncIterable<Buffer> {
  // An error also destroys the last stream, whose reader receives it.
  return connect(Readable.from(pieces, { highWaterMark: 1 }), createGzip(STREAMING), () => undefined);
}

/** Only the last piece can be as short as MAX_SYNC_BYTES. */
function* piecesOf(lines: readonly Line[]): Generator<string> {
  let piece = '';
  for (const line of lines) {
    piece += `${JSON.stringify(line)}\n`;
    if (piece.length <= MAX_SYNC_BYTES) continue;
    yield piece;
    piece = '';
  }
  if (piece !== '') yield piece;
}

export async function unpack(packed: Packed | null): Promise<{ lines: Line[]; bytes: number }> {
  const lines: Line[] = [];
  let bytes = 0;
  let begun: Buffer[] = [];
  const add = (text: Buffer): void => {
    let from = 0;
    for (let to = text.indexOf('\n'); to >= 0; to = text.indexOf('\n', from)) {
      const line = begun.length === 0 ? text.subarray(from, to) : Buffer.concat([...begun, text.subarray(from, to)]);
      bytes += line.length + 1;
      lines.push(held(JSON.parse(line.toString()) as Line, bytes));
      begun = [];
      from = to + 1;
    }
    if (from < text.length) begun.push(text.subarray(from));
  };
  if (packed === null) return { lines, bytes };
  // A gzip file ends with the size of its text.
  if (typeof packed !== 'function' && packed.readUInt32LE(packed.length - 4) <= ON_HEAP_BYTES)
    add(await decompress(packed));
  else
    await pipeline(typeof packed === 'function' ? packed() : [packed], createGunzip(STREAMING), async (texts) => {
      for await (const text of texts) add(text as Buffer);
    });
  return { lines, bytes };
}
