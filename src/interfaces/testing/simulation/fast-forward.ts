// Decides how far the clock of a ManualWorld moves in each step.
//
// Managers and agents poll many times a second, so firing every timer would make a month cost minutes. While the world
// is idle the clock skips ahead, and each overdue poll runs once. Invariant: a skip never passes a timer that is not a
// poll, nor a deadline in a store, and no live lease expires during it.

import type { ManualClock } from '../../../base/time/manual-clock.js';
import type { StoredData } from '../stored-data.js';
import { extendLeases, nextRecheck, nextStoredDeadline } from '../stored-times.js';

/** Every poll fires on time for this long after something happened, and before the caller regains control. */
const QUIET_MS = 2000;
/** A skip is at most this multiple of the idle time so far, which bounds the delay of work that polls pass on. */
const GROWTH = 3;
/** Real I/O needs event loop iterations. While I/O may be pending, each iteration advances the clock by this much. */
const PACED_STEP_MS = 10;
const MAX_PACED_MS = 600_000;

export class FastForward {
  readonly #clock: ManualClock;
  readonly #data: StoredData;
  #activeAt: number;

  constructor(clock: ManualClock, data: StoredData) {
    this.#clock = clock;
    this.#data = data;
    this.#activeAt = clock.now();
  }

  /** Records that the test may have changed the world. */
  wake(): void {
    this.#activeAt = this.#clock.now();
  }

  /** Whether anything other than a poll is scheduled. */
  hasDeadline(): boolean {
    return Number.isFinite(Math.min(this.#clock.nextExactTimerAt, nextStoredDeadline(this.#data)));
  }

  /** Moves the clock forward, at most to `end`. The caller lets promises continue between two steps. */
  step(end: number, { awaitsPromise }: { readonly awaitsPromise: boolean }): void {
    const clock = this.#clock;
    const now = clock.now();
    const idleMs = now - this.#activeAt;
    const timerAt = clock.nextExactTimerAt;
    const storedAt = nextStoredDeadline(this.#data);
    const dueAt = Math.min(timerAt, storedAt);
    const mayAwaitIo = this.#data.isAnyTaskRunning() || (awaitsPromise && !Number.isFinite(dueAt));
    const isPaced = mayAwaitIo && idleMs < MAX_PACED_MS;
    // Polls run just before the timer, because they may cancel it: a lock is given up unless a poll renews it in time.
    const skipTo = Math.min(now + idleMs * GROWTH, timerAt - 1, storedAt, nextRecheck(this.#data), end - QUIET_MS);

    if (!isPaced && idleMs >= QUIET_MS && skipTo > clock.nextTimerAt) {
      extendLeases(this.#data, skipTo - now);
      clock.skip(skipTo - now);
    } else {
      // At least 1 ms passes, so that a loop of zero-length timers cannot stop the clock.
      const ms = Math.max(1, Math.min(clock.nextTimerAt, storedAt) - now);
      clock.advance(Math.min(ms, end - now, isPaced ? PACED_STEP_MS : ms));
    }
    if (clock.now() >= dueAt) this.wake();
  }
}
