// Tells the scheduler how many tasks wait in the agent's pick lists (docs/internals/adr/0026). It counts them when the
// store sends a notice, and regularly in case one is lost.

import { repeat, reportFailure, type Service } from '../../../base/async/service.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { countPicks } from '../../queue/routing/pick.js';
import { NO_PICKS, OVERDUE_MS, RECOUNT_MS } from '../../queue/routing/pick-lists.js';
import type { AssignedSource } from './assigned-source.js';
import type { Scheduler } from './scheduler.js';

/** Retries that are due within this time of each other share a count. */
const RETRY_GRAIN_MS = 100;
/** The regular count is soon enough for a retry with a longer delay. */
const MAX_EXPECTED_MS = 60_000;

export class PickSource {
  readonly #instance: CoreInstance;
  readonly #agent: string;
  readonly #scheduler: Scheduler;
  readonly #assigned: AssignedSource;
  readonly #poll: Service;
  /** By time on the monotonic clock: the counts that follow retries of this agent. */
  readonly #afterRetries = new Map<number, Cancel>();
  #offNotices: Cancel | undefined;
  /** The count in progress, and the one that follows it. */
  #current: Promise<void> | undefined;
  #next: Promise<void> | undefined;

  constructor(instance: CoreInstance, agent: string, scheduler: Scheduler, assigned: AssignedSource) {
    this.#assigned = assigned;
    this.#instance = instance;
    this.#agent = agent;
    this.#scheduler = scheduler;
    const { ports, emitter } = instance;
    const options = { clock: ports.clock, emitter, everyMs: RECOUNT_MS, startsWithWait: true };
    this.#poll = repeat('picks', () => this.recount(), options);
  }

  start(): Promise<void> {
    this.#offNotices = this.#instance.outcomes.onPicks(() => void this.recount());
    void this.#poll.start();
    return this.recount();
  }

  /** Resolves once the scheduler has counts that were read after this call. Never rejects. */
  recount(): Promise<void> {
    if (this.#offNotices === undefined) return Promise.resolve();
    if (this.#current === undefined) {
      this.#current = this.#count().finally(() => {
        this.#current = undefined;
      });
      return this.#current;
    }
    this.#next ??= this.#current.then(() => {
      this.#next = undefined;
      return this.recount();
    });
    return this.#next;
  }

  /** A count releases an overdue timer, so a retry of this agent starts soon even if no manager runs. */
  expectRetry(inMs: number): void {
    if (inMs > MAX_EXPECTED_MS || this.#offNotices === undefined) return;
    const { clock } = this.#instance.ports;
    const now = clock.monotonic();
    const at = (Math.floor((now + inMs + OVERDUE_MS) / RETRY_GRAIN_MS) + 1) * RETRY_GRAIN_MS;
    this.#afterRetries.getOrInsertComputed(at, () =>
      clock.after(at - now, () => {
        this.#afterRetries.delete(at);
        void this.recount();
      }),
    );
  }

  async #count(): Promise<void> {
    if (this.#scheduler.isStopped) return;
    try {
      const scope = { agent: this.#agent, holder: this.#instance.id, capabilities: this.#scheduler.open };
      const known = this.#scheduler.held;
      const { counts, held } = await countPicks(this.#instance, scope);
      // A notice is faster than an assignment. A pick would take the slot of a task that is on its way, and more urgent.
      if (counts !== NO_PICKS && held > Math.max(known, this.#scheduler.held)) await this.#assigned.arrival();
      this.#scheduler.setPicks(counts);
    } catch (error) {
      if (!this.#scheduler.isStopped) reportFailure(this.#instance.emitter, 'intake', error);
    }
  }

  stop(): void {
    this.#offNotices?.();
    this.#offNotices = undefined;
    void this.#poll.stop();
    for (const cancel of this.#afterRetries.values()) cancel();
  }
}
