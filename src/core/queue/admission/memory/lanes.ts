// Tasks that need several limits, or a limit and locks, in the task model. The model of lanes.lua
// (docs/internals/adr/0009).

import { firstOf } from '../../limits/rules.js';
import { LOCKS_PLACE, readUses } from '../../limits/uses.js';
import { locksOf, takeLocksOrWait } from '../../tasks/memory/locks.js';
import { addTo, type LanePlace, removeFrom, type TaskModel, type TaskRecord } from '../../tasks/memory/model.js';
import type { NewTask } from '../../tasks/store-types.js';
import { checkSoon, keysOf, limitOf, termsOf, weightAt } from './capacity.js';
import { invite, keptForAnother, msUntilRoom, queueName } from './invitations.js';
import { ageIn, ageOf, hasQueueAhead, leaveWaitQueue, waitAtLimit } from './wait-queues.js';

const HEAD = -1;
/** How long a limit first keeps capacity for a task. Each further move adds as much. */
const KEEP_MS = 5000;

const placesOf = (task: NewTask): number => readUses(task.limit).length + (task.locks === undefined ? 0 : 1);
export const needsLane = (task: NewTask): boolean => placesOf(task) > 1;
export const firstKey = (task: NewTask): string => readUses(task.limit)[0]!.key;

/** The limit in whose wait queue a task belongs while it is limited. */
export function queueOf({ task, lane }: TaskRecord): string | undefined {
  if (task.limit === undefined) return undefined;
  if (!needsLane(task)) return firstKey(task);
  return lane?.waitsAt === LOCKS_PLACE ? undefined : lane?.waitsAt;
}

function laneName(model: TaskModel, record: TaskRecord): string {
  const { id, priority, tenant, locks } = record.task;
  // A task that keeps its locks must not queue behind one that waits for them.
  const ofLocks = locks && (locksOf(model).placeOf(id, locks) === 'kept' ? id : locks.join('\n'));
  return [priority, tenant, keysOf(record), ofLocks, record.resumes ? 'resumed' : '', queueName(record.task)].join('/');
}

/** Releases the locks or lock requests of a task, unless it keeps them across attempts. */
export function dropLocks(model: TaskModel, record: TaskRecord): void {
  if (record.task.locks !== undefined) locksOf(model).endAttempt(record.task.id, record.task.locks, false);
}

/**
 * A task's limits, from the one that is most likely its customer's own to the most widely shared: a key that ends with
 * the tenant, then a key under a pattern, then by concurrency, then as listed.
 */
function narrowestFirst(model: TaskModel, { limit, tenant }: NewTask): string[] {
  const rank = (key: string): number => {
    const { pattern, concurrency = 1e8 } = termsOf(model, key);
    if (tenant && `:${key}`.endsWith(`:${tenant}`)) return concurrency;
    return (pattern === undefined ? 2e9 : 1e9) + concurrency;
  };
  return readUses(limit)
    .map(({ key }) => key)
    .sort((a, b) => rank(a) - rank(b));
}

/** Whether a limit narrower than `key` has no room for a task. */
export function isBlockedBefore(model: TaskModel, record: TaskRecord, key: string): boolean {
  if (record.lane === undefined) return false;
  const keys = narrowestFirst(model, record.task);
  return keys.slice(0, keys.indexOf(key)).some((other) => msUntilRoom(model, other, record) !== undefined);
}

/** The position of the narrowest need that blocks a task. If there is none, the task has its locks. */
function findObstacle(model: TaskModel, record: TaskRecord, { moves, waitsAt }: LanePlace): number | undefined {
  const yields = record.resumes !== true && (waitsAt === undefined || moves < placesOf(record.task) - 1);
  const keys = narrowestFirst(model, record.task);
  const blocks = (key: string): boolean =>
    msUntilRoom(model, key, record) !== undefined || (yields && hasQueueAhead(model, key, record));
  const at = keys.findIndex((key) => key !== waitsAt && blocks(key));
  if (at >= 0) return at;
  return waitsAt === LOCKS_PLACE || takeLocksOrWait(model, record) ? undefined : keys.length;
}

const placeAt = (model: TaskModel, task: NewTask, at: number): string => narrowestFirst(model, task)[at] ?? LOCKS_PLACE;

/** The `count` narrowest limits of a task keep a slot and tokens for it, and the others no longer do. */
function keepCapacity(model: TaskModel, record: TaskRecord, { moves }: LanePlace, count: number): void {
  const { task } = record;
  const { id } = task;
  const since = Math.floor(ageOf(record));
  for (const [at, key] of narrowestFirst(model, task).entries()) {
    const { concurrency, rate } = termsOf(model, key);
    const other = keptForAnother(model, key, id);
    if (at < count && (concurrency ?? rate) !== undefined && (other === undefined || since < other.since)) {
      const ends =
        model.now +
        Math.max(KEEP_MS * Math.max(1, moves - placesOf(task)), task.priority === 0 ? model.now - since : 0);
      limitOf(model, key).kept = { id, weight: weightAt(record, key), since, ends };
    } else if (model.limits.get(key)?.kept?.id === id) {
      delete limitOf(model, key).kept;
    } else continue;
    if (key !== model.admitting) checkSoon(model, key);
  }
}

