// Counts repeated failures of one task or request only once per window, so that a single bad input cannot open a
// breaker.
import type { Clock } from '../../../base/time/clock.js';

const MAX_ENTRIES = 1000;

export class Repeats {
  readonly #clock: Clock;
  readonly #failedAt = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns whether the key has already failed within the window, and records it if not. */
  has(what: string, windowMs: number): boolean {
    const now = this.#clock.monotonic();
    if (now - (this.#failedAt.get(what) ?? Number.NEGATIVE_INFINITY) < windowMs) return true;
    this.#failedAt.delete(what);
    this.#failedAt.set(what, now);
    if (this.#failedAt.size > MAX_ENTRIES) this.#failedAt.delete(this.#failedAt.keys().next().value!);
    return false;
  }
}
