// Tells the scheduler how many tasks wait in the agent's pick lists (docs/internals/adr/0026). Each of them also has a
// message, or gets one from a manager, so a count that is late or fails only changes the order.

import { reportFailure } from '../../../base/async/service.js';
import type { CoreInstance } from '../../instance.js';
import type { Scheduler } from './scheduler.js';

/** The lists are read again after this time, or after this many slots have become free. */
const FRESH_MS = 20;
const FRESH_SLOTS = 16;

export class PickSource {
  readonly #instance: CoreInstance;
  readonly #agent: string;
  readonly #scheduler: Scheduler;
  #isReading = false;
  #readAt = Number.NEGATIVE_INFINITY;
  #freed = 0;

  constructor(instance: CoreInstance, agent: string, scheduler: Scheduler) {
    this.#instance = instance;
    this.#agent = agent;
    this.#scheduler = scheduler;
  }

  /** Call it when a slot is about to become free. */
  refresh(): void {
    this.#freed += 1;
    const isFresh = this.#freed < FRESH_SLOTS && this.#instance.ports.clock.monotonic() - this.#readAt < FRESH_MS;
    if (!isFresh) this.recount();
  }

  recount(): void {
    if (!this.#isReading) void this.read();
  }

  /** Never rejects. */
  async read(): Promise<void> {
    const { ports, emitter } = this.#instance;
    if (this.#scheduler.isStopped) return;
    this.#isReading = true;
    this.#readAt = ports.clock.monotonic();
    this.#freed = 0;
    try {
      const scope = { agent: this.#agent, holder: this.#instance.id, capabilities: this.#scheduler.open };
      this.#scheduler.setPicks(await ports.tasks.countPicks(scope));
    } catch (error) {
      if (!this.#scheduler.isStopped) reportFailure(emitter, 'intake', error);
    } finally {
      this.#isReading = false;
    }
  }
}
