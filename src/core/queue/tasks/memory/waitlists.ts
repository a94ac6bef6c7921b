// The tickets of waitlisted tasks. The model of backlog/waitlist/ticket.lua.

import { type Capped, capsOver } from '../../backlog/caps.js';
import {
  capOf,
  classOf,
  hasRuns,
  type Original,
  type Ticket,
  type TicketChange,
} from '../../backlog/waitlist/store.js';
import type { NewTask } from '../store-types.js';
import type { TaskModel } from './model.js';

export function changeTicket(
  { tasks, waitlists }: TaskModel,
  { id, digest, lists }: Ticket,
  change: TicketChange,
): Original | undefined {
  if ((change.kind === 'add' || change.kind === 'drop') && tasks.has(id)) return undefined;
  const list = lists.find((name) => waitlists.get(name)?.has(digest));
  const tickets = list === undefined ? undefined : waitlists.get(list);
  const original = tickets?.get(digest);
  if (change.kind === 'drop') tickets?.set(digest, 'dropped');
  if (change.kind === 'remove' || change.kind === 'add') tickets?.delete(digest);
  if (tickets?.size === 0) waitlists.delete(list!);
  if (change.kind === 'add')
    waitlists.set(change.list, (waitlists.get(change.list) ?? new Map()).set(digest, original ?? change.original));
  return original;
}

/** The model of refusal_behind() in caps.lua. */
export function refusalBehind({ caps, waitlists }: TaskModel, task: NewTask): Capped | undefined {
  const ahead = [...waitlists.keys()].filter((list) => !hasRuns(list) && classOf(list) <= task.priority).map(capOf);
  const name = capsOver(task).find((cap) => ahead.includes(cap));
  return name === undefined ? undefined : { outcome: 'capped', cap: { name, max: caps.get(name) ?? 0 } };
}
