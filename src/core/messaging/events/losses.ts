// Reports the messages that a process has accepted and will not handle.
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { Loss } from './events.js';

/** A subscriber that has fallen behind may receive the reports too, so they must be rarer than the losses. */
const EVERY_MS = 1000;

export class Losses {
  readonly #clock: Clock;
  readonly #emitter: Emitter;
  readonly #unreported = new Map<string, { readonly loss: Loss; count: number }>();
  #timer: Cancel | undefined;
  #isClosed = false;

  constructor(clock: Clock, emitter: Emitter) {
    this.#clock = clock;
    this.#emitter = emitter;
  }

  /** Reports the first loss immediately, and the following ones together. */
  add(loss: Loss, count = 1): void {
    if (count === 0) return;
    const key = `${loss.kind} ${loss.reason} ${loss.agent} ${loss.name}`;
    this.#unreported.set(key, { loss, count: count + (this.#unreported.get(key)?.count ?? 0) });
    if (this.#timer === undefined) this.#report();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.();
    this.#report();
  }

  #report(): void {
    const all = [...this.#unreported.values()];
    this.#unreported.clear();
    const isQuiet = all.length === 0 || this.#isClosed;
    this.#timer = isQuiet ? undefined : this.#clock.after(EVERY_MS, () => this.#report());
    for (const { loss, count } of all) this.#emitter.emit('message.dropped', { ...loss, count });
  }
}
