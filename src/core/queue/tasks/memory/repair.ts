// Repairs audit findings. Each function rereads the task or run and changes only what still violates the invariants in
// modules/views/audit/rules/invariants.ts. The model of repair-task.lua and recount.lua.
import { joinTaskId } from '../../../../base/names.js';
import { checkLimitAt, freeSlot, holdsSlot, keysOf, needsCheck } from '../../admission/memory/capacity.js';
import { lockPlaceOf } from '../../admission/memory/grace.js';
import { isInLane, leaveLane, needsLane, queueOf, rejoinLane } from '../../admission/memory/lanes.js';
import { lentBy } from '../../admission/memory/lending.js';
import { admitLater } from '../../admission/memory/limits.js';
import { isAt, joinLine, leaveLine, placeOf } from '../../admission/memory/wait-queues.js';
import { LOCKS_PLACE } from '../../limits/uses.js';
import { parseWaitQueueName, waitQueueName } from '../../limits/wait-queue-name.js';
import type { RecountAnswer, RecountRequest, RepairAnswer, RepairRequest } from '../recovery/repair-store.js';
import { DISPATCH_MS, isConfirmed } from '../rules/outbox.js';
import { APPROVAL } from '../rules/reserved-keys.js';
import { isFinalState } from '../rules/states.js';
import { leaveAttemptLocks, leaveLocks, takeLocksOrWait } from './locks.js';
import {
  addTo,
  appendTo,
  type Dependent,
  type Index,
  OPEN_RUN_MS,
  removeFrom,
  type TaskModel,
  type TaskRecord,
} from './model.js';
import {
  askIfLast,
  type Changes,
  canReopen,
  finishRun,
  isEndedByDependency,
  newChanges,
  placeReady,
  runOf,
  unblock,
} from './moves.js';
import { repairOrder, waitUnlessHead } from './order.js';

/** Tasks with more dependencies are not repaired, because that would block Redis for too long. */
const MAX_EDGES = 2000;

export function repair(model: TaskModel, request: RepairRequest): RepairAnswer {
  const { id } = request;
  const record = model.tasks.get(id);
  const done = new Set<string>();
  const put = (what: string, index: Index, at: number | undefined): void => {
    if (index.get(id) === at) return;
    if (at === undefined) index.delete(id);
    else index.set(id, at);
    done.add(what);
  };
  const isRun = model.runs.has(id);
  repairReady(model, record, request, put);
  repairTimers(model, record, request, put);
  const checkAt = model.suspended.get(id) ?? model.now;
  put('suspended', model.suspended, record?.state === 'suspended' ? checkAt : undefined);
  repairHeld(model, record, request, done);
  put('deadlines', model.deadlines, record === undefined ? undefined : deadlineOf(model, record));
  repairLimit(model, record, request, done);
  const changes = newChanges();
  repairLocks(model, record, changes, done);
  if (record?.state === 'blocked') {
    const isOpen = runOf(model, record)?.state === 'open';
    // While a run is being submitted or deleted, some of its tasks are missing, and a dependency may be another task
    // with the same id.
    if (!isOpen) repairEdge(model, record, request, done);
    if (!isOpen && record.open.size === 0 && !model.dependents.has(record.run)) {
      restoreOpen(model, record, changes, done);
    }
  } else if (
    record !== undefined &&
    record.state !== 'suspended' &&
    !record.isCached &&
    record.open.size > 0 &&
    !canReopen(record)
  ) {
    record.open.clear();
    done.add('open');
  }
  if (record !== undefined && repairOrder(model, record, changes)) done.add('order');
  put('releasing', model.releasing, releasingOf(model, id, record));
  const dies = record?.state === 'dead' && !isEndedByDependency(record);
  const buriedAt = model.burying.get(id) ?? (request.letter === true ? model.now : undefined);
  put('burying', model.burying, dies ? buriedAt : undefined);
  repairUnique(model, record, request, done);
  if (model.runs.get(id)?.state === 'open') {
    put('retention', model.retention, model.retention.get(id) ?? model.now + OPEN_RUN_MS);
    put('runs', model.submitted, model.submitted.get(id) ?? model.now);
  } else if (!isRun) {
    const alone = record !== undefined && runOf(model, record) === undefined;
    const kept = alone && isFinalState(record.state);
    put('retention', model.retention, kept ? (model.retention.get(id) ?? model.now + model.retentionMs) : undefined);
    put('runs', model.submitted, alone ? (model.submitted.get(id) ?? record.submittedAt) : undefined);
  }
  admitLater(model);
  return { done: [...done], ready: changes.ready };
}

