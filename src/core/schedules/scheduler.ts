// Submits the tasks of due schedules. Every manager runs this twice a second. rules.ts decides each step and one script
// applies it, so only one of several concurrent managers succeeds.

import { inBackground, repeat, reportFailure, type Service } from '../../base/async/service.js';
import { PRIORITIES } from '../../base/priority.js';
import { newTraceparent } from '../../base/telemetry/tracing.js';
import type { Clock, Random } from '../../base/time/clock.js';
import type { Emitter } from '../emitter.js';
import type { CoreInstance } from '../instance.js';
import { whenPending } from '../pending-work.js';
import type { Dispatcher } from '../queue/deliver/dispatcher.js';
import type { Limits } from '../queue/submit/prepare.js';
import type { NewTask } from '../queue/submit/store.js';
import type { TaskBackup } from '../queue/task/backup.js';
import { prepareScheduled, scheduleDigest, scheduledBudget } from './prepare.js';
import type { FireAnswer, ScheduleStep, ScheduleStore, StoredSchedule } from './redis-store.js';
import { decideSchedule, holdingStep, MAX_HELD, mustCatchUp, scheduledTaskId, tasksOf } from './rules.js';
import { ScheduledTrees } from './trees.js';

const LOOP = 'schedules';
const INTERVAL_MS = 500;
const BATCH_SIZE = 100;
/** Bounds the work per schedule and iteration, so that a schedule with many missed occurrences cannot delay others. */
const MAX_STEPS = 20;
/** The retry delay of a failing schedule. Without it, a hundred failing schedules would fill every batch. */
const POSTPONE_MS = 5000;

interface SchedulerDeps {
  readonly schedules: ScheduleStore;
  readonly trees: ScheduledTrees;
  readonly backup: TaskBackup | undefined;
  readonly dispatcher: Dispatcher;
  readonly clock: Clock;
  readonly random: Random;
  readonly emitter: Emitter;
  readonly limits: Limits;
}

/** Submits and dispatches the tasks of due schedules. */
export function scheduler({ ports, taskCommands, backup, dispatcher, emitter, config }: CoreInstance): Service {
  const { schedules, tasks, clock, random } = ports;
  const trees = new ScheduledTrees({ tasks, stores: ports, taskCommands });
  const limits = { maxPayload: config.MUSTER_MAX_PAYLOAD };
  const work = new Scheduler({ schedules, trees, backup, dispatcher, clock, random, emitter, limits });
  const iteration = whenPending(ports.pendingWork, 'schedules', (signal) => work.turn(signal));
  return repeat(LOOP, iteration, { clock, emitter, everyMs: INTERVAL_MS, stopWaits: true });
}

class Scheduler {
  readonly #deps: SchedulerDeps;

  constructor(deps: SchedulerDeps) {
    this.#deps = deps;
  }

