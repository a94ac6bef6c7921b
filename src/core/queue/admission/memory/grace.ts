// What a cancelled task keeps while its handler may still be running. The model of grace.lua.

import { splitTaskId } from '../../../../base/names.js';
import type { LockPlace } from '../../locks/task-locks.js';
import { locksOf } from '../../tasks/memory/locks.js';
import { earliest, type TaskModel, type TaskRecord } from '../../tasks/memory/model.js';
import { keepTurn, leaveOrder, stoppingEntry } from '../../tasks/memory/order.js';
import { GRACE_MS } from '../grace.js';
import { freeKeptSlots, keepSlots, keepsSlots } from './slots.js';

/** As TaskLocks.placeOf(), without the locks that a task keeps for its grace period. */
export function lockPlaceOf(model: TaskModel, id: string): LockPlace {
  const record = model.tasks.get(id);
  if (record?.finishedAt !== undefined && model.stopping.has(stoppingEntry(record.task))) return 'none';
  return locksOf(model).placeOf(id, record?.task.locks ?? []);
}

/** Call before a task is cancelled. Returns whether it keeps locks or its order key. */
export function beginGrace(model: TaskModel, record: TaskRecord): boolean {
  const { task } = record;
  if (record.state !== 'running') return false;
  keepSlots(model, record);
  if (task.orderKey === undefined && lockPlaceOf(model, task.id) === 'none') return false;
  model.stopping.set(stoppingEntry(task), model.now + GRACE_MS);
  keepTurn(model, record);
  return true;
}

/** Whether the task keeps anything for a handler that may still be running. */
export const isInGrace = (model: TaskModel, record: TaskRecord): boolean =>
  (model.stopping.get(stoppingEntry(record.task)) ?? 0) > model.now || keepsSlots(model, record);

/** The tasks in their grace period, and their runs. */
export function stoppingTasksAndRuns(model: TaskModel): ReadonlySet<string> {
  const ids = [...model.stopping.keys()].map((entry) => entry.slice(0, entry.indexOf(' ')));
  return new Set(ids.flatMap((id) => [id, splitTaskId(id).run]));
}

/** The handler has returned. A manager passes on what it had. */
export function cutGraceShort(model: TaskModel, record: TaskRecord): void {
  freeKeptSlots(model, record);
  const entry = stoppingEntry(record.task);
  if (model.stopping.has(entry)) model.stopping.set(entry, model.now);
}

/** The command must call advanceOrder() before it returns. */
export function finishGrace(
  model: TaskModel,
  task: { readonly id: string; readonly orderKey?: string | undefined },
): void {
  if (!model.stopping.delete(stoppingEntry(task))) return;
  const record = model.tasks.get(task.id);
  // The id belongs to a new task.
  if (record !== undefined && record.finishedAt === undefined) return;
  leaveOrder(model, { task });
  locksOf(model).leaveRemaining(task.id);
}

export function finishDueGraces(model: TaskModel, limit: number): void {
  for (const entry of earliest(model.stopping, model.now, limit)) {
    const at = entry.indexOf(' ');
    finishGrace(model, { id: entry.slice(0, at), orderKey: entry.slice(at + 1) || undefined });
  }
}
