// The cache for values whose size or number depends on traffic. It is bounded by bytes and by age.
import type { LRUCache } from 'lru-cache';
import type { Clock } from './time/clock.js';

export interface CacheLimits {
  /** The least recently used entries are evicted beyond this size. A larger value is not cached. */
  readonly maxBytes: number;
  /** Counted from set(). */
  readonly maxAgeMs: number;
}

/** The bookkeeping for one entry. */
const ENTRY_BYTES = 128;
const PRUNE_MS = 1000;

/** One character outside Latin-1 makes V8 store a whole string with two bytes per character. */
export const stringBytes = (text: string): number => 2 * text.length;

/** It has no timer, so its owner has nothing to stop: expired entries are freed by set() and prune(). */
export class Cache<Value extends object | string> {
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #limits: CacheLimits;
  #entries: LRUCache<string, Value> | undefined;
  #pruneAt = 0;

  constructor(clock: Pick<Clock, 'monotonic'>, limits: CacheLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  get(key: string): Value | undefined {
    return this.#entries?.get(key);
  }

  values(): Iterable<Value> {
    return this.#entries?.values() ?? [];
  }

  /** Removes an entry, and returns its value. */
  take(key: string): Value | undefined {
    const value = this.get(key);
    this.#entries?.delete(key);
    return value;
  }

  /** `bytes`: the memory that the value occupies. */
  set(key: string, value: Value, bytes: number): void {
    this.prune();
    this.#entries ??= this.#create();
    // Replacing a value with itself would keep its earlier size.
    this.#entries.delete(key);
    this.#entries.set(key, value, { size: ENTRY_BYTES + stringBytes(key) + Math.ceil(bytes) });
  }

  prune(): void {
    const now = this.#clock.monotonic();
    if (now < this.#pruneAt) return;
    this.#pruneAt = now + PRUNE_MS;
    this.#entries?.purgeStale();
  }

  #create(): LRUCache<string, Value> {
    // Loaded lazily, since most commands cache nothing.
    const { LRUCache } = require('lru-cache') as typeof import('lru-cache');
    return new LRUCache({
      maxSize: this.#limits.maxBytes,
      ttl: this.#limits.maxAgeMs,
      // Otherwise the library reuses the time until a timer of the system clock fires.
      ttlResolution: 0,
      // An entry that was set at time 0 would never expire.
      perf: { now: () => this.#clock.monotonic() + 1 },
    });
  }
}
