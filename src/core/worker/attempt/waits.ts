// The waits of a handler that do not suspend its task: for other tasks and for locks. It lends its slots to them.
// A long wait is shown in place of the task's progress note.

import { exponentialMs } from '../../../base/async/backoff.js';
import { markHandled } from '../../../base/async/mark-handled.js';
import { untilStored } from '../../../base/async/retry-call.js';
import { inBackground, reportFailure } from '../../../base/async/service.js';
import { toPriority } from '../../../base/priority.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { Await } from '../../../base/waiting.js';
import type { HeldLock } from '../../policies/locks/keeper.js';
import { occupiedError } from '../../policies/locks/rules.js';
import { hasUndoKey } from '../../queue/task/rules/of-workflow.js';
import { WAIT_NOTE } from '../../tasks/rules/wait-note.js';
import type { LockDemand } from '../intake/lock-demand.js';
import type { Lifetime } from './lifetime.js';
import { LimitLoan, type LimitLoanDeps } from './limit-loan.js';
import type { OfferedTask } from './offered-task.js';
import { makeWayFor, refuseWaitBehind } from './order-guard.js';
import { RecordedWaits, type RecordedWaitsDeps } from './recorded-waits.js';
import { RECORD_WAIT_AFTER_MS, SlotLender } from './slot-lender.js';
import type { WaitOrder } from './wait-order.js';

/** The bounds of the growing interval at which a lock's waiter checks whether its slots are needed. */
const MIN_CHECK_MS = 100;
const MAX_CHECK_MS = 1000;

export interface WaitDeps extends LimitLoanDeps, RecordedWaitsDeps {
  readonly agentId: string;
  /** How many handlers of the agent may wait for other tasks concurrently. `waiting` returns the current number. */
  readonly maxWaiting: number;
  readonly waiting: () => number;
  readonly lockDemand: LockDemand;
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

  constructor(deps: WaitDeps, offered: OfferedTask, lifetime: Lifetime, order: WaitOrder) {
    this.#deps = deps;
    this.#offered = offered;
    this.#lifetime = lifetime;
    this.recorded = new RecordedWaits(deps, offered.task.grant, lifetime, order);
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

  /** A wait of a client for the task, run or vote `id`. */
  async withClient<T>(id: string, wait: (signal?: AbortSignal) => Promise<T>, signal?: AbortSignal): Promise<T> {
    this.#clientWaits += 1;
    try {
      const lender = this.#lender ?? this.#createLender();
      const read = () => lender.during(id, this.#unlessBehind(id, wait), signal);
      return await this.recorded.during(id, read, signal);
    } finally {
      this.#clientWaits -= 1;
    }
  }

  /** See LockHolder.waitFor. Resolves when the handler has the lock, and the slots that it has lent meanwhile. */
  async forLock(lock: string, granted: Promise<HeldLock>, refuse: (why: Error) => void): Promise<HeldLock> {
    const { clock, emitter, lockDemand, maxWaiting, waiting, agentId } = this.#deps;
    const { grant, message } = this.#offered.task;
    const hasLimits = (grant.limits ?? message.limits) !== undefined;
    const settled = Promise.allSettled([granted]);
    const loans = new Map<string, Promise<unknown>>();
    let isWaiting = true;
    let isRecorded = false;
    const lendIfNeeded = async (): Promise<void> => {
      const borrowers = await lockDemand.borrowers(lock, grant.id);
      // The wait of another client than the handler's may outlast the attempt.
      if (!isWaiting || !this.#lifetime.isOpen || borrowers.length === 0) return;
      // The other half remains for the holders, which may wait for their subtasks.
      if (loans.size === 0 && maxWaiting > 0 && waiting() >= maxWaiting / 2)
        return refuse(occupiedError(lock, borrowers[0]!, `a slot of agent '${agentId}'`));
      for (const id of borrowers) if (!loans.has(id)) loans.set(id, markHandled(this.lend(id, () => settled)));
      this.#lender!.renew();
    };
    const checkIn = (ms: number): Cancel =>
      clock.after(
        ms,
        async () => {
          await lendIfNeeded().catch((error) => isWaiting && reportFailure(emitter, 'lent slots', error));
          const mayLendMore = this.#lifetime.isOpen && (loans.size === 0 || hasLimits);
          if (isWaiting && mayLendMore) cancelCheck = checkIn(exponentialMs(ms, MAX_CHECK_MS, 1));
        },
        'poll',
      );
    let cancelCheck = checkIn(MIN_CHECK_MS);
    const cancelRecord = clock.after(RECORD_WAIT_AFTER_MS, () => {
      isRecorded = true;
      this.#record(`${WAIT_NOTE}lock ${lock}`);
    });
    await settled;
    isWaiting = false;
    cancelCheck();
    cancelRecord();
    if (isRecorded) this.#record(undefined);
    // A loan that the agent's `waiting` refuses has lent nothing.
    await Promise.allSettled(loans.values());
    const held = await granted;
    if (!held.signal.aborted) return held;
    await held.release();
    throw held.signal.reason;
  }

  lendAgain(): void {
    this.#lender?.lendAgain();
  }

  /** The store has given the limit slots back to cached code that resumes. */
  renewLoan(): void {
    this.#lender?.renew();
  }

  /** The attempt has ended. */
  stop(): void {
    this.#lender?.stop();
  }

  #unlessBehind<T>(target: string, wait: (signal: AbortSignal | undefined) => Promise<T>): typeof wait {
    const { grant, message } = this.#offered.task;
    const orderKey = message.order_key;
    if (orderKey === undefined && !hasUndoKey(grant.id)) return wait;
    const { tasks, clock, emitter } = this.#deps;
    return async (signal) => {
      const retrying = { what: 'check a wait', clock, emitter, isOver: () => signal?.aborted === true };
      await untilStored(retrying, () =>
        orderKey === undefined
          ? makeWayFor(this.#deps, grant.id, target)
          : refuseWaitBehind(tasks, grant.id, orderKey, target),
      );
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
