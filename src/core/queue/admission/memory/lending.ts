// A handler that waits for other tasks lends the slots that its descendants need. The model of lending.lua.

import { joinTaskId } from '../../../../base/names.js';
import { readUses } from '../../limits/uses.js';
import { pathOf } from '../../tasks/lineage.js';
import { blockersOf } from '../../tasks/memory/deadlocks.js';
import type { TaskModel, TaskRecord } from '../../tasks/memory/model.js';
import { freeSlot, freeSlotsOf, keysOf, takeSlot } from './capacity.js';
import { declarationOf } from './declared.js';
import { ASKED, addInvitation, HOLD_MS, invitationsOf, KEPT, withdrawInvitation } from './invitations.js';
import { ageOf } from './wait-queues.js';

const RETURN_MS = 1000;

/** The keys whose slots a task has lent now. */
export function lentBy({ state, token, lends = [], lendsIn }: TaskRecord): readonly string[] {
  return state === 'running' && lendsIn === token ? lends : [];
}

/** Records which limits of a running task the borrower needs too. Returns whether there are any. */
function share(model: TaskModel, above: TaskRecord, borrower: TaskRecord, needs = keysOf(borrower)): boolean {
  if (above.state !== 'running' || !keysOf(above).some((key) => needs.includes(key))) return false;
  above.lends = keysOf(above).filter((key) => needs.includes(key) || above.lends?.includes(key));
  borrower.lender = above.task.id;
  for (const key of lentBy(above)) freeSlot(model, key, above.task.id);
  return true;
}

/** Tells the running ancestors of a new task which of their limits it needs. Returns the age of the oldest such one. */
export function borrow(model: TaskModel, record: TaskRecord): number | undefined {
  const { lineage } = record.task;
  let age: number | undefined;
  for (const id of lineage?.parent === undefined ? [] : pathOf(lineage)) {
    const above = model.tasks.get(id);
    if (above !== undefined && share(model, above, record))
      age = Math.min(age ?? Number.POSITIVE_INFINITY, ageOf(above));
  }
  return age;
}

/** A borrower has ended, so its lender may be about to continue. Until then, only its other borrowers get the slot. */
export function keepForLender(model: TaskModel, { lender: id = '' }: TaskRecord): void {
  const lender = model.tasks.get(id);
  for (const key of lender === undefined ? [] : lentBy(lender)) {
    const asked = invitationsOf(model, key).get(id);
    if (asked?.route !== ASKED || asked.ends <= model.now)
      addInvitation(model, key, id, { weight: 0, ends: model.now + HOLD_MS, route: KEPT });
  }
}

/** What must end before the task or run `id` can. */
function needsOf(model: TaskModel, id: string): string[] {
  const record = model.tasks.get(id);
  if (record?.state === 'blocked') return blockersOf(model, record);
  if (record !== undefined) return record.state === 'suspended' ? [...record.open] : [];
  const run = id.replace(/^#run:/, '');
  return model.runs.get(run)?.members.map((key) => joinTaskId(run, key)) ?? [];
}

export function lend(model: TaskModel, record: TaskRecord, awaited: readonly string[]): void {
  const needed = new Set(awaited);
  for (const id of needed) {
    const borrower = model.tasks.get(id);
    if (borrower !== undefined && borrower !== record && borrower.finishedAt === undefined) {
      const declared = readUses(declarationOf(model, borrower.task)).map(({ key }) => key);
      share(model, record, borrower, [...keysOf(borrower), ...declared]);
    }
    for (const need of needsOf(model, id)) needed.add(need);
  }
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
    for (const key of keys) addInvitation(model, key, id, { weight: 0, ends: model.now + RETURN_MS, route: ASKED });
    return false;
  }
  for (const key of keys) {
    takeSlot(model, key, id, 0);
    withdrawInvitation(model, key, id);
  }
  delete record.lendsIn;
  return true;
}
