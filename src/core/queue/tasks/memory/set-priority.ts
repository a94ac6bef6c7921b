// Moves a waiting task to another class. The model of set-priority.lua.

import type { PriorityClass } from '../../../../base/priority.js';
import { withhold } from '../../admission/memory/gates.js';
import { invite } from '../../admission/memory/invitations.js';
import { dropLocks, waitForLocksAgain } from '../../admission/memory/lanes.js';
import { admitFreed } from '../../admission/memory/limits.js';
import { giveBack, queueAtLimits, stopWaiting } from '../../admission/memory/slots.js';
import { LOCKS_PLACE } from '../../limits/uses.js';
import { isFinalState } from '../rules/states.js';
import type { PriorityAnswer } from '../store-types.js';
import { lockNeedsOf, locksOf } from './locks.js';
import { DEPENDENT_BATCH_SIZE, type TaskModel, type TaskRecord } from './model.js';
import { accepted, type Changes, describe, moveTo, newChanges, placeReady } from './moves.js';
import { enlist } from './pick-lists.js';

const PRIORITY_IN_BODY = /"priority":"P(\d)"/;

/** Whether a message with this priority predates a change. */
export function hasOldPriority({ task, submittedPriority }: TaskRecord, priority: PriorityClass | undefined): boolean {
  const current = submittedPriority === undefined ? undefined : PRIORITY_IN_BODY.exec(task.body)?.[1];
  return priority !== undefined && current !== undefined && Number(current) !== priority;
}

export function setPriority(
  model: TaskModel,
  { id, priority }: { readonly id: string; readonly priority: PriorityClass },
): PriorityAnswer {
  const record = accepted(model, id);
  if (record === undefined) return { outcome: 'unknown' };
  const { state } = record;
  const { capability, priority: previous, limit } = record.task;
  if (state === 'running' || isFinalState(state)) return { outcome: 'refused', state };
  const changes = newChanges();
  const answer = { outcome: 'set', previous, capability, ready: changes.ready } as const;
  if (priority === previous) return answer;
  const dueAt = state === 'retrying' ? record.dueAt : undefined;
  const gate = state === 'ready' ? record.withheldBy : undefined;
  if (gate !== undefined) {
    model.ready[previous].delete(id);
    storeClass(model, record, priority);
    withhold(model, record, gate);
  } else if (state === 'ready') moveReady(model, record, priority, changes);
  else if (state === 'limited' && limit !== undefined) moveLimited(model, record, priority, changes);
  else storeClass(model, record, priority);
  admitFreed(model, changes, DEPENDENT_BATCH_SIZE);
  if (dueAt === undefined) return answer;
  delete record.confirmedDueAt;
  enlist(model, record, dueAt, true);
  return { ...answer, delayed: { task: describe(model, record), afterMs: Math.max(0, dueAt - model.now) } };
}

function storeClass(model: TaskModel, record: TaskRecord, priority: PriorityClass): void {
  const { task } = record;
  record.submittedPriority ??= task.priority;
  record.task = { ...task, priority, body: task.body.replace(PRIORITY_IN_BODY, `"priority":"P${priority}"`) };
  if (task.locks !== undefined) locksOf(model).changeClass(lockNeedsOf(record));
}

function moveReady(model: TaskModel, record: TaskRecord, priority: PriorityClass, changes: Changes): void {
  const { id, capability, limit, priority: previous } = record.task;
  model.ready[previous].delete(id);
  model.leftovers.set(capability, (model.leftovers.get(capability) ?? 0) + 1);
  model.slotsFreed.push(id);
  storeClass(model, record, priority);
  giveBack(model, record);
  // A task that becomes less urgent must let the tasks that wait at its limits go first.
  const yields = limit !== undefined && priority > previous;
  if (yields) dropLocks(model, record);
  else invite(model, record);
  if (yields && !queueAtLimits(model, record)) moveTo(record, 'limited');
  else placeReady(model, record, changes);
}

function moveLimited(model: TaskModel, record: TaskRecord, priority: PriorityClass, changes: Changes): void {
  const waitedAt = record.lane?.waitsAt;
  stopWaiting(model, record);
  storeClass(model, record, priority);
  if (waitedAt === LOCKS_PLACE && waitForLocksAgain(model, record)) return;
  dropLocks(model, record);
  if (queueAtLimits(model, record)) placeReady(model, record, changes);
}
