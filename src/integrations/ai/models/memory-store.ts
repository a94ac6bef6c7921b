// The in-memory AnswerCache.
import type { Clock } from '../../../base/time/clock.js';
import { type AnswerCache, MAX_ANSWER_BYTES, MAX_CACHE_BYTES, sizeOf } from './store.js';

interface Entry {
  readonly answer: string;
  readonly expires: number;
}

export class MemoryAnswerCache implements AnswerCache {
  readonly #clock: Clock;
  readonly #capacity: number;
  readonly #entries = new Map<string, Entry>();
  #total = 0;

  constructor(clock: Clock, capacity = MAX_CACHE_BYTES) {
    this.#clock = clock;
    this.#capacity = capacity;
  }

  async get(key: string): Promise<string | undefined> {
    const entry = this.#entries.get(key);
    return entry !== undefined && entry.expires > this.#clock.now() ? entry.answer : undefined;
  }

  async put(key: string, answer: string, ttlMs: number): Promise<void> {
    const size = sizeOf(answer);
    if (size > MAX_ANSWER_BYTES) return;
    this.#remove(key);
    while (this.#total + size > this.#capacity && this.#entries.size > 0)
      this.#remove([...this.#entries].reduce((a, b) => (b[1].expires < a[1].expires ? b : a))[0]);
    this.#entries.set(key, { answer, expires: this.#clock.now() + ttlMs });
    this.#total += size;
  }

  #remove(key: string): void {
    const entry = this.#entries.get(key);
    if (entry !== undefined) this.#total -= sizeOf(entry.answer);
    this.#entries.delete(key);
  }
}
