// Schedules in the task model. The model of the schedule-*.lua scripts; tests compare the two.

import { WATERMARK_PERCENT } from '../../../../base/redis/memory.js';
import type { ScheduleSpec } from '../../schedules/contract.js';
import { tasksOf } from '../../schedules/rules.js';
import type { FireAnswer, ScheduleStep } from '../../schedules/store.js';
import { isFinalState } from '../rules/states.js';
import type { NewTask, SubmitContext } from '../store-types.js';
import { earliest, type ScheduleRecord, type TaskModel } from './model.js';
import { submit } from './submit-task.js';

/** The interval for checking a queued occurrence while the previous task is running. */
const RECHECK_MS = 1000;
const MAX_EARLIER_TASKS = 100;

export function putSchedule(
  model: TaskModel,
  c: { spec: ScheduleSpec; anchorAt: number; nextAt: number; replace: boolean },
): 'stored' | 'exists' {
  const { name } = c.spec;
  const known = model.schedules.get(name);
  if (known !== undefined && !c.replace) return 'exists';
  const counters = { createdAt: model.now, paused: false, fired: 0, skipped: 0, revision: 0 };
  const { queuedAt, ...kept } = known ?? { ...counters, queuedAt: undefined };
  const record: ScheduleRecord = { ...kept, spec: c.spec, anchorAt: c.anchorAt, updatedAt: model.now };
  record.revision += 1;
  // A queued occurrence of the old schedule is skipped, because its task would be built from the new one.
  if (queuedAt !== undefined) record.skipped += 1;
  if (!record.paused) record.nextAt = c.nextAt;
  model.schedules.set(name, record);
  setNextCheck(model, record);
  return 'stored';
}

export function changeSchedule(
  model: TaskModel,
  { name, change, nextAt }: { name: string; change: 'pause' | 'resume' | 'remove'; nextAt?: number },
): boolean {
  const record = model.schedules.get(name);
  if (record === undefined) return false;
  if (change === 'remove') {
    model.schedules.delete(name);
    model.scheduleTurns.delete(name);
    return true;
  }
  record.revision += 1;
  record.updatedAt = model.now;
  record.paused = change === 'pause';
  setOrDelete(record, 'nextAt', change === 'pause' ? undefined : nextAt);
  setNextCheck(model, record);
  return true;
}

export function dueSchedules(model: TaskModel, limit: number): string[] {
  return earliest(model.scheduleTurns, model.now, limit);
}

/** No effect if another manager has handled the schedule, or if it was paused or removed. */
export function postponeSchedule(model: TaskModel, { name, ms }: { name: string; ms: number }): void {
  const at = model.scheduleTurns.get(name);
  if (at !== undefined && at <= model.now) model.scheduleTurns.set(name, model.now + ms);
}

/** See track_task in schedule-common.lua. */
export function trackScheduled(model: TaskModel, { name, id }: { name: string; id: string }): void {
  const record = model.schedules.get(name);
  if (record === undefined) return;
  const ids = (record.earlierTasks ?? []).filter((known) => known !== id);
  if (ids.length >= MAX_EARLIER_TASKS) {
    const finished = ids.findIndex((known) => !isUnfinished(model, known));
    ids.splice(Math.max(0, finished), 1);
  }
  record.earlierTasks = [...ids, id];
}

function isUnfinished(model: TaskModel, id: string): boolean {
  const state = model.tasks.get(id)?.state;
  return state !== undefined && !isFinalState(state);
}

/** `digest` distinguishes this occurrence's task from another task with the same id. */
type Fire = { step: ScheduleStep; task?: NewTask; context?: SubmitContext; digest?: string };

/** Atomically submits the task for an occurrence and advances the schedule. Without a task, only advances it. */
export function fireSchedule(model: TaskModel, { step, task, context, digest }: Fire): FireAnswer {
  const { name, kind, moment } = step;
  const record = model.schedules.get(name);
  if (record === undefined || record.revision !== step.revision) return { outcome: 'stale' };
  const decidedOn = kind === 'due' ? record.nextAt : record.queuedAt;
  const meant = decidedOn !== undefined && decidedOn === step.decidedOn;
  if (kind !== 'by_hand' && (record.paused || !meant || moment > model.now)) return { outcome: 'stale' };

  const moveOn = (givenUp: number, queuedAt?: number): void => {
    if (kind === 'due') setOrDelete(record, 'nextAt', step.nextAt);
    if (kind === 'queued') delete record.queuedAt;
    if (queuedAt !== undefined) record.queuedAt = queuedAt;
    record.skipped += givenUp;
    setNextCheck(model, record);
  };
  if (task === undefined) {
    moveOn(step.skipped);
    return { outcome: 'skipped', by: '' };
  }
  const { overlap } = step;
  const { lastTask: last, queuedAt } = record;
  const isExclusive = kind !== 'by_hand' && overlap !== 'allow';
  if (isExclusive) {
    const by = step.busy ?? tasksOf(record).find((id) => isUnfinished(model, id));
    if (by !== undefined && overlap === 'cancel_previous') return { outcome: 'overlaps', by };
    if (by !== undefined && kind === 'queued') {
      setNextCheck(model, record, model.now + RECHECK_MS);
      return { outcome: 'waits', by };
    }
    if (overlap === 'queue' && kind === 'due' && (by !== undefined || queuedAt !== undefined)) {
      // At most one occurrence is queued. Further ones are skipped until it has fired.
      if (queuedAt === undefined) moveOn(step.skipped, moment);
      else moveOn(step.skipped + 1);
      return { outcome: queuedAt === undefined ? 'queued' : 'skipped', by: by ?? last ?? '' };
    }
    if (by !== undefined) {
      moveOn(step.skipped + 1);
      return { outcome: 'skipped', by };
    }
  }
  const answer = submit(model, { task, context: { ...context!, watermark: WATERMARK_PERCENT }, digest: digest ?? '' });
  if (answer.outcome === 'order_full' || answer.outcome === 'capped') {
    moveOn(kind === 'by_hand' ? step.skipped : step.skipped + 1);
    return answer;
  }
  if (answer.outcome === 'accepted') {
    if (isExclusive) delete record.earlierTasks;
    else if (last !== undefined) trackScheduled(model, { name, id: last });
    record.lastTask = task.id;
    record.lastAt = moment;
    record.fired += 1;
  }
  moveOn(step.skipped);
  if (answer.outcome !== 'accepted') return { outcome: 'fired_before' };
  return answer.ready === undefined ? { outcome: 'fired' } : { outcome: 'fired', ready: answer.ready };
}

/** Sets when a manager next checks the schedule. `queued` postpones the check of its queued occurrence. */
function setNextCheck(model: TaskModel, { spec, paused, nextAt, queuedAt }: ScheduleRecord, queued = queuedAt): void {
  const never = Number.POSITIVE_INFINITY;
  const at = Math.min(nextAt ?? never, queuedAt === undefined ? never : queued!);
  model.scheduleTurns.set(spec.name, paused ? never : at);
}

function setOrDelete(record: ScheduleRecord, field: 'nextAt', value: number | undefined): void {
  if (value === undefined) delete record[field];
  else record[field] = value;
}
