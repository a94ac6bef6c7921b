// A clock that runs in real time and can also skip ahead. Agents in other processes work in real time, so a clock that
// stands still would never deliver their tasks.

import { type Cancel, type Clock, systemClock, type TimerKind } from '../../../base/time/clock.js';

/** A linger timer still lets the waits end that take no time, such as a subtask that returns immediately. */
const MIN_LINGER_MS = 20;

interface Timer {
  readonly setAt: number;
  readonly at: number;
  readonly kind: TimerKind | undefined;
  readonly callback: () => void;
  disarm: Cancel;
}

export class SkippingClock implements Clock {
  #skippedMs = 0;
  readonly #timers = new Set<Timer>();

  now(): number {
    return systemClock.now() + this.#skippedMs;
  }

  monotonic(): number {
    return systemClock.monotonic() + this.#skippedMs;
  }

  after(ms: number, callback: () => void, kind?: TimerKind): Cancel {
    const setAt = this.monotonic();
    const timer = { setAt, at: setAt + ms, kind, callback, disarm: () => undefined };
    this.#timers.add(timer);
    this.#arm(timer);
    return () => void this.#remove(timer);
  }

  /** Moves time forward, and fires the overdue timers in order. */
  skip(ms: number): void {
    this.#skippedMs += ms;
    const now = this.monotonic();
    for (const timer of [...this.#timers].sort((a, b) => a.at - b.at)) {
      if (timer.at <= now) this.#fire(timer);
      else if (this.#timers.has(timer)) this.#arm(timer);
    }
  }

  /** Fires the timers that may fire early, without moving time. */
  hurry(): void {
    const now = this.monotonic();
    for (const timer of [...this.#timers]) {
      if (timer.kind === 'poll' || (timer.kind === 'linger' && now - timer.setAt >= MIN_LINGER_MS)) this.#fire(timer);
    }
  }

  /** Cancels all timers. */
  clear(): void {
    for (const timer of this.#timers) this.#remove(timer);
  }

  #arm(timer: Timer): void {
    timer.disarm();
    timer.disarm = systemClock.after(Math.max(0, Math.ceil(timer.at - this.monotonic())), () => this.#fire(timer));
  }

  #fire(timer: Timer): void {
    if (this.#remove(timer)) timer.callback();
  }

  #remove(timer: Timer): boolean {
    timer.disarm();
    return this.#timers.delete(timer);
  }
}
