// The waits of a handler that do not suspend its task: for other tasks, to which it lends its slot, and for locks.
// A long wait is shown in place of the task's progress note.

import { untilStored } from '../../base/async/retry-call.js';
import { inBackground } from '../../base/async/service.js';
import { toPriority } from '../../base/priority.js';
import type { Clock } from '../../base/time/clock.js';
import type { Await } from '../../base/waiting.js';
import type { Emitter } from '../../features/emitter.js';
import type { Outcomes } from '../../features/tasks/outcomes.js';
import type { TaskStore } from '../../features/tasks/store.js';
import type { Lifetime } from './lifetime.js';
import { LimitLoan, type LimitLoanDeps } from './limit-loan.js';
import type { OfferedTask } from './offered-task.js';
import { refuseWaitBehind } from './order-guard.js';
import { RecordedWaits } from './recorded-waits.js';
import { RECORD_WAIT_AFTER_MS, SlotLender } from './slot-lender.js';

export interface WaitDeps extends LimitLoanDeps {
  readonly agentId: string;
  readonly tasks: TaskStore;
  readonly outcomes: Pick<Outcomes, 'invalidate'>;
  readonly clock: Clock;
  readonly emitter: Emitter;
  /** How many handlers of the agent may wait for other tasks concurrently. `waiting` returns the current number. */
  readonly maxWaiting: number;
  readonly waiting: () => number;
}

export class AttemptWaits {
  /** The last report of the handler, which is restored after a wait. */
  progress: { readonly fraction: number; readonly note?: string | undefined } = { fraction: 0 };
  readonly recorded: RecordedWaits;
  readonly #deps: WaitDeps;
  readonly #offered: OfferedTask;
  readonly #lifetime: Lifetime;
  #lender: SlotLender | undefined;
  #clientWaits = 0;

  constructor(deps: WaitDeps, offered: OfferedTask, lifetime: Lifetime) {
    this.#deps = deps;
    this.#offered = offered;
    this.#lifetime = lifetime;
    this.recorded = new RecordedWaits(deps, offered.task.grant, lifetime);
  }

  get lend(): Await {
    return (this.#lender ?? this.#createLender()).during;
  }

  get awaited(): readonly string[] {
    return this.#lender?.awaited ?? [];
  }

  get waitsWithClient(): boolean {
    return this.#clientWaits > 0;
  }

  /** A wait of a client for the task, run or vote `id`. See SlotLender.during for `keepsSlot`. */
  async withClient<T>(
    id: string,
    wait: (signal?: AbortSignal) => Promise<T>,
    signal?: AbortSignal,
    keepsSlot = false,
  ): Promise<T> {
    this.#clientWaits += 1;
    try {
      const lender = this.#lender ?? this.#createLender();
      const read = () => lender.during(id, this.#unlessBehind(id, wait), signal, keepsSlot);
      return await this.recorded.during(id, read, signal);
    } finally {
      this.#clientWaits -= 1;
    }
  }

  /** Begins a wait for a lock. The returned function ends it, and is safe to repeat. */
  forLock(lock: string): () => void {
    let isRecorded = false;
    const cancel = this.#deps.clock.after(RECORD_WAIT_AFTER_MS, () => {
      isRecorded = true;
      this.#record(`waits for lock ${lock}`);
    });
    return () => {
      cancel();
      if (isRecorded) this.#record(undefined);
      isRecorded = false;
    };
  }

  /** The attempt has ended. */
  stop(): void {
    this.#lender?.stop();
  }

  #unlessBehind<T>(target: string, wait: (signal: AbortSignal | undefined) => Promise<T>): typeof wait {
    const { grant, message } = this.#offered.task;
    const orderKey = message.order_key;
    if (orderKey === undefined) return wait;
    const { tasks, clock, emitter } = this.#deps;
    return async (signal) => {
      const retrying = { what: 'check a wait', clock, emitter, isOver: () => signal?.aborted === true };
      await untilStored(retrying, () => refuseWaitBehind(tasks, grant.id, orderKey, target));
      return wait(signal);
    };
  }

  #createLender(): SlotLender {
    const { agentId, clock, maxWaiting, waiting } = this.#deps;
    const { task, slot, onLent } = this.#offered;
    this.#lender = new SlotLender({
      agent: agentId,
      priority: toPriority(task.message.priority),
      clock,
      slot,
      limits:
        (task.grant.limits ?? task.message.limits) && new LimitLoan(this.#deps, task.grant, this.#lifetime.signal),
      signal: this.#lifetime.signal,
      maxWaiting,
      waiting,
      onLent,
      recordWait: (what) => this.#record(what),
    });
    // The handler has returned, but code that it started is still running.
    if (!this.#lifetime.isOpen) this.#lender.stop();
    return this.#lender;
  }

  /** undefined restores the handler's last note. */
  #record(what: string | undefined): void {
    const { tasks, emitter } = this.#deps;
    const { id, token } = this.#offered.task.grant;
    const { fraction, note } = this.progress;
    inBackground(emitter, 'note a wait', tasks.progress(id, token, fraction, what ?? note));
  }
}
