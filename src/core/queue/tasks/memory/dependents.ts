// Releases the dependents of a finished task, or ends them according to their failure rules. The model of
// release_dependents in finish-task.lua, and of release.lua.

import { joinTaskId, splitTaskId } from '../../../../base/names.js';
import { releaseGates } from '../../admission/memory/gates.js';
import { finishDueGraces } from '../../admission/memory/grace.js';
import { admitDue, admitLater, admitUnlocked } from '../../admission/memory/limits.js';
import type { FailureRule, FinalState, TaskReason } from '../contract.js';
import { hasUndoKey } from '../rules/of-workflow.js';
import { confirmedPart } from '../rules/outbox.js';
import type { ReleaseAnswer } from '../store-types.js';
import { assign } from './assign.js';
import { locksOf } from './locks.js';
import {
  appendTo,
  type Dependent,
  EARLY_MS,
  earliest,
  type Index,
  RELEASING_BATCH_SIZE,
  type TaskModel,
  type TaskRecord,
} from './model.js';
import { askIfLast, type Changes, canReopen, endTask, makeReady, moveTo, newChanges, unblock } from './moves.js';
import { inheritOrder } from './order.js';
import { checkSuspended, resumeWaiters } from './suspended.js';
import { markDependent } from './untrusted.js';

/**
 * Releases the dependents of the tasks in `changes.parents`, or ends them according to their failure rules, which
 * cascades to their dependents. Handles at most `budget` of them and leaves the rest to release().
 */
export function releaseDependents(
  model: TaskModel,
  changes: Changes,
  budget: number,
): { more: boolean; budget: number } {
  const { parents: spreading } = changes;
  let left = Math.max(0, budget);
  let i = 0;
  for (; i < spreading.length && left > 0; i++) {
    const id = spreading[i]!;
    const list = model.dependents.get(id) ?? [];
    const batch = list.splice(0, left);
    left -= batch.length;
    for (const dependent of batch) releaseDependent(model, id, dependent, changes);
    if (list.length > 0) break;
    model.dependents.delete(id);
    model.releasing.delete(id);
  }
  for (const id of spreading.slice(i)) releaseCompensation(model, id, changes);
  const rest = spreading.slice(i).filter((id) => model.dependents.has(id));
  for (const id of rest) model.releasing.set(id, model.now);
  return { more: rest.length > 0, budget: left };
}

/** A compensation task must inherit the order key of its workflow before the next task gets it, whatever the budget. */
function releaseCompensation(model: TaskModel, id: string, changes: Changes): void {
  const workflow = model.tasks.get(id);
  if (workflow?.task.orderKey === undefined || workflow.state === 'completed') return;
  const list = model.dependents.get(id) ?? [];
  for (const dependent of list.filter(({ key }) => hasUndoKey(joinTaskId(workflow.run, key)))) {
    list.splice(list.indexOf(dependent), 1);
    releaseDependent(model, id, dependent, changes);
  }
  if (list.length > 0) return;
  model.dependents.delete(id);
  model.releasing.delete(id);
}

function releaseDependent(model: TaskModel, parentId: string, { key, rule }: Dependent, changes: Changes): void {
  const { run, key: parentKey } = splitTaskId(parentId);
  const child = model.tasks.get(joinTaskId(run, key));
  // The dependent was cancelled or deleted in the meantime.
  if (child === undefined || (child.state !== 'blocked' && !canReopen(child))) return;
  // A run's initial tasks are stored as dependents of the run itself, which is not a task. They are released once the
  // whole run is stored.
  const parent = model.tasks.get(parentId)?.state ?? 'completed';
  if (parent === 'completed' || rule === 'continue') {
    child.open.delete(parentKey);
    if (parent !== 'completed') child.continues = true;
    markDependent(child, model.tasks.get(parentId));
    if (child.state !== 'blocked') return;
    if (child.open.size === 0 && parent !== 'completed') inheritOrder(model, child, model.tasks.get(parentId));
    if (child.open.size === 0) unblock(model, child, changes);
    else askIfLast(model, child);
  } else {
    appendTo(model.fallen, parentId, { key, rule });
    child.failedDependencies += 1;
    if (child.state === 'blocked')
      endDependent(model, child, { id: parentId, state: parent as FinalState }, rule, changes);
  }
}

/** Ends a task because a dependency did not complete. */
export function endDependent(
  model: TaskModel,
  child: TaskRecord,
  parent: { readonly id: string; readonly state: FinalState },
  rule: FailureRule,
  changes: Changes,
): void {
  const state = rule === 'fail' && parent.state === 'dead' ? 'dead' : 'cancelled';
  const reason: TaskReason =
    rule === 'skip' ? 'dependency_skipped' : parent.state === 'dead' ? 'dependency_failed' : 'dependency_cancelled';
  const error = { code: reason.toUpperCase(), message: `Task ${parent.id} it waited for is ${parent.state}.` };
  endTask(model, child, { state, reason, error }, changes);
  changes.ended.push({ id: child.task.id, capability: child.task.capability, state, reason });
}

/**
 * Makes due scheduled and retrying tasks ready, releases dependents left by an earlier call, and admits limited tasks.
 */
export function release(model: TaskModel, limit: number, assigns = false): ReleaseAnswer {
  const changes = newChanges();
  if (assigns) changes.assign = (record) => assign(model, record);
  const due = earliest(model.timers, model.now, limit);
  for (const id of due) {
    model.timers.delete(id);
    const record = model.tasks.get(id)!;
    if (record.state === 'retrying' && record.dueAt !== undefined) {
      // The message did not return from its delay in time. If RabbitMQ confirmed it, it is lost or still queued, and a
      // manager checks the queue before republishing. Otherwise it was never published and is sent immediately.
      moveTo(record, 'ready');
      record.readyAt = model.now;
      // Retries that were due before a data loss may have been claimed without a trace, so they are also sent
      // immediately.
      const lost = (model.epoch.noticedAt ?? Number.NEGATIVE_INFINITY) + EARLY_MS;
      const confirmed = record.confirmedDueAt === record.dueAt && record.dueAt > lost;
      model.ready[record.task.priority].set(id, model.now + (confirmed ? confirmedPart(0) : 0));
    } else {
      makeReady(model, record, changes);
    }
  }
  changes.parents.push(...earliest(model.releasing, model.now, RELEASING_BATCH_SIZE));
  const { budget } = releaseDependents(model, changes, limit - due.length);
  finishDueGraces(model, limit);
  const left = admitUnlocked(model, changes, admitDue(model, changes, releaseGates(model, changes, budget)));
  resumeWaiters(model, changes);
  const dueForCheck = earliest(model.suspended, model.now, left);
  for (let [i, room] = [0, left]; i < dueForCheck.length && room > 0; i++) {
    room -= 1 + checkSuspended(model, dueForCheck[i]!, changes);
  }
  admitLater(model);
  const isDue = (index: Index): boolean => earliest(index, model.now, 1).length > 0;
  const more =
    due.length >= limit ||
    isDue(model.releasing) ||
    isDue(model.refills) ||
    isDue(model.gateChecks) ||
    isDue(model.stopping) ||
    isDue(model.suspended) ||
    locksOf(model).left > 0;
  let nextAt = Number.POSITIVE_INFINITY;
  for (const index of [model.timers, model.suspended, model.refills, model.gateChecks])
    for (const at of index.values()) nextAt = Math.min(nextAt, at);
  const next = nextAt === Number.POSITIVE_INFINITY ? {} : { nextInMs: Math.max(0, Math.ceil(nextAt - model.now)) };
  return { outcome: 'settled', ready: changes.ready, ended: changes.ended, more, ...next };
}