function setPosition(model: TaskModel, lane: string, id: string, score: number): void {
  model.lanes.set(lane, (model.lanes.get(lane) ?? new Map()).set(id, score));
}

function removeFromLane(model: TaskModel, lane: string, id: string): void {
  model.lanes.get(lane)?.delete(id);
  if (model.lanes.get(lane)?.size === 0) model.lanes.delete(lane);
}

function waitAsHead(model: TaskModel, record: TaskRecord, place: string, isNew = false): void {
  const lane = record.lane!;
  lane.waitsAt = place;
  setPosition(model, lane.name, record.task.id, HEAD);
  addTo(model.lanesAt, place, lane.name);
  if (place !== LOCKS_PLACE) waitAtLimit(model, place, record, isNew);
}

/** Makes the next task of a lane without a head wait at this limit. */
function promote(model: TaskModel, lane: string, key: string): void {
  while (model.lanes.has(lane)) {
    const id = firstOf(model.lanes.get(lane)!)!;
    const next = model.tasks.get(id);
    if (next?.state === 'limited' && next.lane?.name === lane) {
      waitAsHead(model, next, key);
      return;
    }
    removeFromLane(model, lane, id);
  }
}

/** Does not release locks or lock requests. */
export function leaveLane(model: TaskModel, record: TaskRecord): void {
  const { task } = record;
  const lane = record.lane!;
  const { name, waitsAt } = lane;
  removeFromLane(model, name, task.id);
  delete record.lane;
  if (waitsAt === undefined) return;
  removeFrom(model.lanesAt, waitsAt, name);
  // Before the head leaves, so that its tenant keeps its position in the round-robin.
  promote(model, name, waitsAt === LOCKS_PLACE ? firstKey(task) : waitsAt);
  if (waitsAt !== LOCKS_PLACE) leaveWaitQueue(model, waitsAt, record);
  keepCapacity(model, record, lane, 0);
}

/** Invites a task that nothing blocks and returns true, or adds the task to its lane. */
export function inviteOrJoinLane(model: TaskModel, record: TaskRecord, isNew = false): boolean {
  const lane: LanePlace = { name: laneName(model, record), moves: 0 };
  const members = model.lanes.get(lane.name);
  if (members !== undefined) {
    record.lane = lane;
    members.set(record.task.id, ageIn(model, members, record, isNew));
    return false;
  }
  const obstacle = findObstacle(model, record, lane);
  if (obstacle === undefined) {
    invite(model, record);
    return true;
  }
  record.lane = lane;
  waitAsHead(model, record, placeAt(model, record.task, obstacle), isNew);
  return false;
}

/**
 * The head of a lane has its turn where it waits, and fits there or is blocked elsewhere. Returns true if it is invited, or
 * else moves it on.
 */
export function advance(model: TaskModel, record: TaskRecord): boolean {
  const { task } = record;
  const lane = record.lane!;
  const from = lane.waitsAt!;
  const obstacle = findObstacle(model, record, lane);
  if (obstacle === undefined) {
    invite(model, record);
    leaveLane(model, record);
    return true;
  }
  removeFrom(model.lanesAt, from, lane.name);
  if (from === LOCKS_PLACE) dropLocks(model, record);
  else leaveWaitQueue(model, from, record);
  lane.moves += 1;
  if (lane.moves > placesOf(task) || task.priority === 0) keepCapacity(model, record, lane, obstacle);
  waitAsHead(model, record, placeAt(model, task, obstacle));
  return false;
}

/** The head of a lane, if it has one that is still waiting. */
export function headOf(model: TaskModel, lane: string): TaskRecord | undefined {
  const members = model.lanes.get(lane) ?? new Map<string, number>();
  const id = firstOf(members) ?? '';
  const head = members.get(id) === HEAD ? model.tasks.get(id) : undefined;
  return head?.state === 'limited' && head.lane?.name === lane && head.lane.waitsAt !== undefined ? head : undefined;
}

/** Whether a task is in its lane, either as the head or behind one. */
export function isInLane(model: TaskModel, record: TaskRecord): boolean {
  const { task, lane } = record;
  if (lane === undefined || model.lanes.get(lane.name)?.has(task.id) !== true) return false;
  const head = headOf(model, lane.name);
  if (lane.waitsAt === undefined) return head !== undefined;
  return head === record && model.lanesAt.get(lane.waitsAt)?.has(lane.name) === true;
}

/** Queues a limited task again whose lane is damaged. Returns true if it is invited. */
export function rejoinLane(model: TaskModel, record: TaskRecord): boolean {
  const { lane } = record;
  if (lane !== undefined) {
    leaveLane(model, record);
    if (headOf(model, lane.name) === undefined) promote(model, lane.name, firstKey(record.task));
  }
  dropLocks(model, record);
  return inviteOrJoinLane(model, record);
}

/** For a task that left its lane while it waited for its locks. Returns false if it cannot head its new lane. */
export function waitForLocksAgain(model: TaskModel, record: TaskRecord): boolean {
  const name = laneName(model, record);
  if (model.lanes.has(name)) return false;
  record.lane = { name, moves: 0 };
  waitAsHead(model, record, LOCKS_PLACE);
  return true;
}
