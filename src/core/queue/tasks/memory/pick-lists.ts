// Keeps the pick lists. The model of their functions in common.lua.

import { bandOf, listOfAgent } from '../rules/pick-lists.js';
import type { TaskModel, TaskRecord } from './model.js';

export const pickListOf = ({ task }: TaskRecord): string =>
  task.assignedTo === undefined ? task.capability : listOfAgent(task.assignedTo);

/** A dead letter that is replayed counts as new work. */
export const isStartedWork = ({ attempt, state }: TaskRecord): boolean =>
  attempt > 0 && state !== 'blocked' && state !== 'scheduled';

export function removeEntry(model: TaskModel, name: string, id: string): void {
  const list = model.pickLists.get(name);
  if (list?.delete(id) && list.size === 0) model.pickLists.delete(name);
}

export function unlist(model: TaskModel, record: TaskRecord): void {
  if (record.listedIn === undefined) return;
  removeEntry(model, record.listedIn, record.task.id);
  record.listedIn = undefined;
}

export function listIn(model: TaskModel, record: TaskRecord, name: string, score: number): void {
  unlist(model, record);
  record.listedIn = name;
  model.pickLists.set(name, (model.pickLists.get(name) ?? new Map<string, number>()).set(record.task.id, score));
}

/** Lists a started or addressed task that is due at `dueAt`. A task with a route is listed when it finds no slot. */
export function enlist(
  model: TaskModel,
  record: TaskRecord,
  dueAt: number,
  isStarted: boolean,
  isRouted = false,
): void {
  const { priority, assignedTo } = record.task;
  if (isRouted || (!isStarted && assignedTo === undefined)) unlist(model, record);
  else listIn(model, record, pickListOf(record), bandOf(priority, isStarted) + dueAt);
}
