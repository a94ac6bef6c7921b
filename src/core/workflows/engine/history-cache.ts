// The histories of tasks that an agent suspended recently. If one resumes on the same agent, only new entries are read.
import { Cache } from '../../../base/cache.js';
import type { CoreInstance } from '../../instance.js';
import { MAX_CACHED_MS } from '../../tasks/cached.js';
import type { Progress } from '../histories/progress/progress.js';

const LIMITS = { maxBytes: 64 * 1024 * 1024, maxAgeMs: MAX_CACHED_MS };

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

export function keepHistory(instance: CoreInstance, id: string, history: CachedHistory, bytes: number): void {
  const cache = caches.getOrInsertComputed(instance, () => new Cache(instance.ports.clock, LIMITS));
  cache.set(id, history, bytes);
}
