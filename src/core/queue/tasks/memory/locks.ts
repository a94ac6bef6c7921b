// Connects the task model to the lock store, whose state is outside the model. The model of task-locks.lua.
import { partitionOf } from '../../../../base/partitions.js';
import { routeOf } from '../../admission/memory/invitations.js';
import type { LockNeeds, TaskLocks } from '../../locks/task-locks.js';
import { LOCK_TARGET } from '../rules/reserved-keys.js';
import { losesAge } from '../rules/turns.js';
import type { TaskModel, TaskRecord } from './model.js';

const NONE: TaskLocks = {
  take: () => true,
  invite: () => undefined,
  changeClass: () => undefined,
  serve: () => undefined,
  endAttempt: () => undefined,
  leaveAll: () => undefined,
  leaveRemaining: () => undefined,
  isWaiting: () => false,
  waitEnd: () => 'unknown',
  hasAll: () => true,
  holdsUnder: () => true,
  placeOf: () => 'none',
  hold: (_task, _holder, token) => token,
  begin: () => undefined,
  hasUnlocked: false,
  left: 0,
  unlocked: () => [],
  waiting: () => [],
};

const worlds = new WeakMap<TaskModel, TaskLocks>();

/** Without this, tasks acquire all locks immediately. */
export function useLocks(model: TaskModel, locks: TaskLocks): void {
  worlds.set(model, locks);
  locks.serve({
    isStale(id, token) {
      const record = model.tasks.get(id);
      return partitionOf(id) === 0 && (record?.state !== 'running' || record.token !== token);
    },
    wake(id, ticket, at, now) {
      if (model.suspended.has(id)) model.suspended.set(id, now);
      const log = model.endLogs.get(id);
      if (log === undefined) return;
      log.push(`${at} ${LOCK_TARGET}${ticket}`);
      const record = model.tasks.get(id);
      if (record?.state === 'running') record.open.delete(LOCK_TARGET + ticket);
    },
  });
}

export const locksOf = (model: TaskModel): TaskLocks => worlds.get(model) ?? NONE;

/** Returns true if the task needs no locks or holds all of them. */
export function takeLocksOrWait(model: TaskModel, record: TaskRecord): boolean {
  if (record.task.locks === undefined) return true;
  const hasAll = locksOf(model).take(lockNeedsOf(record));
  if (hasAll) inviteToLocks(model, record);
  return hasAll;
}

export function lockNeedsOf({ task, refusals = 0, attempt, deaths, failed, submittedAt }: TaskRecord): LockNeeds {
  const since = attempt > 0 && deaths === 0 && !losesAge(failed) ? submittedAt : undefined;
  return { id: task.id, locks: task.locks ?? [], priority: task.priority, route: routeOf(task), refusals, since };
}

/** Lets the grant of a task that becomes ready lapse. */
export function inviteToLocks(model: TaskModel, { task }: TaskRecord): void {
  locksOf(model).invite(task.id, task.locks ?? []);
}

export function hasLocks(model: TaskModel, record: TaskRecord): boolean {
  return record.task.locks === undefined || locksOf(model).hasAll(record.task.id);
}

/** Frees everything that a task holds or waits for. */
export function leaveLocks(model: TaskModel, { task }: TaskRecord): void {
  locksOf(model).leaveAll(task.id, task.locks ?? []);
}

/** Releases the locks that end with an attempt. With `keeps`, the task keeps its locks until it finishes. */
export function leaveAttemptLocks(model: TaskModel, { task }: TaskRecord, keeps = false, isCached = false): void {
  locksOf(model).endAttempt(task.id, task.locks ?? [], keeps, isCached);
}
