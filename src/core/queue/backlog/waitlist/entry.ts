// Puts a published task on a waitlist, and stores it from there. store.ts explains the waitlists.

import type { Bus, IncomingMessage } from '../../../../base/bus/port.js';
import { waitlistTopology } from '../../../../base/bus/topology.js';
import { propertyOf } from '../../../../base/errors/record.js';
import { toClass } from '../../../../base/priority.js';
import type { CoreInstance } from '../../../instance.js';
import { type TaskToClaim, toClaim } from '../../tasks/attempts/claim.js';
import { isInWrongQueue, storeCopy } from '../../tasks/attempts/store-copy.js';
import { storeTask } from '../../tasks/attempts/store-message.js';
import { decodeTask } from '../../tasks/dispatch/read-message.js';
import type { FromWaitlist, ReadyTask } from '../../tasks/store-types.js';
import { fromWaitlist, queueOf, toWaitlist } from './message.js';
import { type Original, ticketOf, waitlistOf } from './store.js';

export interface Entry {
  readonly task: TaskToClaim;
  /** As it was published. */
  readonly message: IncomingMessage;
  /** When a cap first refused it. This becomes the time of its submission, so that the cutoff of a repair covers it. */
  readonly since: number;
}

/** Throws for a message that is not a valid task. */
export function readEntry(instance: CoreInstance, listed: IncomingMessage): Entry {
  const { MUSTER_PREFIX: prefix, MUSTER_MAX_PAYLOAD: maxPayload } = instance.config;
  const { message, since } = fromWaitlist(prefix, listed);
  return { task: toClaim(instance, message, decodeTask(message, { maxPayload })), message, since };
}

/** The waitlist for a task that `error` has refused, or undefined if that was no cap. */
export function waitlistFor({ message }: TaskToClaim, error: unknown): string | undefined {
  const cap = propertyOf(error, 'code') === 'BACKLOG_FULL' && propertyOf(propertyOf(error, 'details'), 'cap');
  return typeof cap === 'string' ? waitlistOf(cap, toClass(message.priority)) : undefined;
}

const withExchange = new WeakSet<Bus>();

/** Appends a task to a waitlist. `original` counts only if the task has no ticket yet. */
export async function enlist(
  { ports, config }: CoreInstance,
  list: string,
  { task, message, since }: Entry,
  original: Original,
): Promise<void> {
  const { MUSTER_PREFIX: prefix } = config;
  const listed = toWaitlist(prefix, list, message, since);
  const topology = waitlistTopology(prefix, queueOf(prefix, list));
  if (!withExchange.has(ports.bus)) await ports.bus.declare({ ...topology, queues: [], bindings: [] });
  withExchange.add(ports.bus);
  // The queue is declared on first use, and again if an operator has deleted it.
  await ports.bus.publish(listed).catch(async (error) => {
    if (propertyOf(error, 'code') !== 'UNROUTABLE') throw error;
    await ports.bus.declare(topology, 'once');
    await ports.bus.publish(listed);
  });
  await ports.tasks.changeTicket(ticketOf(task), { kind: 'add', list, original });
}

/**
 * Stores the task of an entry, and removes its ticket. Resolves to the task as stored, with `ready` if the caller must
 * dispatch it, or to undefined if another task holds its unique key.
 */
export async function admit(
  instance: CoreInstance,
  { task, message, since }: Entry,
  terms: Omit<FromWaitlist, 'since'> = {},
): Promise<{ readonly id: string; readonly ready: ReadyTask | undefined } | undefined> {
  const { tasks } = instance.ports;
  const ticket = ticketOf(task);
  // Without a ticket, Redis has lost its data, and the original may be gone.
  const isQueued = (await tasks.changeTicket(ticket, { kind: 'read' })) === 'queued';
  const store = isQueued ? storeCopy : storeTask;
  const stored = await store(instance, { ...task, waitlisted: { since, ...terms } }, message);
  // An agent may have dropped the original meanwhile.
  const isStillQueued = (await tasks.changeTicket(ticket, { kind: 'remove' })) === 'queued';
  if (stored === undefined) return undefined;
  const needsMessage = !isQueued || !isStillQueued || isInWrongQueue(task.message, message);
  const ready = needsMessage && stored.ready !== undefined ? { ...stored.ready, hasMessage: false } : undefined;
  return { id: stored.task.id, ready };
}
