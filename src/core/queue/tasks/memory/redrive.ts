// Makes dead tasks ready again, revives the dependents that ended with them, and tracks unpublished dead letters. The
// model of redrive.lua, retire.lua, reserve-dead-letters.lua and dead-letters-published.lua.

import { joinTaskId, splitTaskId } from '../../../../base/names.js';
import { finishGrace, isInGrace } from '../../admission/memory/grace.js';
import { DISPATCH_MS } from '../rules/outbox.js';
import { APPROVAL, WAIT_CYCLES } from '../rules/reserved-keys.js';
import type { Premise, Redrive, RedriveAnswer, RetireAnswer, TaskDeath, UniqueClaim } from '../store-types.js';
import { exempt } from './cancel-marks.js';
import { appendTo, DEPENDENT_BATCH_SIZE, earliest, type TaskModel, type TaskRecord } from './model.js';
import { askIfLast, canReopen, isEndedByDependency, newChanges, reopen, runOf, unblock } from './moves.js';
import { advanceOrder, hasRoomInOrder, rejoinOrder } from './order.js';

/** A multi-call redrive is rolled back if it is not continued within this time. */
const ABANDONED_MS = 60_000;

export function redrive(model: TaskModel, request: Redrive): RedriveAnswer {
  const { id, death, body, capability, assignedTo } = request;
  const record = model.tasks.get(id);
  if (record === undefined) return { outcome: 'unknown' };
  const { state, deaths } = record;
  if (death !== undefined && (death !== deaths || state !== 'dead')) return { outcome: 'superseded', state, deaths };
  if (state !== 'dead') return { outcome: 'not_dead', state };
  if (record.retiredBy !== undefined) return { outcome: 'retired', workflow: record.retiredBy };
  if (isEndedByDependency(record) || record.failedDependencies > 0) return { outcome: 'fell' };
  if (request.premises?.some((premise) => !holds(model, premise))) return { outcome: 'changed' };
  if (runOf(model, record)?.halfDeleted === true) return { outcome: 'not_dead', state: 'expired' };
  const unique = request.unique ?? recordedUnique(record);
  const holder = unique === undefined ? undefined : holderOf(model, unique.digest, model.now);
  if (holder !== undefined && holder !== id) return { outcome: 'deduplicated', id: holder };
  const { orderKey } = record.task;
  if (orderKey !== undefined && !hasRoomInOrder(model, orderKey, 1)) return { outcome: 'order_full' };
  if (isInGrace(model, record)) return { outcome: 'stopping' };
  // The task becomes ready only after all dependents are revived, because it could otherwise finish first. If the
  // caller dies before the next call, the dependents end again after ABANDONED_MS.
  if (!reviveAll(model, record)) {
    if (model.dependents.has(id)) model.releasing.set(id, model.now + ABANDONED_MS);
    return { outcome: 'more' };
  }
  finishGrace(model, record.task);
  exempt(model, record);
  model.burying.delete(id);
  Object.assign(record, { failed: 0, lost: 0, rateLimited: undefined, failedOn: undefined });
  delete record.progress;
  if (record.effects?.delete(WAIT_CYCLES) === true && record.effects.size === 0) delete record.effects;
  const { assignedTo: before, ...task } = record.task;
  const agent = assignedTo === undefined ? before : assignedTo;
  record.task = {
    ...task,
    ...(body === undefined ? {} : { body }),
    ...(capability === undefined ? {} : { capability }),
    ...(unique === undefined ? {} : { unique }),
    ...(agent === undefined || agent === null ? {} : { assignedTo: agent }),
  };
  if (unique !== undefined) {
    model.uniques.set(unique.digest, id);
    if (typeof unique.until === 'number') model.windows.set(unique.digest, model.now + unique.until);
    else model.windows.delete(unique.digest);
  }
  rejoinOrder(model, record);
  reopen(model, record);
  if (request.needsApproval === true) {
    const { risk: _, ...unrated } = record.task;
    record.task = { ...unrated, requiresApproval: true };
    record.open.add(APPROVAL);
  }
  const changes = newChanges();
  // A task that died while blocked (at its deadline, for example) resumes waiting for the same tasks and approval.
  if (record.open.size > 0) askIfLast(model, record);
  else unblock(model, record, changes);
  advanceOrder(model, changes);
  return { outcome: 'redriven', ready: changes.ready };
}

