// Idempotent periodic maintenance, run by every manager: releases due scheduled tasks and retries, completes
// interrupted releases, ends timed-out attempts, and reclaims the tasks of lost agents. The
// outcome for each task is decided in core/queue/tasks/rules/verdict.ts and the Lua scripts.

import { type Iteration, repeat, type Service } from '../../../../base/async/service.js';
import { TimedOut } from '../../../../base/errors/errors.js';
import { errorRecord } from '../../../../base/errors/record.js';
import { agentOf } from '../../../../base/instances.js';
import { type PendingWork, type WorkKind, whenPending } from '../../pending-work/indexes.js';
import { type SettleForDeps, settleFor } from '../attempts/settle-on-behalf.js';
import type { Expiring, Heartbeat, Overdue } from '../store-types.js';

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
/** A task that has lost more agents than this probably crashes them, and is not redispatched. */
const MAX_LOST = 5;

/** One service per maintenance job, each with its own interval. */
export function rescuer(deps: SettleForDeps, pending: PendingWork | undefined): Service[] {
  const work = new Rescuer(deps);
  const every = (everyMs: number, loop: WorkKind, turn: Iteration): Service =>
    repeat(loop, whenPending(pending, loop, turn), { ...deps, everyMs });
  return [
    every(TIMERS_MS, 'timers', () => work.releaseDue()),
    every(INTERVAL_MS, 'endings', (signal) => work.announceRuns(signal)),
    every(INTERVAL_MS, 'overdue', (signal) => work.endOverdue(signal)),
  ];
}

class Rescuer {
  readonly #deps: SettleForDeps;

  constructor(deps: SettleForDeps) {
    this.#deps = deps;
  }

  /**
   * Releases due scheduled and retrying tasks, tasks from interrupted releases, and tasks whose rate limit has a new
   * token.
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
    for (let more = true; more && !signal.aborted; ) {
      const endings = await this.#deps.tasks.popFinishedRuns(BATCH);
      for (const { run, status, ms, type } of endings) {
        const of = type === '' ? {} : { workflow_type: type };
        this.#deps.emitter.emit('run.finished', { run, status, duration_ms: ms, ...of });
      }
      more = endings.length === BATCH;
    }
  }

  /** Ends all overdue tasks, in batches. */
  async endOverdue(signal: AbortSignal): Promise<void> {
    const tried = new Set<string>();
    for (let more = true; more && !signal.aborted; ) {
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
    const error = errorRecord(TimedOut(`Task '${task.id}'`, task.timeoutMs));
    await settleFor(this.#deps, task, { kind: 'timed_out', error });
  }
}

type RescueCause = 'lease_expired' | 'agent_gone';

/**
 * Reclaims and redispatches all tasks that an instance holds, and resolves to their number. Idempotent. A live instance
 * keeps its tasks unless it is handing them back itself (`own`).
 */
export async function rescueAll(
  { tasks, taskCommands, emitter }: Pick<SettleForDeps, 'tasks' | 'taskCommands' | 'emitter'>,
  instance: string,
  cause: RescueCause,
  { own = false, heartbeat }: { readonly own?: boolean; readonly heartbeat?: Heartbeat } = {},
): Promise<number> {
  let rescued = 0;
  for (let more = true; more; ) {
    const answer = await tasks.rescue(instance, MAX_LOST, BATCH, !own, heartbeat);
    const reclaimed = [...answer.rescued, ...(answer.suspects ?? [])];
    rescued += reclaimed.length;
    for (const task of reclaimed)
      emitter.emit('task.rescued', { task: task.id, capability: task.capability, agent: agentOf(instance), cause });
    taskCommands.release(answer.rescued, { elsewhere: cause === 'lease_expired' });
    await taskCommands.dispatchReleased({ outcome: 'settled', ready: [], ended: answer.ended, more: false });
    more = answer.more;
  }
  return rescued;
}
