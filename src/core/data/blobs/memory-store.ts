// The BlobStore in memory.
import { storeFull } from '../../../base/redis/memory.js';
import type { BlobStore } from './store.js';

export class MemoryBlobStore implements BlobStore {
  readonly url = 'memory:';
  readonly blobs = new Map<string, readonly Uint8Array[]>();
  /** The size of all blobs. Read-only for callers. */
  bytes = 0;
  readonly #maxBytes: number;

  /** A large input is written before the store can refuse its task, so the blobs need a limit of their own. */
  constructor(maxBytes = Number.POSITIVE_INFINITY) {
    this.#maxBytes = maxBytes;
  }

  async put(key: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    // Copied, since the writer may reuse its buffer.
    const chunks = await Array.fromAsync(content, (chunk) => Buffer.from(chunk));
    const used = this.bytes + sizeOf(chunks) - sizeOf(this.blobs.get(key));
    if (used > this.#maxBytes) throw storeFull({ used, max: this.#maxBytes, isEmbedded: true });
    this.bytes = used;
    this.blobs.set(key, chunks);
  }

  async get(key: string): Promise<AsyncIterable<Uint8Array> | undefined> {
    const chunks = this.blobs.get(key);
    return chunks && copies(chunks);
  }

  async delete(key: string): Promise<void> {
    this.bytes -= sizeOf(this.blobs.get(key));
    this.blobs.delete(key);
  }
}

const sizeOf = (chunks: readonly Uint8Array[] = []): number => chunks.reduce((sum, { length }) => sum + length, 0);

async function* copies(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  for (const chunk of chunks) yield Buffer.from(chunk);
}
