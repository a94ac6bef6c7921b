// The histories of tasks that an agent suspended recently. If one resumes on the same agent, only new entries are read.
import { Cache } from '../../../../base/cache.js';
import type { CoreInstance } from '../../../instance.js';
import type { Progress } from '../../workflows/history.js';

const LIMITS = { maxBytes: 64 * 1024 * 1024, maxAgeMs: 3_600_000 };
/** The tables of an empty Progress. */
const PROGRESS_BYTES = 16_384;

export interface CachedHistory {
  readonly progress: Progress;
  /**
   * These fields identify the history. The store may have lost its latest entries, or have a new history under the same
   * id.
   */
  readonly startedAt: number;
  readonly lastEntry: string;
  /** The size of its values from the blob store. */
  readonly blobBytes: number;
}

const caches = new WeakMap<CoreInstance, Cache<CachedHistory>>();

/** Removes the history from the cache, since the attempt that takes it changes it. */
export const takeHistory = (instance: CoreInstance, id: string): CachedHistory | undefined =>
  caches.get(instance)?.take(id);

/** `storedBytes`: the size of its entries as UTF-8. A character may take twice as much in memory. */
export function keepHistory(instance: CoreInstance, id: string, history: CachedHistory, storedBytes: number): void {
  const cache = caches.get(instance) ?? new Cache(instance.ports.clock, LIMITS);
  caches.set(instance, cache);
  cache.set(id, history, PROGRESS_BYTES + 2 * (storedBytes + history.blobBytes + history.lastEntry.length));
}
