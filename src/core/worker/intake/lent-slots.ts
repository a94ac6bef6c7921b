// Reports to the registry how many of an agent's tasks occupy no slot, so that they do not count as load. These are
// handlers that wait for other tasks, which this agent may have to run, and prefetched tasks.

import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { AgentStore } from '../../registry/store.js';

/** Most waits are shorter than this, and are not reported. */
const REPORT_AFTER_MS = 50;

export interface LentSlotsDeps {
  readonly agents: Pick<AgentStore, 'setLent'>;
  readonly clock: Clock;
  readonly emitter: Emitter;
  readonly instance: string;
  /** Returns the number of tasks that occupy no slot. */
  readonly lent: () => number;
}

export class LentSlots {
  readonly #deps: LentSlotsDeps;
  #reported = 0;
  /** A report is scheduled or in progress. */
  #isReporting = false;
  #cancel: Cancel = () => undefined;
  #stopped = false;

  constructor(deps: LentSlotsDeps) {
    this.#deps = deps;
  }

  /** Call it whenever the number changes. */
  changed(): void {
    if (!this.#isReporting && this.#deps.lent() !== this.#reported) this.#reportIn(REPORT_AFTER_MS);
  }

  /** Call it after each join, which resets the registry's count to 0. */
  joined(): void {
    this.#reported = 0;
    this.changed();
  }

  #reportIn(ms: number): void {
    if (this.#stopped) return;
    this.#isReporting = true;
    this.#cancel = this.#deps.clock.after(ms, () => void this.#report());
  }

  async #report(): Promise<void> {
    const { agents, emitter, instance, lent } = this.#deps;
    const count = lent();
    if (count === this.#reported) {
      this.#isReporting = false;
      return;
    }
    this.#reported = count;
    try {
      await agents.setLent(instance, count);
      this.#reportIn(REPORT_AFTER_MS);
    } catch (error) {
      reportFailure(emitter, 'lent slots', error);
      // The write may or may not have been applied.
      this.#reported = Number.NaN;
      this.#reportIn(RETRY_DELAY_MS);
    }
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }
}
