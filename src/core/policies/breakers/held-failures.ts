// A failure is known immediately, but an attempt that begins to wait has a result only when it is suspended, a second
// later, or has continued and ended. In a burst, a breaker would therefore see the failures alone. So a failure is not
// counted before the results of the attempts that were waiting when it occurred.
//
// The beginning of a wait cannot count as a success: if the step after a short wait is down, every failure would have
// a success to offset it.

import type { Cancel, Clock } from '../../../base/time/clock.js';

/** The longest delay of a failure: twice the time after which a waiting attempt is normally suspended. */
const MAX_HOLD_MS = 2000;

interface Waiting {
  readonly cancel: Cancel;
}

/** In order of occurrence: waiting attempts by task, and the functions that count failures. Begins with an attempt. */
type Queue = Map<string | symbol, Waiting | (() => void)>;

export class HeldFailures {
  readonly #clock: Clock;
  /** By the name of an agent's breaker. */
  readonly #queues = new Map<string, Queue>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** An attempt of `task` begins a new wait. */
  onWait(breaker: string, task: string): void {
    const queue = this.#queues.getOrInsertComputed(breaker, () => new Map());
    if (queue.has(task)) return;
    queue.set(task, { cancel: this.#clock.after(MAX_HOLD_MS, () => this.onResult(breaker, task)) });
  }

  /** Calls `count` when the attempts that are waiting now have their results. */
  add(breaker: string, count: () => void): void {
    const queue = this.#queues.get(breaker);
    if (queue === undefined) count();
    else queue.set(Symbol(), count);
  }

  /** Counts the failures that only this task has held back. */
  onResult(breaker: string, task: string): void {
    const queue = this.#queues.get(breaker);
    const waiting = queue?.get(task);
    if (queue === undefined || typeof waiting !== 'object') return;
    waiting.cancel();
    queue.delete(task);
    for (const [key, entry] of queue) {
      if (typeof entry === 'object') return;
      queue.delete(key);
      entry();
    }
    this.#queues.delete(breaker);
  }

  stop(): void {
    for (const queue of this.#queues.values())
      for (const entry of queue.values()) if (typeof entry === 'object') entry.cancel();
    this.#queues.clear();
  }
}
