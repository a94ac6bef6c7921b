// Measures how long tasks occupy a slot, and chooses between pull and push from that.

import type { Clock } from '../../../base/time/clock.js';

export type DrainMode = 'pull' | 'push' | 'auto';

/** The mean durations at which 'auto' switches. The gap between them prevents flapping. */
const PUSH_BELOW_MS = 100;
const PULL_ABOVE_MS = 400;
const MIN_SAMPLES = 4;
const MIN_WINDOW = 20;
/** Turnover is fast if a full agent frees a slot at least this often on average. */
const FAST_TURNOVER_MS = 100;
const ASSUMED_MS = 3000;

export class Pace {
  readonly #clock: Clock;
  readonly #capacity: number;
  readonly #drain: DrainMode;
  #mode: 'pull' | 'push';
  #meanMs = 0;
  #samples = 0;
  #busy = 0;
  #changedAt = 0;
  #turnedOverAt = 0;
  /** Slot time used by all tasks since the last one ended. */
  #busyMs = 0;

  constructor(clock: Clock, capacity: number, drain: DrainMode) {
    this.#clock = clock;
    this.#capacity = capacity;
    this.#drain = drain;
    this.#mode = drain === 'push' ? 'push' : 'pull';
  }

  get mode(): 'pull' | 'push' {
    return this.#mode;
  }

  /**
   * Slot time per ended task, including the time of tasks that still run (Little's law). The mean of ended tasks alone
   * would take a mixed load for short at first, since its short tasks end first.
   */
  get meanMs(): number {
    return this.#meanMs;
  }

  /** The mean, or until enough tasks have ended, an assumption under which agents with many slots turn over quickly. */
  get expectedMs(): number {
    return this.#samples < MIN_SAMPLES ? ASSUMED_MS : this.#meanMs;
  }

  get hasFastTurnover(): boolean {
    return this.expectedMs <= FAST_TURNOVER_MS * this.#capacity;
  }

  /** The time since a task last started or ended in a slot that any class may use. */
  get quietMs(): number {
    return this.#clock.monotonic() - this.#turnedOverAt;
  }

  /** `isReserved`: the change concerns a slot that only P0 may use, so it promises nothing to other waiting tasks. */
  setBusy(busy: number, isReserved: boolean): void {
    const now = this.#clock.monotonic();
    this.#busyMs += this.#busy * (now - this.#changedAt);
    this.#changedAt = now;
    if (!isReserved) this.#turnedOverAt = now;
    this.#busy = busy;
  }

  /** The slot stays occupied until the result is stored, but it is about to become free. */
  handlerEnded(isReserved: boolean): void {
    if (!isReserved) this.#turnedOverAt = this.#clock.monotonic();
  }

  /** Short P0 tasks in reserved slots must not make the tasks that wait for the other slots look short. */
  taskEnded(isReserved: boolean): void {
    this.setBusy(this.#busy, isReserved);
    if (isReserved) return;
    this.#samples += 1;
    // Tasks that start together end together, and the first of them carries the slot time of all. The window spans two
    // such waves.
    const window = Math.max(MIN_WINDOW, 2 * this.#capacity);
    this.#meanMs += (this.#busyMs - this.#meanMs) / Math.min(this.#samples, window);
    this.#busyMs = 0;
    if (this.#drain === 'pull' || this.#samples < MIN_SAMPLES) return;
    // Early on, long tasks have had no time to raise the mean. Wait until most of the tasks that started have ended.
    if (this.#meanMs < PUSH_BELOW_MS && this.#samples >= 2 * this.#busy) this.#mode = 'push';
    else if (this.#drain === 'auto' && this.#meanMs > PULL_ABOVE_MS) this.#mode = 'pull';
  }

  /**
   * Long tasks block the slots: switches to pull until tasks are short again. The mean would show the change only after
   * many have ended, so it is measured again.
   */
  stalled(): void {
    this.#mode = 'pull';
    this.#samples = 0;
  }
}
