// Converts what callers store into chunks of bytes.
import { InvalidInput } from '../../../base/errors/errors.js';
import { show } from '../../../base/names.js';
import type { BlobContent } from './contract.js';

/** Whether the content is in memory, and can therefore be read more than once. */
export const isWhole = (content: BlobContent): content is string | Uint8Array =>
  typeof content === 'string' || ArrayBuffer.isView(content);

export async function* chunksOf(content: BlobContent): AsyncGenerator<Uint8Array> {
  for await (const chunk of isWhole(content) ? [content] : content) {
    if (typeof chunk === 'string') yield Buffer.from(chunk);
    else if (ArrayBuffer.isView(chunk)) yield new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength);
    else throw InvalidInput('The stream', `it yields ${show(chunk)}, which is neither bytes nor a string`);
  }
}

const GATHER_BYTES = 64 * 1024;

/** Joins small chunks, such as the lines of a file, which would otherwise cost a system call each. */
export async function* gathered(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const buffer = Buffer.allocUnsafe(GATHER_BYTES);
  let size = 0;
  for await (const chunk of chunks) {
    if (size > 0 && size + chunk.length > GATHER_BYTES) {
      yield buffer.subarray(0, size);
      size = 0;
    }
    if (chunk.length > GATHER_BYTES) yield chunk;
    else {
      buffer.set(chunk, size);
      size += chunk.length;
    }
  }
  if (size > 0) yield buffer.subarray(0, size);
}
