// The tasks that this process has written to the application's outbox. Redis does not know their ids until the relay.

import { defineError } from '../../../base/errors/muster-error.js';
import { propertyOf } from '../../../base/errors/record.js';
import { type Clock, sleep } from '../../../base/time/clock.js';
import { TaskNotFound } from './errors.js';

/** Twice the default lease, so that another manager can take over from a lost one. */
const MAX_WAIT_MS = 30_000;
const MAX_REMEMBERED = 10_000;

const TaskNotRelayed = defineError(
  TaskNotFound.code,
  TaskNotFound.traits,
  (id: string, seconds: number) =>
    `Task '${id}' has not arrived from the outbox within ${seconds} s. Check that its transaction has committed. 'muster status' shows whether its row is waiting or has become a dead letter.`,
);

export class PendingTasks {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #ids = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(id: string): void {
    this.#ids.add(id);
    if (this.#ids.size > MAX_REMEMBERED) this.#ids.delete(this.#ids.values().next().value!);
  }

  /** Repeats `wait` while the task is unknown, if it is one of these. */
  onceRelayed<T>(id: string, wait: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    return this.#ids.has(id) ? this.#poll(id, wait, signal) : wait();
  }

  async #poll<T>(id: string, wait: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const until = this.#clock.monotonic() + MAX_WAIT_MS;
    for (let delayMs = 5; ; delayMs = Math.min(1.5 * delayMs, 250)) {
      try {
        const outcome = await wait();
        this.#ids.delete(id);
        return outcome;
      } catch (error) {
        if (propertyOf(error, 'code') !== 'TASK_NOT_FOUND') throw error;
      }
      if (this.#clock.monotonic() >= until) throw TaskNotRelayed(id, MAX_WAIT_MS / 1000);
      await sleep(this.#clock, delayMs);
      signal?.throwIfAborted();
    }
  }
}
