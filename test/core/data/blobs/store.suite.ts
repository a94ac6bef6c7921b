// The contract of BlobStore, for every implementation.
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { BlobStore } from '../../../../src/core/data/blobs/store.js';

export async function* inChunks(bytes: Buffer, size: number): AsyncGenerator<Uint8Array> {
  // One buffer for all chunks, as a reader of files may use.
  const reused = Buffer.alloc(size);
  for (let at = 0; at < bytes.length; at += size) yield reused.subarray(0, bytes.copy(reused, 0, at));
}

export async function contentOf(store: BlobStore, key: string): Promise<Buffer | undefined> {
  const chunks = await store.get(key);
  return chunks && buffer(Readable.from(chunks));
}

/** `sizes`: more sizes at which the implementation changes its method. */
export function testBlobStore(open: () => BlobStore, sizes: readonly number[] = []): void {
  it.each([0, 1, 300_000, ...sizes])('returns %i bytes as they were written', async (size) => {
    const [store, bytes] = [open(), randomBytes(size)];
    await store.put(`id/sizes/n${size}`, inChunks(bytes, 70_001));
    expect((await contentOf(store, `id/sizes/n${size}`))?.equals(bytes)).toBe(true);
  });

  it('deletes only the named blob, any number of times', async () => {
    const store = open();
    for (const key of ['id/root/a', 'id/root/ab']) await store.put(key, inChunks(Buffer.from(key), 4));
    for (const key of ['id/root/a', 'id/root/a', 'id/never/a']) await store.delete(key);
    expect(await store.get('id/root/a')).toBeUndefined();
    expect(String(await contentOf(store, 'id/root/ab'))).toBe('id/root/ab');
  });

  it('shows nothing of an unfinished or failed write, and rethrows the error of its source', async () => {
    const [store, failure] = [open(), new Error('the source failed')];
    async function* failing(): AsyncGenerator<Uint8Array> {
      yield randomBytes(Math.max(1000, ...sizes));
      expect(await store.get('id/root/failed')).toBeUndefined();
      throw failure;
    }
    await expect(store.put('id/root/failed', failing())).rejects.toBe(failure);
    expect(await store.get('id/root/failed')).toBeUndefined();
  });

  it('writes while the other blobs of the tree are being deleted', async () => {
    const store = open();
    const churn = async (name: string): Promise<void> => {
      for (let n = 0; n < 10; n++) {
        await store.put(`id/busy/${name}${n}`, inChunks(Buffer.from(name), 1));
        expect(String(await contentOf(store, `id/busy/${name}${n}`))).toBe(name);
        await store.delete(`id/busy/${name}${n}`);
      }
    };
    await Promise.all(['a', 'b'].map(churn));
  });
}
