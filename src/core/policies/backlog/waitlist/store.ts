// A cap keeps published tasks out of Redis, but they must still be counted, and a repair must reach them. They wait in
// the cap's waitlists: one RabbitMQ queue for each priority class. Redis has only a short ticket for each.
//
// RabbitMQ delivers a published task twice: the original to its task queue, and a copy to the managers. A manager moves
// a refused copy to the waitlist, and then records its ticket. An agent drops a refused original if it finds the ticket.
//
// A published run has only one message, and one ticket. Runs have waitlists of their own, because their tasks need not
// belong to the cap that has refused them.
//
// Invariant: while a waitlist has tickets, its cap accepts published tasks of that class or a lower one only from a
// waitlist. An original therefore cannot start ahead of its copy, even after a repair has made room.

import { hash } from 'node:crypto';
import { CLASSES } from '../../../../base/bus/names.js';
import { type PriorityClass, toClass } from '../../../../base/priority.js';
import { count } from '../../../../base/wording.js';
import type { RefusedMessage } from '../../../queue/policy.js';
import { capsOver } from '../caps.js';

export interface Ticket {
  /** The id of the task, which selects the partition. */
  readonly id: string;
  /** The same for an original and its copy. */
  readonly digest: string;
  /** The waitlists that may have it. */
  readonly lists: readonly string[];
}

/** Whether the original of a waitlisted task is still in RabbitMQ. */
export type Original = 'queued' | 'dropped';

export type TicketChange =
  | { readonly kind: 'read' | 'drop' | 'remove' }
  /** Moves an existing ticket, which keeps its `original`. */
  | { readonly kind: 'add'; readonly list: string; readonly original: Original };

export interface WaitlistStore {
  /** By waitlist: the number of its tasks or runs. */
  waitlists(): Promise<ReadonlyMap<string, number>>;
  /** Resolves to the state before the change. 'add' and 'drop' treat a stored task as one without a ticket. */
  changeTicket(ticket: Ticket, change: TicketChange): Promise<Original | undefined>;
  /** Deletes the tickets of a waitlist whose queue is empty. */
  clearWaitlist(list: string): Promise<void>;
}

export const waitlistOf = (cap: string, priority: PriorityClass): string => `${cap}.p${priority}`;
export const runWaitlistOf = (cap: string, priority: PriorityClass): string => `${cap}.r${priority}`;
export const hasRuns = (list: string): boolean => list.at(-2) === 'r';
export const capOf = (list: string): string => list.slice(0, list.lastIndexOf('.'));
export const classOf = (list: string): PriorityClass => CLASSES[Number(list.at(-1))]!;

export interface WaitlistTotals {
  tasks: number;
  runs: number;
}

/** Adds up the waitlists of each cap. */
export function totalsByCap(waitlists: ReadonlyMap<string, number>): Map<string, WaitlistTotals> {
  const byCap = new Map<string, WaitlistTotals>();
  for (const [list, size] of waitlists) {
    const totals = byCap.getOrInsert(capOf(list), { tasks: 0, runs: 0 });
    totals[hasRuns(list) ? 'runs' : 'tasks'] += size;
  }
  return byCap;
}

export function describeTotals({ tasks, runs }: WaitlistTotals): string {
  const parts = [tasks > 0 && count(tasks, 'published task'), runs > 0 && count(runs, 'published run')];
  return parts.filter(Boolean).join(' and ');
}

export function ticketOf({ id, message, fingerprint, reply }: RefusedMessage): Ticket {
  return {
    id,
    digest: hash('sha256', JSON.stringify([id, fingerprint, reply]), 'base64url').slice(0, 22),
    lists: capsOver(message).map((cap) => waitlistOf(cap, toClass(message.priority))),
  };
}
