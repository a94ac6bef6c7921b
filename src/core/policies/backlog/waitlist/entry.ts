// Puts a published task or run on a waitlist, and stores it from there. store.ts explains the waitlists.

import type { Bus, IncomingMessage } from '../../../../base/bus/port.js';
import { waitlistTopology } from '../../../../base/bus/topology.js';
import { propertyOf } from '../../../../base/errors/record.js';
import { type PriorityClass, toClass } from '../../../../base/priority.js';
import type { CoreInstance } from '../../../instance.js';
import { toClaim } from '../../../queue/attempt/claim.js';
import type { TaskToClaim } from '../../../queue/attempt/claimed.js';
import { isInWrongQueue, storeCopy } from '../../../queue/attempt/store-copy.js';
import { storeTask } from '../../../queue/attempt/store-message.js';
import { decodeRun, decodeTask } from '../../../queue/deliver/read-message.js';
import type { FromWaitlist } from '../../../queue/submit/store.js';
import type { ReadyTask } from '../../../queue/task/store-types.js';
import type { RunSpec } from '../../../tasks/contract.js';
import { respondAccepted, submitPublishedRun } from '../../../tasks/submit/published-run.js';
import { capsOver } from '../caps.js';
import { fromWaitlist, queueOf, RUN_HEADER, toWaitlist } from './message.js';
import { type Original, runWaitlistOf, type Ticket, ticketOf, waitlistOf } from './store.js';

interface Listed {
  readonly ticket: Ticket;
  /** As it was published. */
  readonly message: IncomingMessage;
  /** Its refusalTime(). This becomes the time of its submission, so that the cutoff of a repair covers it. */
  readonly since: number;
}

export type Entry = Listed & ({ readonly task: TaskToClaim } | { readonly run: RunSpec });

const TICK_MS = 1 / 1024;
const lastRefusals = new WeakMap<CoreInstance, number>();

/** The store's time in ms. A fraction orders the refusals of one millisecond. */
export async function refusalTime(instance: CoreInstance): Promise<number> {
  const now = Math.floor(await instance.ports.schedules.now());
  const last = lastRefusals.get(instance) ?? 0;
  const time = Math.floor(last) === now ? Math.min(last + TICK_MS, now + 1 - TICK_MS) : now;
  lastRefusals.set(instance, time);
  return time;
}

export const taskEntry = (task: TaskToClaim, message: IncomingMessage, since: number): Entry => ({
  task,
  ticket: ticketOf(task),
  message,
  since,
});

export function runEntry(run: RunSpec, published: IncomingMessage, since: number, digest: string): Entry {
  const caps = new Set(run.tasks.flatMap(capsOver));
  const lists = [...caps].map((cap) => runWaitlistOf(cap, classOfRun(run)));
  const message = { ...published, headers: { ...published.headers, [RUN_HEADER]: digest } };
  return { run, ticket: { id: digest, digest, lists }, message, since };
}

const classOfRun = ({ tasks, priority }: RunSpec): PriorityClass => toClass(tasks[0]!.priority ?? priority);

/** Throws for a message that is not a valid task or run. */
export function readEntry(instance: CoreInstance, listed: IncomingMessage): Entry {
  const { MUSTER_PREFIX: prefix, MUSTER_MAX_PAYLOAD: maxPayload } = instance.config;
  const { message, since } = fromWaitlist(prefix, listed);
  const digest = message.headers[RUN_HEADER];
  if (digest !== undefined) return runEntry(decodeRun(message), message, since, String(digest));
  return taskEntry(toClaim(instance, message, decodeTask(message, { maxPayload })), message, since);
}

/** The waitlist for work that `error` has refused, or undefined if that was no cap. */
export function waitlistFor(
  work: { readonly task: TaskToClaim } | { readonly run: RunSpec },
  error: unknown,
): string | undefined {
  const cap = propertyOf(error, 'code') === 'BACKLOG_FULL' && propertyOf(propertyOf(error, 'details'), 'cap');
  if (typeof cap !== 'string') return undefined;
  return 'run' in work
    ? runWaitlistOf(cap, classOfRun(work.run))
    : waitlistOf(cap, toClass(work.task.message.priority));
}

const withExchange = new WeakSet<Bus>();

/** Appends an entry to a waitlist. `original` counts only if it has no ticket yet. */
export async function enlist(
  { ports, config }: CoreInstance,
  list: string,
  { ticket, message, since }: Entry,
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
  await ports.tasks.changeTicket(ticket, { kind: 'add', list, original });
}

export interface Admitted {
  readonly id: string;
  /** Set if the caller must dispatch the task. */
  readonly ready?: ReadyTask | undefined;
}

/** Stores the tasks of an entry, and removes its ticket. Omits a task whose unique key another task holds. */
export async function admit(
  instance: CoreInstance,
  entry: Entry,
  terms: Omit<FromWaitlist, 'since'> = {},
): Promise<Admitted[]> {
  const { tasks } = instance.ports;
  const { ticket, message } = entry;
  const since = Math.floor(entry.since);
  if ('run' in entry) {
    const submitted = await submitPublishedRun(instance, entry.run, message, terms);
    respondAccepted(instance, message, submitted);
    await tasks.changeTicket(ticket, { kind: 'remove' });
    return submitted.deduplicated ? [] : submitted.tasks.map((id) => ({ id }));
  }
  const { task } = entry;
  // Without a ticket, Redis has lost its data, and the original may be gone.
  const isQueued = (await tasks.changeTicket(ticket, { kind: 'read' })) === 'queued';
  const store = isQueued ? storeCopy : storeTask;
  const stored = await store(instance, { ...task, waitlisted: { since, ...terms } }, message);
  // An agent may have dropped the original meanwhile.
  const isStillQueued = (await tasks.changeTicket(ticket, { kind: 'remove' })) === 'queued';
  if (stored === undefined) return [];
  const needsMessage = !isQueued || !isStillQueued || isInWrongQueue(task.message, message);
  const ready = needsMessage && stored.ready !== undefined ? { ...stored.ready, hasMessage: false } : undefined;
  return [{ id: stored.task.id, ready }];
}
