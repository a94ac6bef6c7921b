// How a task arrives at its limits, is charged, and leaves them. The model of the first half of limits.lua.

import { LOCKS_PLACE } from '../../limits/uses.js';
import { leaveLocks, takeLocksOrWait } from '../../tasks/memory/locks.js';
import type { TaskModel, TaskRecord } from '../../tasks/memory/model.js';
import type { StoredState } from '../../tasks/rules/states.js';
import { losesAge } from '../../tasks/rules/turns.js';
import { GRACE_MS } from '../grace.js';
import {
  checkSoon,
  freeSlot,
  holdsSlot,
  keysOf,
  limitOf,
  msUntilSlot,
  msUntilTokens,
  pausedMs,
  refund,
  takeSlot,
  termsOf,
  weightAt,
} from './capacity.js';
import { applyDeclared, hasOutdatedLimits } from './declared.js';
import { invite, msUntilRoom, withdrawInvitation } from './invitations.js';
import { dropLocks, firstKey, inviteOrJoinLane, leaveLane, needsLane } from './lanes.js';
import { borrow, keepForLender } from './lending.js';
import { hasQueueAhead, leaveWaitQueue, setAge, TIE, waitAtLimit } from './wait-queues.js';

/** Records whether a task needs tokens, and its age. Returns whether it has just arrived at its limits. */
function prepare(model: TaskModel, record: TaskRecord, state: StoredState | 'new', hasNewLimits = false): boolean {
  if (state === 'running' || state === 'ready' || state === 'limited') return false;
  record.resumes = state === 'suspended' && record.awaitsBudget !== true && !hasNewLimits;
  if (state === 'suspended' || (state === 'retrying' && !losesAge(record.failed))) return false;
  const inherited = borrow(model, record);
  record.limitedAt = inherited ?? model.now;
  return inherited === undefined;
}

/**
 * Invites a task and acquires its locks, or makes it wait. A task queues behind waiting tasks even if there is capacity,
 * unless it is resuming. `from`: the state that it leaves.
 */
export function inviteOrWait(model: TaskModel, record: TaskRecord, from: StoredState | 'new' = record.state): boolean {
  const hasNewLimits = hasOutdatedLimits(model, record);
  if (hasNewLimits) applyDeclared(model, record);
  if (record.task.limit === undefined) return takeLocksOrWait(model, record);
  return queueAtLimits(model, record, prepare(model, record, from, hasNewLimits));
}

/** The same, for a task with limits whose age is recorded. */
export function queueAtLimits(model: TaskModel, record: TaskRecord, isNew = false): boolean {
  const { task } = record;
  if (needsLane(task)) return inviteOrJoinLane(model, record, isNew);
  const key = firstKey(task);
  if (
    msUntilRoom(model, key, record) === undefined &&
    (record.resumes === true || !hasQueueAhead(model, key, record))
  ) {
    invite(model, record);
    return true;
  }
  waitAtLimit(model, key, record, isNew);
  return false;
}

/**
 * For a task that a gate withholds: gives up everything, but keeps its age. `from`: the state that it leaves. `earlier`:
 * how many tasks the gate has withheld in this ms.
 */
export function giveUp(model: TaskModel, record: TaskRecord, from: StoredState | 'new', earlier: number): void {
  const hasNewLimits = record.task.limit === undefined && hasOutdatedLimits(model, record);
  if (hasNewLimits) applyDeclared(model, record);
  if (record.task.limit === undefined) return;
  if (prepare(model, record, from, hasNewLimits)) setAge(model, record, model.now + (earlier + 1) * TIE);
  const before = model.freed.length;
  giveBack(model, record);
  for (const key of model.freed.slice(before)) checkSoon(model, key);
}

/** Whether a ready task may start now, by the limits as they are now. */
export function hasRoom(model: TaskModel, record: TaskRecord): boolean {
  return keysOf(record).every((key) =>
    holdsSlot(model, key, record.task.id)
      ? pausedMs(model, key) === 0
      : (msUntilSlot(model, key) ?? msUntilTokens(model, key, weightAt(record, key))) === undefined,
  );
}

/** Takes the slots and tokens of a task that starts. */
export function charge(model: TaskModel, record: TaskRecord): void {
  const { id } = record.task;
  for (const key of keysOf(record)) {
    if (!holdsSlot(model, key, id)) takeSlot(model, key, id, weightAt(record, key));
    withdrawInvitation(model, key, id);
  }
  if (record.refusals !== undefined) record.refusals = 0;
}

/** Gives up what a ready or running task has from its limits. Returns whether it had an invitation. */
export function freeSlots(model: TaskModel, record: TaskRecord): boolean {
  let wasInvited = false;
  for (const key of keysOf(record)) {
    freeSlot(model, key, record.task.id);
    if (withdrawInvitation(model, key, record.task.id)) wasInvited = true;
  }
  return wasInvited;
}

/** Like freeSlots(), for a task whose handler did not start. It also gets its tokens back. */
export function giveBack(model: TaskModel, record: TaskRecord): boolean {
  for (const key of keysOf(record))
    if (holdsSlot(model, key, record.task.id)) refund(model, key, weightAt(record, key));
  return freeSlots(model, record);
}

/** For a ready task that may not start: gives up everything, and queues it by its age. true: it is invited again. */
export function stepBack(model: TaskModel, record: TaskRecord): boolean {
  if (record.task.limit === undefined) return false;
  if (giveBack(model, record)) record.refusals = (record.refusals ?? 0) + 1;
  dropLocks(model, record);
  return inviteOrWait(model, record);
}

export function stopWaiting(model: TaskModel, record: TaskRecord): void {
  const key = record.lane?.waitsAt ?? firstKey(record.task);
  if (record.lane !== undefined) leaveLane(model, record);
  else leaveWaitQueue(model, key, record);
  // The next task may need fewer tokens.
  if (key !== LOCKS_PLACE && termsOf(model, key).rate !== undefined) checkSoon(model, key);
}

/** Removes a limited task from its wait queue or lane, and from the queues of its locks. */
export function withdraw(model: TaskModel, record: TaskRecord): void {
  stopWaiting(model, record);
  dropLocks(model, record);
}

/** Call before a task ends. Releases its slots and locks, or removes it from the wait queues. */
export function leaveLimit(model: TaskModel, record: TaskRecord, keepsLocks = false): void {
  const { task, state } = record;
  if (state === 'limited' && task.limit !== undefined) stopWaiting(model, record);
  else if (state === 'ready' || state === 'running') freeSlots(model, record);
  if (state === 'running') keepForLender(model, record);
  if (!keepsLocks) leaveLocks(model, record);
}

/** The slots of a running task stay in use until freeKeptSlots(), or for GRACE_MS. */
export function keepSlots(model: TaskModel, record: TaskRecord): void {
  const { id } = record.task;
  for (const key of keysOf(record)) {
    if (termsOf(model, key).concurrency === undefined || !holdsSlot(model, key, id)) continue;
    const limit = limitOf(model, key);
    const others = [...(limit.stopping ?? [])].filter(([, ends]) => ends > model.now);
    limit.stopping = new Map([...others, [id, model.now + GRACE_MS]]);
  }
}

export const keepsSlots = (model: TaskModel, record: TaskRecord): boolean =>
  keysOf(record).some((key) => (model.limits.get(key)?.stopping?.get(record.task.id) ?? 0) > model.now);

export function freeKeptSlots(model: TaskModel, record: TaskRecord): void {
  for (const key of keysOf(record)) if (model.limits.get(key)?.stopping?.delete(record.task.id)) checkSoon(model, key);
}
