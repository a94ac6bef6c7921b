// Ends an attempt when its timeout expires. The timeout can be extended.
import type { Cancel, Clock } from '../../../base/time/clock.js';

export class TimeLimit {
  readonly #clock: Clock;
  readonly #onExpired: (limitMs: number) => void;
  #startedAt = 0;
  #endsAt = Number.POSITIVE_INFINITY;
  #timer: Cancel | undefined;

  constructor(clock: Clock, onExpired: (limitMs: number) => void) {
    this.#clock = clock;
    this.#onExpired = onExpired;
  }

  start(ms: number): void {
    this.#startedAt = this.#clock.monotonic();
    this.#arm(this.#startedAt + ms);
  }

  /** Moves the limit to `ms` from now, if that is later. Has no effect if there is no limit. */
  extend(ms: number): void {
    const at = this.#clock.monotonic() + ms;
    if (this.#timer !== undefined && at > this.#endsAt) this.#arm(at);
  }

  stop(): void {
    this.#timer?.();
    this.#timer = undefined;
  }

  #arm(at: number): void {
    this.#timer?.();
    this.#endsAt = at;
    const limitMs = at - this.#startedAt;
    this.#timer = this.#clock.after(at - this.#clock.monotonic(), () => this.#onExpired(Math.round(limitMs)));
  }
}
