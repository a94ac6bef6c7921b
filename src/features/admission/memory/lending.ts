// A handler that waits for other tasks lends the slots that its descendants need. The model of lending.lua.

import { pathOf } from '../../tasks/lineage.js';
import type { TaskModel, TaskRecord } from '../../tasks/memory/model.js';
import { freeSlot, freeSlotsOf, keysOf, takeSlot } from './capacity.js';
import { addInvitation, withdrawInvitation } from './invitations.js';
import { ageOf } from './wait-queues.js';

const RETURN_MS = 1000;

/** The keys whose slots a task has lent now. */
export function lentBy({ state, token, lends = [], lendsIn }: TaskRecord): readonly string[] {
  return state === 'running' && lendsIn === token ? lends : [];
}

/** Tells the running ancestors of a new task which of their limits it needs. Returns the age of the oldest such one. */
export function borrow(model: TaskModel, record: TaskRecord): number | undefined {
  const { lineage } = record.task;
  const needs = keysOf(record);
  let age: number | undefined;
  for (const id of lineage?.parent === undefined ? [] : pathOf(lineage)) {
    const above = model.tasks.get(id);
    if (above?.state !== 'running' || !keysOf(above).some((key) => needs.includes(key))) continue;
    above.lends = keysOf(above).filter((key) => needs.includes(key) || above.lends?.includes(key));
    for (const key of lentBy(above)) freeSlot(model, key, id);
    age = Math.min(age ?? Number.POSITIVE_INFINITY, ageOf(above));
  }
  return age;
}

export function lend(model: TaskModel, record: TaskRecord): void {
  record.lendsIn = record.token;
  for (const key of lentBy(record)) {
    freeSlot(model, key, record.task.id);
    withdrawInvitation(model, key, record.task.id);
  }
}

/** Returns whether the task has all its slots again. */
export function takeBack(model: TaskModel, record: TaskRecord): boolean {
  const { id } = record.task;
  const keys = lentBy(record);
  if (keys.some((key) => freeSlotsOf(model, key) <= 0 && model.using.has(key))) {
    for (const key of keys) addInvitation(model, key, id, { weight: 0, ends: model.now + RETURN_MS, route: '#back' });
    return false;
  }
  for (const key of keys) {
    takeSlot(model, key, id, 0);
    withdrawInvitation(model, key, id);
  }
  delete record.lendsIn;
  return true;
}
