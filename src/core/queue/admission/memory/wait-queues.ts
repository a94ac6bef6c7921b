// The wait queues of a limit in the task model. The model of wait-queues.lua.

import type { PriorityClass } from '../../../../base/priority.js';
import { addTask, MAIN_LINE, nextInTurn, removeTask, type Turn, useTurn } from '../../limits/rules.js';
import type { Index, TaskModel, TaskRecord } from '../../tasks/memory/model.js';
import { type ClassOrder, NEW_CLASS_ORDER, nextClass } from '../../tasks/rules/class-order.js';
import { checkLimitAt, deleteIfIdle, hasWaiting, limitOf, termsOf, weightAt } from './capacity.js';
import { invitationsOf, msUntilRoom, msUntilSharedRoom, queueName, routeOf } from './invitations.js';

/** Greater than any time, so that resumed tasks are ordered by class first. */
const CLASS_MS = 1e13;
/** Orders the tasks that arrive in one ms. */
export const TIE = 1 / 4096;

/** A position in the wait queues of a limit. */
export interface Place {
  readonly priority: number;
  readonly line: string;
  readonly tenant: string;
  readonly task: string;
}

function tasksAt(model: TaskModel, key: string, { priority, line, tenant }: Place): Index | undefined {
  return model.limits.get(key)?.classes[priority]?.lines.get(line)?.waiting.get(tenant);
}

const placeIn = (line: string, { task: { id, priority, tenant = '' } }: TaskRecord): Place => ({
  priority,
  line,
  tenant,
  task: id,
});

export const isAt = (model: TaskModel, key: string, place: Place): boolean =>
  tasksAt(model, key, place)?.has(place.task) === true;

/** Where a waiting task is. */
export function placeOf(model: TaskModel, key: string, record: TaskRecord): Place {
  const aside = placeIn(queueName(record.task), record);
  return isAt(model, key, aside) ? aside : placeIn(MAIN_LINE, record);
}

/** Whether a new task must let waiting tasks go first. Those that wait for other agents do not count. */
export function hasQueueAhead(model: TaskModel, key: string, { task }: TaskRecord): boolean {
  const backedUp = new Set([...invitationsOf(model, key).values()].map(({ route }) => route));
  backedUp.delete(routeOf(task));
  const classes = model.limits.get(key)?.classes ?? [];
  return classes.some(({ lines }, priority) => [...lines.keys()].some((line) => !backedUp.has(`${priority}${line}`)));
}

export const ageOf = (record: TaskRecord): number => record.limitedAt ?? record.submittedAt;

/** For a task that arrives in this ms. */
export function setAge(model: TaskModel, record: TaskRecord, age: number): void {
  record.limitedAt = Math.min(age, model.now + 1 - TIE);
}

/** A task's score in an index of waiting tasks. With `isNew`, it goes behind the tasks that arrived in the same ms. */
export function ageIn(model: TaskModel, index: Index | undefined, record: TaskRecord, isNew: boolean): number {
  if (isNew) {
    let last = model.now;
    for (const since of index?.values() ?? []) if (since > last && since < model.now + 1) last = since;
    setAge(model, record, last + TIE);
  }
  return ageOf(record);
}

/** How far a task moves its tenant back in the round-robin. Tenants share a rate by tokens, not by tasks. */
function turnsFor(model: TaskModel, key: string, record: TaskRecord): number {
  return Math.max(1, Math.min(weightAt(record, key), termsOf(model, key).rate?.tokens ?? 1));
}

export function joinLine(model: TaskModel, key: string, line: string, record: TaskRecord, isNew = false): void {
  const place = placeIn(line, record);
  const { classes, resumed } = limitOf(model, key);
  const since = ageIn(model, tasksAt(model, key, place), record, isNew);
  addTask(classes[place.priority]!, place.tenant, place.task, since, turnsFor(model, key, record), line);
  if (weightAt(record, key) === 0) resumed.set(place.task, place.priority * CLASS_MS + Math.floor(since));
}

export function leaveLine(model: TaskModel, key: string, { priority, line, tenant, task }: Place): void {
  const limit = model.limits.get(key);
  if (limit === undefined) return;
  removeTask(limit.classes[priority]!, tenant, task, line);
  limit.resumed.delete(task);
  if (!hasWaiting(model, key)) limit.classOrder = NEW_CLASS_ORDER;
  deleteIfIdle(model, key);
}

export function leaveWaitQueue(model: TaskModel, key: string, record: TaskRecord): void {
  leaveLine(model, key, placeOf(model, key, record));
}

/** Adds a task to a limit's wait queue, and makes sure that the limit is checked when the task may fit. */
export function waitAtLimit(model: TaskModel, key: string, record: TaskRecord, isNew: boolean): void {
  const side = queueName(record.task);
  const wait = msUntilRoom(model, key, record);
  const isAside =
    model.limits.get(key)?.classes[record.task.priority].lines.has(side) === true ||
    (wait !== undefined && msUntilSharedRoom(model, key, record) === undefined);
  joinLine(model, key, isAside ? side : MAIN_LINE, record, isNew);
  if (wait !== 0 && key !== model.admitting) checkLimitAt(model, key, model.now + (wait ?? 0));
}

export function moveAside(model: TaskModel, key: string, record: TaskRecord): void {
  const { id, priority, tenant = '' } = record.task;
  joinLine(model, key, queueName(record.task), record);
  removeTask(limitOf(model, key).classes[priority], tenant, id);
}

export type Head = Turn & { readonly priority: PriorityClass; readonly classOrder: ClassOrder };

/** The task whose turn it is. `passed`: the routes whose side lines to pass over. */
export function firstWaiting(model: TaskModel, key: string, passed: ReadonlySet<string>): Head | undefined {
  const limit = model.limits.get(key);
  if (limit === undefined) return undefined;
  const heads = limit.classes.map((queue, priority) => nextInTurn(queue, (line) => passed.has(`${priority}${line}`)));
  const choice = nextClass(
    limit.classOrder,
    heads.map((head) => head !== undefined),
  );
  return choice && { ...heads[choice.class]!, priority: choice.class, classOrder: choice.state };
}

export function takeTurn(model: TaskModel, key: string, head: Head, record: TaskRecord): void {
  const limit = limitOf(model, key);
  useTurn(limit.classes[head.priority], head, turnsFor(model, key, record));
  limit.classOrder = head.classOrder;
}