type Put = (what: string, index: Index, at: number | undefined) => void;

function repairReady(
  model: TaskModel,
  record: TaskRecord | undefined,
  { id, redispatch }: RepairRequest,
  put: Put,
): void {
  for (const [priority, index] of model.ready.entries()) {
    const at = index.get(id);
    const home = record?.state === 'ready' && record.task.priority === priority;
    const due =
      at !== undefined && (isConfirmed(at) || at <= model.now + DISPATCH_MS || record?.withheldBy !== undefined);
    put('ready', index, !home ? undefined : due && redispatch !== true ? at : model.now);
  }
}

function repairTimers(model: TaskModel, record: TaskRecord | undefined, { id }: RepairRequest, put: Put): void {
  const { state } = record ?? {};
  const at = model.timers.get(id);
  if (state === 'scheduled') put('timers', model.timers, record!.task.notBefore ?? at ?? model.now);
  else put('timers', model.timers, state === 'retrying' ? (at ?? model.now) : undefined);
}

function repairHeld(
  model: TaskModel,
  record: TaskRecord | undefined,
  { id, holder }: RepairRequest,
  done: Set<string>,
): void {
  const by = record?.state === 'running' ? record.holder : undefined;
  if (by !== undefined && model.held.get(by)?.has(id) !== true) {
    addTo(model.held, by, id);
    done.add('held');
  }
  if (holder !== undefined && holder !== by && model.held.get(holder)?.has(id) === true) {
    removeFrom(model.held, holder, id);
    done.add('held');
  }
}

function repairLimit(
  model: TaskModel,
  record: TaskRecord | undefined,
  { id, slot, line }: RepairRequest,
  done: Set<string>,
): void {
  const { state } = record ?? {};
  const keys = record === undefined ? [] : keysOf(record);
  for (const key of new Set(slot === undefined ? keys : [...keys, slot])) {
    const mayHold = (state === 'ready' || state === 'running') && keys.includes(key);
    const mustHold = mayHold && state === 'running' && !lentBy(record!).includes(key);
    if (holdsSlot(model, key, id) ? mayHold : !mustHold) continue;
    if (mustHold) addTo(model.using, key, id);
    else freeSlot(model, key, id);
    done.add('slot');
  }
  const limit = record && queueOf(record);
  const own = limit === undefined ? undefined : { limit, ...placeOf(model, limit, record!) };
  const seen = parseWaitQueueName(line ?? '');
  for (const place of [own, seen && { ...seen, task: id }]) {
    if (place === undefined) continue;
    const isThere = isAt(model, place.limit, place);
    if (state === 'limited' && own !== undefined && waitQueueName(place) === waitQueueName(own)) {
      const turns = model.limits.get(own.limit)?.classes[own.priority]?.lines.get(own.line)?.turns;
      if (isThere && turns?.has(own.tenant) === true) continue;
      joinLine(model, own.limit, own.line, record!);
    } else if (isThere) leaveLine(model, place.limit, place);
    else continue;
    done.add('line');
  }
  if (state === 'limited' && limit !== undefined && needsCheck(model, limit, model.now)) {
    checkLimitAt(model, limit, model.now);
    done.add('refill');
  }
}

function repairLocks(model: TaskModel, record: TaskRecord | undefined, changes: Changes, done: Set<string>): void {
  const { state, task } = record ?? {};
  if (record === undefined || task === undefined) return;
  const place = lockPlaceOf(model, task.id);
  if (state === 'limited' && needsLane(task)) {
    if (isInLane(model, record) && (record.lane?.waitsAt !== LOCKS_PLACE || place === 'waits')) return;
    if (rejoinLane(model, record)) placeReady(model, record, changes);
    done.add('line');
    return;
  }
  if (record.lane !== undefined) {
    leaveLane(model, record);
    done.add('line');
  }
  if (state === 'suspended' || state === 'retrying') {
    if (place === 'none' || place === 'kept') return;
    leaveAttemptLocks(model, record);
    done.add('locks');
  } else if (state === 'limited' && task.locks !== undefined && place !== 'waits') {
    if (takeLocksOrWait(model, record)) placeReady(model, record, changes);
    done.add('locks');
  } else if (place !== 'none' && state !== 'limited' && state !== 'ready' && state !== 'running') {
    leaveLocks(model, record);
    done.add('locks');
  }
}

