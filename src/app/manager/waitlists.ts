// Stores waitlisted tasks and runs as their caps get room. core/policies/backlog/waitlist/store.ts explains the waitlists.

import { exponentialMs } from '../../base/async/backoff.js';
import { repeat, type Service } from '../../base/async/service.js';
import { waitForAll } from '../../base/async/wait-for-all.js';
import { messageMemory } from '../../base/bus/message-memory.js';
import type { Delivery } from '../../base/bus/port.js';
import { admit, type Entry, enlist, readEntry, waitlistFor } from '../../core/policies/backlog/waitlist/entry.js';
import { fromWaitlist, queueOf } from '../../core/policies/backlog/waitlist/message.js';
import { capOf, classOf } from '../../core/policies/backlog/waitlist/store.js';
import { deadLetter, isWorthRetrying } from '../../core/queue/attempt/store-message.js';
import { copyOf } from '../../core/queue/deliver/copy.js';
import type { Instance } from '../instance.js';

/** The interval doubles from the first to the second while no task finds room, so a small cap keeps its agents busy. */
const MIN_WAIT_MS = 10;
const MAX_WAIT_MS = 1000;
/** The interval without any cap. */
const IDLE_MS = 10_000;
const MAX_BATCH = 128;

export function waitlistKeeper(instance: Instance): Service {
  const { ports, emitter } = instance;
  let waitMs = MAX_WAIT_MS;
  /** By cap. Its tasks and its runs of one class take turns. */
  const lastServed = new Map<string, string>();
  const wasLast = (list: string): number => Number(lastServed.get(capOf(list)) === list);
  const turn = async (signal: AbortSignal): Promise<number> => {
    const [waitlists, caps] = await Promise.all([ports.tasks.waitlists(), ports.tasks.caps()]);
    const lists = [...waitlists.keys()].sort((a, b) => classOf(a) - classOf(b) || wasLast(a) - wasLast(b));
    if (lists.length === 0) lastServed.clear();
    let taken = 0;
    /** The caps whose room belongs to a more urgent waitlist. */
    const reserved = new Set<string>();
    for (const list of lists) {
      if (signal.aborted || reserved.has(capOf(list))) continue;
      const drained = await drain(instance, list);
      taken += drained.taken;
      if (drained.taken > 0) lastServed.set(capOf(list), list);
      if (!drained.isEmpty) reserved.add(capOf(list));
    }
    waitMs = taken > 0 ? MIN_WAIT_MS : exponentialMs(waitMs, MAX_WAIT_MS, 1);
    return caps.length + lists.length === 0 ? IDLE_MS : waitMs;
  };
  return repeat('waitlist', turn, { clock: ports.clock, emitter, everyMs: IDLE_MS, reportsOnce: true });
}

/** Takes growing batches until the cap is full. `taken`: the number of tasks that have left the waitlist. */
async function drain(instance: Instance, list: string): Promise<{ taken: number; isEmpty: boolean }> {
  const { bus, tasks } = instance.ports;
  const queue = queueOf(instance.config.MUSTER_PREFIX, list);
  const { messages = 0, consumers = 0 } = (await bus.inspect(queue)) ?? {};
  // A repair or another manager holds some of its messages. A repair must reach the others before they can start.
  if (consumers > 0) return { taken: 0, isEmpty: false };
  if (messages === 0) await tasks.clearWaitlist(list);
  let taken = 0;
  for (let size = 1; size <= MAX_BATCH && taken < messages; size *= 2) {
    const batch: Delivery[] = [];
    try {
      while (batch.length < size) {
        const delivery = await bus.get(queue);
        if (delivery === undefined) break;
        batch.push(delivery);
      }
      const takeOne = (delivery: Delivery) =>
        messageMemory(bus).run('waitlist', delivery.message, () => take(instance, delivery, list));
      const left = (await waitForAll(batch.map(takeOne))).filter(Boolean).length;
      taken += left;
      if (left < size) break;
    } finally {
      // Has no effect on a delivery that was acknowledged.
      for (const delivery of batch) delivery.requeue();
    }
  }
  return { taken, isEmpty: taken >= messages };
}

/** Handles a message that has waited so long that RabbitMQ has moved it to `muster.rescue`. */
export async function rescueWaitlisted(instance: Instance, delivery: Delivery): Promise<void> {
  await take(instance, delivery, undefined);
}

/** Stores a waitlisted task, or moves it to the cap that refuses it. Resolves to false if it must stay in `list`. */
async function take(instance: Instance, delivery: Delivery, list: string | undefined): Promise<boolean> {
  let entry: Entry | undefined;
  try {
    entry = readEntry(instance, delivery.message);
    for (const { ready } of await admit(instance, entry))
      if (ready !== undefined) instance.dispatcher.dispatch([ready]);
  } catch (error) {
    const refusedBy = entry && waitlistFor(entry, error);
    if (refusedBy === undefined && isWorthRetrying(error)) throw error;
    if (refusedBy === undefined) return refuse(instance, delivery, entry, error);
    if (refusedBy === list) return false;
    await enlist(instance, refusedBy, entry!, 'dropped');
  }
  delivery.ack();
  return true;
}

/** Makes a dead letter of a task that can never be stored, unless the agent that takes its original will. */
async function refuse(instance: Instance, delivery: Delivery, entry: Entry | undefined, error: unknown): Promise<true> {
  // The gateway refuses a run again, and then responds to its publisher.
  if (entry !== undefined && 'run' in entry)
    await instance.ports.bus.publish(copyOf(entry, entry.message.exchange, entry.message.routingKey));
  const original = entry && (await instance.ports.tasks.changeTicket(entry.ticket, { kind: 'remove' }));
  const published: Delivery = {
    message: fromWaitlist(instance.config.MUSTER_PREFIX, delivery.message).message,
    ack: () => delivery.ack(),
    requeue: (why) => delivery.requeue(why),
    reject: () => delivery.reject(),
    lighten: () => delivery.lighten(),
    lost: delivery.lost,
  };
  if (original === 'queued' || (entry !== undefined && 'run' in entry)) delivery.ack();
  else await deadLetter(instance, published, error);
  return true;
}
