// The interface of the stores for the bytes of blobs, and the records of the index in redis-store.ts.

/**
 * Bytes by key: a directory, a bucket or memory. Failures of the store reject with STORE_UNAVAILABLE, including those
 * that need an operator, such as a full disk or a refused login: the caller keeps its value and retries.
 */
export interface BlobStore {
  /** For messages. Contains no credentials. */
  readonly url: string;
  /**
   * Stores all of `content` durably, or nothing. A chunk is valid only until the next one is requested. An error of
   * `content` is rethrown unchanged.
   */
  put(key: string, content: AsyncIterable<Uint8Array>): Promise<void>;
  /** Undefined if there is no such blob. The caller must read to the end or break off, which frees the connection. */
  get(key: string): Promise<AsyncIterable<Uint8Array> | undefined>;
  /** Also deletes what an interrupted put() left. A missing key is not an error. */
  delete(key: string): Promise<void>;
}

/** Where an installation stores its blobs. */
export interface BlobLocation {
  readonly url: string;
  /**
   * Random, and the first part of every key. The store has a marker under it, by which a process verifies that it sees
   * the same store as the others.
   */
  readonly id: string;
  /** The run_id of the Redis process that managers last saw. This and the next fields are explained in ownership.ts. */
  readonly process?: string;
  /** The end of the probation of that process, in epoch ms. */
  readonly ownsFrom?: number;
  readonly generation?: number;
}

/** The time between two checks of a tree, and the minimum time for which a tree is gone before its blobs are deleted. */
export const CHECK_INTERVAL_MS = 3_600_000;

/** The most keys that one call of BlobIndex.record() returns. */
export const DELETE_BATCH = 250;

export interface DueTree {
  readonly root: string;
  /** When a blob was last added, or the tree last found in use, on the store's clock. */
  readonly usedAt: number;
}

/** 'unknown': the tree is absent, but may have been lost rather than deleted. */
export type TreeUse = 'used' | 'gone' | 'unknown';
