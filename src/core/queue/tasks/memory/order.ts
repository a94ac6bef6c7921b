// Runs the tasks with one order key one at a time. The model of order.lua, which states the invariant.
import { isRefusable } from '../cancellation/rules.js';
import { pathOf } from '../lineage.js';
import { hasUndoKey } from '../rules/of-workflow.js';
import { MAX_PER_ORDER_KEY, type OrderFault } from '../rules/order.js';
import { ORDER } from '../rules/reserved-keys.js';
import { isFinalState } from '../rules/states.js';
import type { OrderPlace, ReadyTask } from '../store-types.js';
import type { OrderEntry, TaskModel, TaskRecord } from './model.js';
import { askIfLast, type Changes, newChanges, unblock } from './moves.js';

/** The position of a compensation task. */
const FIRST = -1;

interface OrderedTask {
  readonly id: string;
  readonly orderKey?: string | undefined;
}

const queueOf = (model: TaskModel, key: string): readonly OrderEntry[] => model.order.queues.get(key) ?? [];
const rankOf = (model: TaskModel, { task }: TaskRecord): number =>
  queueOf(model, task.orderKey!).findIndex(({ id }) => id === task.id);

/** The head of a key's queue, unless it has finished or is not stored. */
function liveHead(model: TaskModel, key: string): TaskRecord | undefined {
  const head = model.tasks.get(queueOf(model, key)[0]?.id ?? '');
  return head === undefined || isFinalState(head.state) ? undefined : head;
}

export const stoppingEntry = ({ id, orderKey = '' }: OrderedTask): string => `${id} ${orderKey}`;

/** Whether the head of a key's queue is unfinished, or in its grace period. */
const isTaken = (model: TaskModel, orderKey: string): boolean =>
  liveHead(model, orderKey) !== undefined ||
  model.stopping.has(stoppingEntry({ id: queueOf(model, orderKey)[0]?.id ?? '', orderKey }));

/** No replayed task may precede this one. */
export function keepTurn(model: TaskModel, record: TaskRecord): void {
  const { id, orderKey } = record.task;
  if (orderKey === undefined || rankOf(model, record) < 0) return;
  remove(model, orderKey, id);
  insert(model, orderKey, id, 0);
}

function remove(model: TaskModel, key: string, id: string): void {
  const queue = model.order.queues.get(key) ?? [];
  const rank = queue.findIndex((entry) => entry.id === id);
  if (rank >= 0) queue.splice(rank, 1);
  if (queue.length === 0) model.order.queues.delete(key);
}

/** Adds a task that is not in the queue. Like a sorted set, the queue orders equal positions by id. */
function insert(model: TaskModel, key: string, id: string, position: number): void {
  const queue = model.order.queues.get(key) ?? [];
  model.order.queues.set(key, queue);
  const precedes = (entry: OrderEntry): boolean =>
    entry.position < position || (entry.position === position && entry.id < id);
  let rank = queue.length;
  while (rank > 0 && !precedes(queue[rank - 1]!)) rank -= 1;
  queue.splice(rank, 0, { id, position });
}

export const hasRoomInOrder = (model: TaskModel, key: string, tasks: number): boolean =>
  queueOf(model, key).length + tasks <= MAX_PER_ORDER_KEY;

export const hasOrderKey = (model: TaskModel, key: string): boolean => queueOf(model, key).length > 0;

/** Whether no unfinished task with the same order key was submitted after this one. */
export const isLastInOrder = (model: TaskModel, { task }: TaskRecord): boolean =>
  task.orderKey === undefined || queueOf(model, task.orderKey).at(-1)?.id === task.id;

/** Returns whether the task must wait for its turn. */
export function waitUnlessHead(model: TaskModel, { task, open }: TaskRecord): boolean {
  if (task.orderKey === undefined) return false;
  if (queueOf(model, task.orderKey)[0]?.id === task.id) open.delete(ORDER);
  else open.add(ORDER);
  return open.has(ORDER);
}

/** Appends a new task. Returns whether it must wait for its turn. */
export function joinOrder(model: TaskModel, record: TaskRecord): boolean {
  const { id, orderKey } = record.task;
  if (orderKey === undefined) return false;
  const [head] = queueOf(model, orderKey);
  const ancestors = isRefusable(record.task, record.context) ? pathOf(record.task.lineage!) : [];
  // A manager dispatches the successor.
  if (head !== undefined && ancestors.includes(head.id)) giveUpOrder(model, head);
  model.order.last += 1;
  record.orderPosition = model.order.last;
  insert(model, orderKey, id, record.orderPosition);
  return waitUnlessHead(model, record);
}

