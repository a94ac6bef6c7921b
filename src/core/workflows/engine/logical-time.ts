// The time at which the code of a workflow would have reached its present point without interruption. Timers count from
// it, so that a workflow which no agent ran for a while decides its races as if one had.
import type { Clock } from '../../../base/time/clock.js';
import type { Numbered, StepEntry } from '../histories/history.js';
import type { Progress } from '../histories/progress/progress.js';

export class LogicalTime {
  readonly #clock: Clock;
  readonly #progress: Progress;
  /** When the last delivered step ended, and when it was delivered by the monotonic clock. */
  #delivered: { readonly at: number; readonly monotonic: number } | undefined;
  /** The latest start time of any work that the code has begun since then. */
  #workBeganAt = 0;
  #latest = 0;

  constructor(clock: Clock, progress: Progress) {
    this.#clock = clock;
    this.#progress = progress;
  }

  onDelivered({ at, number }: Numbered<StepEntry>, agoMs = 0): void {
    this.#latest = Math.max(this.#latest, at ?? 0);
    // A step that kept its result through a compensation may follow one that was repeated since.
    const isKept = number < this.#progress.compensation.undoneAt;
    // Format 1 has no times.
    this.#delivered =
      at === undefined ? undefined : { at: isKept ? this.#latest : at, monotonic: this.#clock.monotonic() - agoMs };
    this.#workBeganAt = 0;
  }

  /** Code, agents and people cannot start in the past, so neither may a timer that begins with them. */
  onWorkBegan(at: number): void {
    this.#workBeganAt = Math.max(this.#workBeganAt, at);
  }

  /** `now`: by the clock of the task store. */
  read(now: number): number {
    if (this.#delivered === undefined) return now;
    const elapsed = Math.floor(this.#clock.monotonic() - this.#delivered.monotonic);
    return Math.min(now, Math.max(this.#delivered.at + elapsed, this.#workBeganAt, this.#progress.times.continuedAt));
  }
}