function deadlineOf(model: TaskModel, { task, state, startedAt }: TaskRecord): number | undefined {
  if (isFinalState(state)) return undefined;
  if (state !== 'running' || task.timeoutMs === undefined) return task.deadlineAt;
  const latest = task.deadlineAt ?? Number.POSITIVE_INFINITY;
  return Math.min(model.deadlines.get(task.id) ?? (startedAt ?? model.now) + task.timeoutMs, latest);
}

function repairEdge(model: TaskModel, record: TaskRecord, { dependency }: RepairRequest, done: Set<string>): void {
  if (dependency === undefined || !record.open.has(dependency)) return;
  const edge = record.task.dependencies.find(({ key }) => key === dependency);
  if (edge !== undefined) addToDependents(model, record, edge, done);
  else if (record.continues) addToDependents(model, record, { key: dependency, rule: 'continue' }, done);
}

/** Adds the task to a dependency's list of dependents. If the dependency has finished, the task is released soon. */
function addToDependents(model: TaskModel, record: TaskRecord, { key, rule }: Dependent, done: Set<string>): void {
  const on = joinTaskId(record.run, key);
  const parent = model.tasks.get(on);
  if (parent === undefined || model.dependents.get(on)?.some((dependent) => dependent.key === record.key)) return;
  appendTo(model.dependents, on, { key: record.key, rule });
  if (isFinalState(parent.state)) model.releasing.set(on, model.now);
  done.add('dependents');
}

/**
 * Rebuilds what a blocked task waits for: its unfinished dependencies, plus the approval if it requires one, because a
 * granted approval is not recorded.
 */
function restoreOpen(model: TaskModel, record: TaskRecord, changes: Changes, done: Set<string>): void {
  const { dependencies, requiresApproval } = record.task;
  if (dependencies.length > MAX_EDGES) return;
  for (const edge of dependencies) {
    const state = model.tasks.get(joinTaskId(record.run, edge.key))?.state;
    if (state === 'completed' || (edge.rule === 'continue' && state !== undefined && isFinalState(state))) continue;
    record.open.add(edge.key);
    addToDependents(model, record, edge, done);
  }
  waitUnlessHead(model, record);
  if (requiresApproval) record.open.add(APPROVAL);
  askIfLast(model, record);
  if (record.open.size === 0) unblock(model, record, changes);
  done.add(record.open.size === 0 ? 'released' : 'open');
}

function repairUnique(
  model: TaskModel,
  record: TaskRecord | undefined,
  { id, unique }: RepairRequest,
  done: Set<string>,
): void {
  if (unique === undefined || model.uniques.get(unique) !== id || model.windows.has(unique)) return;
  const { state = 'dead', task } = record ?? {};
  const own = task?.unique?.digest === unique ? task.unique.until : undefined;
  const waits = state === 'blocked' || state === 'scheduled' || state === 'limited' || state === 'ready';
  if (own !== undefined && (waits || (own === 'finished' && !isFinalState(state)))) return;
  model.uniques.delete(unique);
  done.add('unique');
}

/** When to release a finished task's dependents or a run's initial tasks, or undefined if there are none. */
function releasingOf(model: TaskModel, id: string, record: TaskRecord | undefined): number | undefined {
  const over = record === undefined ? (model.runs.get(id)?.state ?? 'open') !== 'open' : isFinalState(record.state);
  return over && model.dependents.has(id) ? (model.releasing.get(id) ?? model.now) : undefined;
}

/** Corrects the counters of a run, unless they have changed since its tasks were counted. */
export function recount(model: TaskModel, { run: id, seen, counted }: RecountRequest): RecountAnswer {
  const run = model.runs.get(id);
  if (run === undefined || run.state === 'open') return 'moved';
  if (run.total !== seen.total || run.done !== seen.done || run.failed !== seen.failed) return 'moved';
  if (run.members.length !== counted.total) return 'moved';
  Object.assign(run, counted);
  if (!model.submitted.has(id)) model.submitted.set(id, run.submittedAt);
  if (run.done < run.total) {
    run.state = 'running';
    delete run.finishedAt;
    model.retention.delete(id);
  } else if (run.state === 'running' || !model.retention.has(id)) {
    finishRun(model, id, run);
  } else {
    run.state = run.failed > 0 ? 'failed' : 'completed';
  }
  return 'counted';
}
