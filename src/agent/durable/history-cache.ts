// The histories of tasks that an agent suspended recently. If one resumes on the same agent, only new entries are read.
import type { Instance } from '../../features/instance.js';
import type { Progress } from '../../features/workflows/history.js';

const MAX_HISTORIES = 1000;
const MAX_BYTES = 32 * 1024 * 1024;

export interface CachedHistory {
  readonly progress: Progress;
  /**
   * These fields identify the history. The store may have lost its latest entries, or have a new history under the same
   * id.
   */
  readonly startedAt: number;
  readonly lastEntry: string;
  /** Includes `blobBytes`, the size of its values from the blob store. */
  readonly bytes: number;
  readonly blobBytes: number;
}

export class HistoryCache {
  static readonly #ofInstance = new WeakMap<Instance, HistoryCache>();
  /** The least recently used first. */
  readonly #histories = new Map<string, CachedHistory>();
  #bytes = 0;

  static of(instance: Instance): HistoryCache {
    const cache = HistoryCache.#ofInstance.get(instance) ?? new HistoryCache();
    HistoryCache.#ofInstance.set(instance, cache);
    return cache;
  }

  /** Removes the history from the cache, since the attempt that takes it changes it. */
  take(id: string): CachedHistory | undefined {
    const found = this.#histories.get(id);
    this.#histories.delete(id);
    this.#bytes -= found?.bytes ?? 0;
    return found;
  }

  put(id: string, history: CachedHistory): void {
    this.take(id);
    if (history.bytes > MAX_BYTES) return;
    this.#histories.set(id, history);
    this.#bytes += history.bytes;
    for (const oldest of this.#histories.keys()) {
      if (this.#histories.size <= MAX_HISTORIES && this.#bytes <= MAX_BYTES) break;
      this.take(oldest);
    }
  }
}
