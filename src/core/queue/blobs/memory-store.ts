// The BlobStore and the BlobIndex in memory.
import type { Clock } from '../../../base/time/clock.js';
import {
  type BlobIndex,
  type BlobLocation,
  type BlobStore,
  CHECK_INTERVAL_MS,
  DELETE_BATCH,
  type DueTree,
  type TreeUse,
} from './store.js';

export class MemoryBlobStore implements BlobStore {
  readonly url = 'memory:';
  readonly blobs = new Map<string, readonly Uint8Array[]>();

  async put(key: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    const chunks: Uint8Array[] = [];
    // Copied, since the writer may reuse its buffer.
    for await (const chunk of content) chunks.push(Buffer.from(chunk));
    this.blobs.set(key, chunks);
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

interface Tree {
  readonly keys: Set<string>;
  usedAt: number;
  goneAt?: number | undefined;
  dueAt: number;
}

export class MemoryBlobIndex implements BlobIndex {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #trees = new Map<string, Tree>();
  #location: BlobLocation | undefined;

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  async location(): Promise<BlobLocation | undefined> {
    return this.#location;
  }

  async setLocation(to: BlobLocation): Promise<BlobLocation> {
    if (this.#location === undefined || this.#location.id === to.id) this.#location = to;
    return this.#location;
  }

  async add(root: string, key: string): Promise<void> {
    const now = this.#clock.now();
    const keys = this.#trees.get(root)?.keys ?? new Set();
    this.#trees.set(root, { keys: keys.add(key), usedAt: now, dueAt: now + CHECK_INTERVAL_MS });
  }

  async due(limit: number): Promise<readonly DueTree[]> {
    const now = this.#clock.now();
    return [...this.#trees]
      .filter(([, { dueAt }]) => dueAt <= now)
      .sort(([, a], [, b]) => a.dueAt - b.dueAt)
      .slice(0, limit)
      .map(([root, { usedAt }]) => ({ root, usedAt }));
  }

  async record(root: string, use: TreeUse): Promise<readonly string[]> {
    const tree = this.#trees.get(root);
    if (tree === undefined) return [];
    const now = this.#clock.now();
    if (use === 'used') tree.usedAt = now;
    tree.goneAt = use === 'gone' ? (tree.goneAt ?? now) : undefined;
    tree.dueAt = (tree.goneAt ?? now) + CHECK_INTERVAL_MS;
    return tree.dueAt <= now ? [...tree.keys].slice(0, DELETE_BATCH) : [];
  }

  async remove(root: string, keys: readonly string[]): Promise<void> {
    const tree = this.#trees.get(root);
    for (const key of keys) tree?.keys.delete(key);
    if (tree?.keys.size === 0) this.#trees.delete(root);
  }
}
