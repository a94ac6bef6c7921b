// Counts repeated failures of one task or request only once per window, so that a single bad input cannot open a
// breaker.
import type { Clock } from '../../../base/time/clock.js';

const MAX_ENTRIES = 1000;

export class Repeats {
  readonly #clock: Clock;
  readonly #failed = new Map<string, { readonly at: number; readonly attempt: number | undefined }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns whether the key has already failed within the window, and records it if not. With `attempt`, further
   * failures of the recorded attempt are no repeats.
   */
  has(what: string, windowMs: number, attempt?: number): boolean {
    const now = this.#clock.monotonic();
    const earlier = this.#failed.get(what);
    if (earlier !== undefined && now - earlier.at < windowMs)
      return attempt === undefined || attempt !== earlier.attempt;
    this.#failed.delete(what);
    this.#failed.set(what, { at: now, attempt });
    if (this.#failed.size > MAX_ENTRIES) this.#failed.delete(this.#failed.keys().next().value!);
    return false;
  }
}
