// The BlobStore in memory.
import type { BlobStore } from './store.js';

export class MemoryBlobStore implements BlobStore {
  readonly url = 'memory:';
  readonly blobs = new Map<string, readonly Uint8Array[]>();

  async put(key: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    // Copied, since the writer may reuse its buffer.
    this.blobs.set(key, await Array.fromAsync(content, (chunk) => Buffer.from(chunk)));
  }

  async get(key: string): Promise<AsyncIterable<Uint8Array> | undefined> {
    const chunks = this.blobs.get(key);
    return chunks && copies(chunks);
  }

  async delete(key: string): Promise<void> {
    this.blobs.delete(key);
  }
}

async function* copies(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  for (const chunk of chunks) yield Buffer.from(chunk);
}
