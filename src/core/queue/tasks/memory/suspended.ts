// Suspended tasks, whose attempt ended because the handler started a long wait. The model of suspended.lua.

import { readBudgetTarget } from '../../budgets/rules.js';
import { APPROVAL, LOCK_TARGET } from '../rules/reserved-keys.js';
import { isFinalState } from '../rules/states.js';
import type { ReadyTask, Verdict } from '../store-types.js';
import { closesCycle } from './deadlocks.js';
import { locksOf } from './locks.js';
import { earliest, type TaskModel, type TaskRecord } from './model.js';
import { type Changes, forgetWaiting, makeReady, moveTo, newChanges, notify } from './moves.js';
import { advanceOrder } from './order.js';

/** The interval at which a manager checks each suspended task, in case a target finished without a notice. */
const CHECK_MS = 60_000;
const RESUME_BATCH_SIZE = 250;
const RUN = '#run:';

/** Outside the model, which is plain data. */
const budgetRounds = new WeakMap<TaskModel, (root: string) => number>();

/** Lets the model see when the round of a root's budget has ended. */
export function useBudgets(model: TaskModel, roundOf: (root: string) => number): void {
  budgetRounds.set(model, roundOf);
}

/** Suspends a task whose attempt has ended. Returns false if the task need not wait or would deadlock. */
export function suspend(
  model: TaskModel,
  record: TaskRecord,
  { for: asked, any = false, afterMs, reads = [] }: Extract<Verdict, { do: 'suspend' }>,
): boolean {
  // The task was woken after it last read its history.
  if (record.wake === 'due') {
    delete record.wake;
    return false;
  }
  const until = afterMs === undefined ? undefined : model.now + Math.ceil(afterMs);
  // A standalone task is also a run.
  const targets = asked.map((target) => (isRun(target) && !model.runs.has(runIn(target)) ? runIn(target) : target));
  const awaited = missing(model, record, targets, any);
  if (awaited === undefined && (targets.length > 0 || until === undefined)) return false;
  if (until !== undefined && until <= model.now) return false;
  if (until === undefined && closesCycle(model, record, awaited!, any)) return false;
  for (const target of awaited?.filter((each) => !isAnsweredToTask(each)) ?? []) {
    const waiters = model.waiters.get(target) ?? new Map<string, number>();
    model.waiters.set(target, waiters);
    if (!waiters.has(record.task.id)) waiters.set(record.task.id, model.now);
  }
  moveTo(record, 'suspended');
  for (const target of awaited ?? []) record.open.add(target);
  const asks = awaited?.some((target) => target.startsWith(`${APPROVAL}:`)) === true;
  if (asks) record.asksSince ??= model.now;
  record.waits = { any, until };
  // The task that asks for a larger budget resumes to update its question, which no rate may delay.
  record.awaitsBudget = !asks && awaited?.some((target) => target.startsWith('#budget:')) === true;
  scheduleCheck(model, record);
  for (const read of reads) {
    const other = model.tasks.get(read);
    if (other !== undefined) keepFor(model, other.digest === undefined ? other.run : read, record.task.id);
  }
  return true;
}

export function keepFor(model: TaskModel, run: string, reader: string): void {
  const readers = model.kept.get(run) ?? new Map<string, number>();
  model.kept.set(run, readers);
  if (!readers.has(reader)) readers.set(reader, model.now);
}

const isAnsweredToTask = (target: string): boolean => /^#(approval|handoff|event|inbox|lock):/.test(target);
const isRun = (target: string): boolean => target.startsWith(RUN);
const runIn = (target: string): string => target.slice(RUN.length);

function scheduleCheck(model: TaskModel, { task, waits }: TaskRecord): void {
  model.suspended.set(task.id, Math.min(model.now + CHECK_MS, waits?.until ?? Number.POSITIVE_INFINITY));
}

