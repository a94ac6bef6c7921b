// Records that expire, and their store in memory. base/redis/expiring.ts has the one on Redis.
import type { Clock } from './time/clock.js';

/** Methods reject with STORE_UNAVAILABLE. */
export interface ExpiringStore<T> {
  /** The record is deleted after `keepMs`. */
  put(id: string, record: T, keepMs: number): Promise<void>;
  find(id: string): Promise<T | undefined>;
  delete(id: string): Promise<void>;
}

export class MemoryExpiringStore<T> implements ExpiringStore<T> {
  readonly #clock: Clock;
  readonly #records = new Map<string, { readonly record: T; readonly until: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async put(id: string, record: T, keepMs: number): Promise<void> {
    const now = this.#clock.now();
    // Oldest first. An expired record behind a longer-lived one is deleted after it.
    for (const [old, { until }] of this.#records) {
      if (until > now) break;
      this.#records.delete(old);
    }
    this.#records.delete(id);
    this.#records.set(id, { record, until: now + keepMs });
  }

  async find(id: string): Promise<T | undefined> {
    const found = this.#records.get(id);
    return found !== undefined && found.until > this.#clock.now() ? found.record : undefined;
  }

  async delete(id: string): Promise<void> {
    this.#records.delete(id);
  }
}