  /** Processes one batch of due schedules. */
  async turn(signal: AbortSignal): Promise<void> {
    const { schedules, emitter } = this.#deps;
    const { now, schedules: due } = await schedules.due(BATCH_SIZE);
    for (const schedule of due) {
      if (signal.aborted) return;
      // A failing schedule must not block the others.
      await this.#serve(schedule, now).catch((error) => {
        reportFailure(emitter, LOOP, error);
        return schedules.postpone(schedule.spec.name, POSTPONE_MS);
      });
    }
  }

  async #serve(found: StoredSchedule, now: number): Promise<void> {
    const { schedules, trees } = this.#deps;
    const { waitsFor, nextAt: dueAt = Number.POSITIVE_INFINITY } = found;
    // A cancelled tree may be large, so it is read again only after the task that was busy has stopped.
    const isCancelling = found.spec.overlap === 'cancel_previous' && dueAt > now && waitsFor !== undefined;
    if (isCancelling && (await trees.isStopping(waitsFor)))
      return schedules.postpone(found.spec.name, Math.min(INTERVAL_MS, dueAt - now));
    let held = found.held.length;
    for (const moment of found.held.slice(0, MAX_STEPS)) {
      const outcome = await this.#fire(found, stepOf(found, { kind: 'queued', decidedOn: moment, moment }));
      if (outcome !== 'fired' && outcome !== 'fired_before') break;
      held -= 1;
    }
    let { nextAt } = found;
    if (nextAt === undefined || nextAt > now) return;
    if (held >= MAX_HELD) return schedules.postpone(found.spec.name, INTERVAL_MS);
    if (mustCatchUp(found, nextAt, now)) {
      const { step, moments } = holdingStep(found, nextAt, now);
      if ((await schedules.skip(step, moments)) !== 'stale') this.#announceSkipped(step.name, 'missed', step.skipped);
      return;
    }
    for (let steps = 0; nextAt !== undefined && nextAt <= now && steps < MAX_STEPS; steps++) {
      const { spec, anchorAt } = found;
      const turn = decideSchedule(spec, anchorAt, nextAt, now);
      const after = turn.nextAt === undefined ? {} : { nextAt: turn.nextAt };
      const about = { kind: 'due', decidedOn: nextAt, skipped: turn.skipped, ...after } as const;
      if (turn.moment === undefined) {
        if ((await schedules.skip(stepOf(found, { ...about, moment: now }))) === 'stale') return;
      } else if ((await this.#fire(found, stepOf(found, { ...about, moment: turn.moment }))) === 'stale') {
        return;
      }
      this.#announceSkipped(spec.name, 'missed', turn.skipped);
      nextAt = turn.nextAt;
    }
  }

  async #fire(found: StoredSchedule, step: ScheduleStep): Promise<FireAnswer['outcome']> {
    const { schedules, trees, backup, emitter, random, limits } = this.#deps;
    const { spec } = found;
    const traceparent = newTraceparent(random, true);
    const id = scheduledTaskId(spec.name, step.moment);
    const notBefore =
      spec.jitter_ms === undefined ? undefined : step.moment + Math.floor(random() * (spec.jitter_ms + 1));
    const task = prepareScheduled(spec, id, step.moment, notBefore, traceparent, limits);
    const context = { owner: '', traceparent, root: id, hops: 0 };
    const digest = scheduleDigest(spec.name, step.moment);
    const budget = scheduledBudget(spec);
    // `found` lacks the tasks that this turn has submitted.
    const earlier = step.overlap === 'allow' ? [] : tasksOf((await schedules.find(spec.name)) ?? {});
    const unfinished = await trees.unfinished(earlier, step.overlap === 'cancel_previous');
    let answer = await schedules.fire({ ...step, busy: unfinished[0]?.busy }, task, context, digest, budget);
    if (answer.outcome === 'overlaps') {
      // If the manager dies here, the occurrence is still due. Another manager cancels the rest, and fires it.
      const cancelled = unfinished.length === 0 ? [answer.by] : unfinished.map(({ root }) => root);
      for (const root of cancelled) await trees.cancel(root, `Schedule '${spec.name}' came round again.`);
      const stopping = (await trees.unfinished(cancelled, true))[0]?.busy;
      const after = { ...step, busy: stopping, ...(stopping !== undefined && { overlap: 'await_previous' as const }) };
      answer = await schedules.fire(after, task, context, digest, budget);
    }
    if (answer.outcome === 'fired') announceFired(this.#deps, spec.name, task, step.moment, answer);
    // No caller waits for this, and an outage of PostgreSQL must not delay other schedules.
    if (answer.outcome === 'fired' && backup !== undefined)
      inBackground(emitter, LOOP, backup.save(task, { traceparent, root: id, hops: 0, digest, ...budget }, false));
    if (answer.outcome === 'skipped') this.#announceSkipped(spec.name, 'overlap', 1);
    return answer.outcome;
  }

  #announceSkipped(schedule: string, reason: 'missed' | 'overlap', moments: number): void {
    if (moments > 0) this.#deps.emitter.emit('schedule.skipped', { schedule, reason, moments });
  }
}

function stepOf(
  { spec, revision }: StoredSchedule,
  about: Partial<ScheduleStep> & Pick<ScheduleStep, 'kind' | 'moment'>,
): ScheduleStep {
  return { name: spec.name, revision, overlap: spec.overlap ?? 'skip', skipped: 0, ...about };
}

/** Emits the events for a schedule's new task, and dispatches the task if it is ready. */
export function announceFired(
  { emitter, dispatcher, clock }: Pick<SchedulerDeps, 'emitter' | 'dispatcher' | 'clock'>,
  schedule: string,
  task: NewTask,
  moment: number,
  answer: FireAnswer & { readonly outcome: 'fired' },
): void {
  const about = { task: task.id, capability: task.capability };
  emitter.emit('task.submitted', { ...about, priority: PRIORITIES[task.priority] }, { message: task.body });
  emitter.emit('schedule.fired', { schedule, ...about, late_ms: Math.max(0, clock.now() - moment) });
  if (answer.ready !== undefined) dispatcher.dispatch([answer.ready]);
}