/** The pending targets, or undefined if the task can resume. */
function missing(model: TaskModel, record: TaskRecord, targets: readonly string[], any: boolean): string[] | undefined {
  const found = targets.filter((target) => !isSatisfied(model, record, target));
  return found.length === 0 || (any && found.length < targets.length) ? undefined : found;
}

/** Whether the target has finished or expired. */
function isSatisfied(model: TaskModel, { effects }: TaskRecord, target: string): boolean {
  if (isRun(target)) {
    const state = model.runs.get(runIn(target))?.state;
    return state === undefined || state === 'completed' || state === 'failed';
  }
  if (target.startsWith(LOCK_TARGET)) return !locksOf(model).isWaiting(target.slice(LOCK_TARGET.length));
  if (isAnsweredToTask(target)) return effects?.has(target) === true;
  const budget = readBudgetTarget(target);
  if (budget !== undefined) return (budgetRounds.get(model)?.(budget.root) ?? 0) > budget.round;
  // The model has no votes. resumeFor() reports their end.
  if (target.startsWith('#')) return false;
  const state = model.tasks.get(target)?.state;
  return state === undefined || isFinalState(state);
}

function resume(model: TaskModel, record: TaskRecord, changes: Changes): void {
  forgetWaiting(model, record);
  makeReady(model, record, changes);
}

/** Called when a target of the task has ended. */
export function targetEnded(model: TaskModel, id: string, target: string, changes: Changes): void {
  const record = model.tasks.get(id);
  if (record?.state !== 'suspended' || !record.open.delete(target)) return;
  if (record.waits!.any || record.open.size === 0) resume(model, record, changes);
}

/** Resumes the tasks that were waiting for targets finished by the current command. */
export function resumeWaiters(model: TaskModel, changes: Changes): void {
  advanceOrder(model, changes);
  let budget = RESUME_BATCH_SIZE;
  for (const target of model.awaitedEnds.splice(0)) {
    const waiters = model.waiters.get(target) ?? new Map<string, number>();
    model.waiters.delete(target);
    for (const id of earliest(waiters, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY)) {
      if (budget > 0) targetEnded(model, id, target, changes);
      else if (model.suspended.has(id)) model.suspended.set(id, model.now);
      budget -= 1;
    }
  }
}

/** Resumes a task suspended on `target` (default: any target), or notifies its running attempt. */
export function wakeTask(model: TaskModel, id: string, target: string | undefined, changes: Changes): void {
  const record = model.tasks.get(id);
  if (record?.state === 'running') {
    if (record.wake === record.token) notify(model, record.holder!, { kind: 'wake', id });
    record.wake = 'due';
  } else if (target !== undefined) targetEnded(model, id, target, changes);
  else if (record?.state === 'suspended') resume(model, record, changes);
}

/** The model of wake.lua. */
export function wake(
  model: TaskModel,
  { id, target }: { readonly id: string; readonly target?: string | undefined },
): readonly ReadyTask[] {
  const changes = newChanges();
  wakeTask(model, id, target, changes);
  return changes.ready;
}

/** Resumes the tasks suspended on a finished target other than a task. */
export function resumeFor(model: TaskModel, target: string): readonly ReadyTask[] {
  const changes = newChanges();
  model.awaitedEnds.push(target);
  resumeWaiters(model, changes);
  return changes.ready;
}

/**
 * Resumes the task if its timer has expired or its targets finished without a notice. Returns the number of targets
 * checked.
 */
export function checkSuspended(model: TaskModel, id: string, changes: Changes): number {
  const record = model.tasks.get(id);
  if (record?.state !== 'suspended') {
    model.suspended.delete(id);
    return 0;
  }
  const { any, until } = record.waits!;
  if (until !== undefined && until <= model.now) {
    resume(model, record, changes);
    return 0;
  }
  const { size } = record.open;
  const waits = size === 0 ? until !== undefined : missing(model, record, [...record.open], any) !== undefined;
  if (waits) scheduleCheck(model, record);
  else resume(model, record, changes);
  return size;
}