function holds(model: TaskModel, { id, attempt, isRetired, values }: Premise): boolean {
  const above = model.tasks.get(id);
  if (above === undefined) return true;
  if (Object.entries(values).some(([key, value]) => (above.effects?.get(key) ?? '') !== value)) return false;
  return above.attempt === attempt && (isRetired || above.retiredBy === undefined);
}

/** Redis records no key with a window. A debounce key only merges inputs, and a replayed task takes part in no merge. */
function recordedUnique({ task: { unique } }: TaskRecord): UniqueClaim | undefined {
  return typeof unique?.until === 'string' && unique.debounce === undefined ? unique : undefined;
}

export function holderOf(model: TaskModel, digest: string, now: number): string | undefined {
  return (model.windows.get(digest) ?? Number.POSITIVE_INFINITY) > now ? model.uniques.get(digest) : undefined;
}

/**
 * Recursively revives up to DEPENDENT_BATCH_SIZE dependents that ended because of the task. Returns false if some are
 * left for the next call.
 */
function reviveAll(model: TaskModel, { task, run }: TaskRecord): boolean {
  let budget = reviveDependents(model, task.id, DEPENDENT_BATCH_SIZE);
  const waiting = (): string[] => model.reviving.get(run) ?? [];
  while (budget > 0 && waiting().length > 0) {
    const id = joinTaskId(run, waiting()[0]!);
    // If it has ended again in the meantime, its dependents are left unchanged.
    const waits = model.tasks.get(id)?.state === 'blocked';
    budget = waits ? reviveDependents(model, id, budget) : budget - 1;
    if (!waits || !model.fallen.has(id)) waiting().shift();
  }
  if (waiting().length === 0) model.reviving.delete(run);
  return !model.fallen.has(task.id) && !model.reviving.has(run);
}

/** Revives the direct dependents of one task. Returns the remaining budget. */
function reviveDependents(model: TaskModel, parent: string, budget: number): number {
  const { run } = splitTaskId(parent);
  const fallen = model.fallen.get(parent) ?? [];
  const entries = fallen.splice(0, budget);
  if (fallen.length === 0) model.fallen.delete(parent);
  for (const entry of entries) {
    appendTo(model.dependents, parent, entry);
    const child = model.tasks.get(joinTaskId(run, entry.key));
    if (child === undefined || !canReopen(child)) continue;
    child.failedDependencies -= 1;
    // A dependent that died for an unrelated reason stays dead until it is redriven itself.
    if (child.failedDependencies > 0 || !isEndedByDependency(child)) continue;
    exempt(model, child);
    reopen(model, child);
    rejoinOrder(model, child);
    if (model.fallen.has(child.task.id)) appendTo(model.reviving, run, entry.key);
  }
  return budget - entries.length;
}

/** See TaskStore.retire. */
export function retire(model: TaskModel, id: string, workflow: string): RetireAnswer {
  const record = model.tasks.get(id);
  if (record === undefined) return { outcome: 'unknown' };
  if (record.state !== 'dead') return { outcome: 'not_dead', state: record.state };
  // A task that ended because of a dependency has no dead letter.
  if (record.retiredBy === undefined && !isEndedByDependency(record)) {
    record.retiredBy = workflow;
    model.burying.set(id, model.now);
  }
  return { outcome: 'retired' };
}

/** See TaskStore.reserveDeadLetters. */
export function reserveDeadLetters(model: TaskModel, limit: number, inHand: readonly string[] = []): TaskDeath[] {
  for (const id of inHand) if (model.burying.has(id)) model.burying.set(id, model.now + DISPATCH_MS);
  return earliest(model.burying, model.now, limit).map((id) => {
    model.burying.set(id, model.now + DISPATCH_MS);
    const { deaths: death, retiredBy } = model.tasks.get(id)!;
    return retiredBy === undefined ? { id, death } : { id, death, isRetired: true };
  });
}

export function markDeadLettersPublished(model: TaskModel, deaths: readonly TaskDeath[]): void {
  for (const { id, death, isRetired } of deaths) {
    // If the task was retired since, a manager must still record that.
    if (model.tasks.get(id)?.retiredBy !== undefined && isRetired !== true) continue;
    // If the task has died again since, its new dead letter must still be published.
    if ((model.tasks.get(id)?.deaths ?? death) === death) model.burying.delete(id);
  }
}
