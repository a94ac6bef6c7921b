// Converts what callers store into chunks of bytes.
import { InvalidInput } from '../../base/errors/errors.js';
import { show } from '../../base/names.js';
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
