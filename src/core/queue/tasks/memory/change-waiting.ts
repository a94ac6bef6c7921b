// Moves a waiting task to another capability, or ends its delay. The model of move.lua and run-now.lua.

import { admitFreed } from '../../admission/memory/limits.js';
import { leaveLimit } from '../../admission/memory/slots.js';
import { isFinalState } from '../rules/states.js';
import type { AsSelected, BacklogAnswer, TaskMove } from '../store-types.js';
import { DEPENDENT_BATCH_SIZE, type TaskModel, type TaskRecord } from './model.js';
import { accepted, canExpire, makeReady, newChanges } from './moves.js';
import { markSpare } from './old-messages.js';
import { unlist } from './pick-lists.js';
import { inheritPin } from './pins.js';

/** The model of as-selected.lua. */
export function isAsSelected({ state, task, holder }: TaskRecord, { backlogStates, seen }: AsSelected): boolean {
  if (backlogStates?.includes(state) === false) return false;
  if (seen === undefined) return true;
  return (
    seen.capability === task.capability && seen.assignedTo === task.assignedTo && (seen.holder ?? holder) === holder
  );
}

export function move(model: TaskModel, request: TaskMove): BacklogAnswer {
  const { id, judgedBody, capability, body } = request;
  const record = accepted(model, id);
  if (record === undefined || isFinalState(record.state) || record.attempt > 0 || record.task.body !== judgedBody)
    return { outcome: 'changed', ready: [] };
  if (!isAsSelected(record, request)) return { outcome: 'changed', ready: [] };
  if (canExpire(record)) return { outcome: 'expiring', ready: [] };
  const { state, task } = record;
  if (state === 'ready' || record.queuedFor !== undefined) {
    markSpare(model, id, 1);
    model.leftovers.set(task.capability, (model.leftovers.get(task.capability) ?? 0) + 1);
  }
  model.ready[task.priority].delete(id);
  model.slotsFreed.push(id);
  unlist(model, record);
  leaveLimit(model, record);

  record.task = { ...task, capability, body, assignedTo: undefined, release: undefined, rejectedBy: undefined };
  record.movedFrom = [...(record.movedFrom ?? []), task.capability];
  record.deaths += 1;
  record.queuedFor = undefined;
  inheritPin(model, record);

  const changes = newChanges();
  if (state === 'ready' || state === 'limited') makeReady(model, record, changes);
  admitFreed(model, changes, DEPENDENT_BATCH_SIZE);
  return { outcome: 'done', ready: changes.ready };
}

export function runNow(model: TaskModel, request: AsSelected & { readonly id: string }): BacklogAnswer {
  const { id } = request;
  const record = accepted(model, id);
  if (record?.state !== 'scheduled' && record?.state !== 'retrying') return { outcome: 'changed', ready: [] };
  if (!isAsSelected(record, request)) return { outcome: 'changed', ready: [] };
  if (record.state === 'retrying' && record.dueAt !== undefined) {
    markSpare(model, id, record.attempt + 1);
  }
  if (canExpire(record)) advanceExpiry(model, record);
  model.timers.delete(id);
  record.task = { ...record.task, notBefore: undefined };
  unlist(model, record);

  const changes = newChanges();
  makeReady(model, record, changes);
  admitFreed(model, changes, DEPENDENT_BATCH_SIZE);
  return { outcome: 'done', ready: changes.ready };
}

/** The expiration of a published task counts from the end of its delay. */
function advanceExpiry(model: TaskModel, record: TaskRecord): void {
  const { id, notBefore = 0, startBy = 0 } = record.task;
  if (startBy <= notBefore || notBefore <= model.now) return;
  const advanced = model.now + startBy - notBefore;
  record.task = { ...record.task, startBy: advanced };
  model.expiring.set(id, advanced);
}