/** Returns a reopened task to its original position. A head that is no longer blocked keeps its turn. */
export function rejoinOrder(model: TaskModel, record: TaskRecord): void {
  const { id, orderKey } = record.task;
  if (orderKey === undefined) return;
  const head = liveHead(model, orderKey);
  if (head !== undefined && head.state !== 'blocked') {
    remove(model, orderKey, head.task.id);
    insert(model, orderKey, head.task.id, 0);
  }
  remove(model, orderKey, id);
  insert(model, orderKey, id, record.orderPosition!);
  if (!waitUnlessHead(model, record) && head?.state === 'blocked' && waitUnlessHead(model, head)) delete head.asksSince;
}

/** Call before a blocked task is released because `workflow` has ended without a result, and before advanceOrder(). */
export function inheritOrder(model: TaskModel, record: TaskRecord, workflow: TaskRecord | undefined): void {
  const { task } = record;
  const orderKey = workflow?.task.orderKey;
  if (orderKey === undefined || task.orderKey !== undefined || !hasUndoKey(task.id)) return;
  if (!task.body.includes(`"parameters":{"$undo":"${workflow!.task.id}"`)) return;
  record.task = { ...task, orderKey };
  record.orderPosition = FIRST;
  rejoinOrder(model, record);
}

/** A compensation task gives up its key for a task that it may need. The model of give-up-order.lua. */
export function giveUpOrder(model: TaskModel, { id }: { readonly id: string }): readonly ReadyTask[] {
  const record = model.tasks.get(id);
  if (record?.orderPosition !== FIRST) return [];
  const { orderKey, ...unordered } = record.task;
  remove(model, orderKey!, id);
  record.task = unordered;
  delete record.orderPosition;
  const changes = newChanges();
  giveTurn(model, orderKey!, changes);
  return changes.ready;
}

/** The command must call advanceOrder() before it returns. */
export function leaveOrder(model: TaskModel, { task: { id, orderKey } }: { readonly task: OrderedTask }): void {
  if (orderKey === undefined) return;
  remove(model, orderKey, id);
  model.order.vacated.push(orderKey);
}

function giveTurn(model: TaskModel, key: string, changes: Changes): void {
  while (model.order.queues.has(key) && !isTaken(model, key)) remove(model, key, queueOf(model, key)[0]!.id);
  const head = liveHead(model, key);
  if (head === undefined || !head.open.delete(ORDER)) return;
  if (head.open.size === 0) unblock(model, head, changes);
  else askIfLast(model, head);
}

/** Releases the new heads of the keys from which the current command removed tasks. */
export function advanceOrder(model: TaskModel, changes: Changes): void {
  for (const key of model.order.vacated.splice(0)) giveTurn(model, key, changes);
}

/** The tasks that stand for ORDER in a search for deadlocks: the head, and the predecessor, which leads to the rest. */
export function awaitedInOrder(model: TaskModel, record: TaskRecord): string[] {
  const rank = rankOf(model, record);
  const queue = queueOf(model, record.task.orderKey!);
  return rank < 1 ? [] : [...new Set([queue[0]!.id, queue[rank - 1]!.id])];
}

export function placeInOrder(model: TaskModel, id: string, key: string): OrderPlace | undefined {
  const queue = queueOf(model, key);
  const ahead = queue.findIndex((entry) => entry.id === id);
  return ahead < 0 ? undefined : { head: queue[0]!.id, ahead };
}

export function orderFaultOf(model: TaskModel, record: TaskRecord): OrderFault | undefined {
  const { task, state, open } = record;
  if (task.orderKey === undefined) return undefined;
  const rank = rankOf(model, record);
  if (isFinalState(state)) return rank < 0 || model.stopping.has(stoppingEntry(task)) ? undefined : 'left';
  if (rank < 0) return 'missing';
  if (state !== 'blocked') return undefined;
  if (!open.has(ORDER)) return rank > 0 ? 'early' : undefined;
  return rank === 0 || !isTaken(model, task.orderKey) ? 'stalled' : undefined;
}

/** Returns whether there was a fault. */
export function repairOrder(model: TaskModel, record: TaskRecord, changes: Changes): boolean {
  const fault = orderFaultOf(model, record);
  if (fault === undefined) return false;
  const { id, orderKey } = record.task;
  if (fault === 'left') {
    remove(model, orderKey!, id);
  } else if (fault === 'missing' && record.state !== 'blocked') {
    insert(model, orderKey!, id, 0);
  } else if (fault !== 'stalled') {
    if (fault === 'missing') rejoinOrder(model, record);
    // giveTurn() releases only a task that waits.
    record.open.add(ORDER);
  }
  giveTurn(model, orderKey!, changes);
  return true;
}
