// Idempotent periodic maintenance, run by every manager: releases due scheduled tasks and retries, completes
// interrupted releases, announces finished runs, and ends timed-out attempts.

import { type Iteration, repeat, type Service } from '../../../base/async/service.js';
import { errorRecord } from '../../../base/errors/record.js';
import { type PendingWork, type WorkKind, whenPending } from '../../pending-work.js';
import { attemptTimedOut } from '../attempt/grace.js';
import type { AttemptEnd } from '../attempt/rules/verdict.js';
import type { SettleDeps } from '../attempt/settle.js';
import { finishedRun } from '../replies/owed-events.js';
import type { Expiring, Overdue } from './store.js';

const INTERVAL_MS = 1000;
/**
 * Timers are polled more often than the rest, and also when the next one is due, so that scheduled tasks start on time.
 */
const TIMERS_MS = 100;
/** The minimum poll interval, which batches timers that are due in quick succession. */
const MIN_INTERVAL_MS = 10;
const BATCH = 250;
/** Agents enforce timeouts themselves. An attempt that is overdue by this much is ended here. */
export const TIMEOUT_GRACE_MS = 2000;

export interface TimerDeps extends SettleDeps {
  /** Settles an attempt on behalf of its agent. */
  settle(attempt: Overdue, end: AttemptEnd): Promise<unknown>;
}

/** One service per maintenance job, each with its own interval. */
export function timerServices(deps: TimerDeps, pending: PendingWork | undefined): Service[] {
  const work = new Timers(deps);
  const every = (everyMs: number, loop: WorkKind, turn: Iteration): Service =>
    repeat(loop, whenPending(pending, loop, turn), { ...deps, everyMs });
  return [
    every(TIMERS_MS, 'timers', () => work.releaseDue()),
    every(INTERVAL_MS, 'endings', (signal) => work.announceRuns(signal)),
    every(INTERVAL_MS, 'overdue', (signal) => work.endOverdue(signal)),
  ];
}

class Timers {
  readonly #deps: TimerDeps;

  constructor(deps: TimerDeps) {
    this.#deps = deps;
  }

  /**
   * Releases due scheduled and retrying tasks, tasks from interrupted releases, and the tasks that policies release.
   */
  async releaseDue(): Promise<number> {
    const { clock, tasks, taskCommands } = this.#deps;
    const released = await tasks.release(BATCH, taskCommands.assigns);
    const { nextInMs = TIMERS_MS } = released;
    const nextAt = clock.monotonic() + nextInMs;
    await taskCommands.dispatchReleased(released);
    return Math.max(MIN_INTERVAL_MS, Math.min(TIMERS_MS, nextAt - clock.monotonic()));
  }

  /**
   * Emits `run.finished` for ended runs, each from one manager only. The process that ended the run does not emit it:
   * that may be a CLI command, which exits before its metrics are scraped.
   */
  async announceRuns(signal: AbortSignal): Promise<void> {
    for (let more = true; more && !signal.aborted;) {
      const endings = await this.#deps.tasks.popFinishedRuns(BATCH);
      for (const ending of endings)
        this.#deps.emitter.emit('run.finished', finishedRun(ending), { isAnnounced: ending.isAnnounced });
      more = endings.length === BATCH;
    }
  }

  /** Ends all overdue tasks, in batches. */
  async endOverdue(signal: AbortSignal): Promise<void> {
    const tried = new Set<string>();
    for (let more = true; more && !signal.aborted;) {
      const overdue = await this.#deps.tasks.overdue(TIMEOUT_GRACE_MS, BATCH);
      const some = overdue.filter(({ id }) => !tried.has(id));
      for (const { id } of some) tried.add(id);
      const ends = await Promise.allSettled(some.map((task) => this.#end(task)));
      // A task that cannot be ended does not prevent the others of its batch from being ended.
      const failed = ends.find((end) => end.status === 'rejected');
      if (failed !== undefined) throw failed.reason;
      more = some.length > 0 && overdue.length === BATCH;
    }
  }

  async #end(task: Overdue | Expiring): Promise<void> {
    if (task.cause === 'expiration') return this.#deps.taskCommands.expire(task.id);
    if (task.cause === 'deadline') {
      await this.#deps.taskCommands.cancel(task.id, {
        reason: 'deadline',
        note: `Task ${task.id} was not done by its deadline.`,
      });
      return;
    }
    const error = errorRecord(attemptTimedOut(task.id, task.timeoutMs));
    await this.#deps.settle(task, { kind: 'timed_out', error });
  }
}
