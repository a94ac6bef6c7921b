// The results of the last `volume` attempts, however long they took. Slow or rare tasks never fill a breaker's window.
import type { BreakerRules } from '../../../base/process/config.js';

export class LastAttempts {
  readonly #rules: BreakerRules;
  /** The number of each failed attempt, oldest first. By task, so that one task counts once. */
  readonly #failures = new Map<string, number>();
  #count = 0;

  constructor(rules: BreakerRules) {
    this.#rules = rules;
  }

  get size(): number {
    return Math.min(this.#count, this.#rules.volume);
  }

  get areFailing(): boolean {
    return this.#failures.size > 0 && this.#failures.size * 100 >= this.#rules.percent * this.size;
  }

  add(task: string, hasFailed: boolean): void {
    if (hasFailed && this.#failures.has(task)) return;
    this.#count += 1;
    if (hasFailed) this.#failures.set(task, this.#count);
    for (const [oldest, number] of this.#failures) {
      if (number > this.#count - this.#rules.volume) break;
      this.#failures.delete(oldest);
    }
  }
}
