// The published tasks and runs that RabbitMQ has confirmed, and that are neither in Redis nor on a waitlist.
//
// Invariant: when waitForIngest() resolves, all that were confirmed before the call are stored, waitlisted or counted.
// Each is either in a queue of the managers, which drops nothing and whose length shows it, or held by a manager, which
// is asked.
import { batched } from '../../base/async/batch.js';
import { onAbort } from '../../base/async/on-abort.js';
import { inBackground } from '../../base/async/service.js';
import { ingestQueue, oldIngestQueues, STORED_HEADER, submitQueue, unroutedQueue } from '../../base/bus/names.js';
import type { QueueState } from '../../base/bus/port.js';
import { INGEST_PREFETCH } from '../../base/bus/topology.js';
import { BrokerRefused, BrokerUnavailable, StoreUnreachable } from '../../base/errors/errors.js';
import { propertyOf } from '../../base/errors/record.js';
import { type Cancel, type Clock, sleep } from '../../base/time/clock.js';
import type { CoreInstance } from '../instance.js';
import type { ControlCommand, FlushRequest } from '../messaging/requests/mailbox.js';
import { sendControl } from '../messaging/requests/send-control.js';
import type { CoreReader } from '../stores.js';

const POLL_MS = 100;
/** A caller waits this long for a queue to shrink or a manager to respond, and MAX_WAIT_MS for the queues in total. */
const STALL_MS = 5000;
const MAX_WAIT_MS = 30_000;
const NO_QUEUE: QueueState = { messages: 0, consumers: 0 };

interface Patience {
  readonly signal: AbortSignal | undefined;
  /** On the monotonic clock. */
  readonly giveUpAt: number;
  /** See FlushRequest. */
  readonly reach?: FlushRequest['reach'];
}

interface NotIngested {
  /** About how many tasks and runs the managers have not reached. */
  readonly unstored: number;
  /** The messages without a queue, if no manager reads them. They include those of stored tasks. */
  readonly unrouted: number;
}

/** Waits while the managers are storing published tasks and runs. */
export const waitForIngest = (instance: CoreInstance, signal: AbortSignal | undefined): Promise<NotIngested> =>
  passTwice(instance, { signal, giveUpAt: instance.ports.clock.monotonic() + MAX_WAIT_MS });

/** Whether the managers have caught up. It neither waits for their queues nor ends their head start. */
export const isIngested = async (instance: CoreInstance, signal: AbortSignal): Promise<boolean> =>
  (await passTwice(instance, { signal, giveUpAt: Number.NEGATIVE_INFINITY, reach: 'held' })).unstored === 0;

/** The retryable error for a call that depends on unread published tasks. `so`: the consequence for the caller. */
export const notIngested = (so: string): Error =>
  StoreUnreachable(
    `No manager has read the latest published tasks, so ${so}`,
    "check with 'muster status' that a manager runs, and repeat this",
  );

/** Like waitForIngest(), but rejects with notIngested() if some are left. */
export async function requireIngested(instance: CoreInstance, so: string): Promise<void> {
  if ((await waitForIngest(instance, undefined)).unstored > 0) throw notIngested(so);
}

/** Returns a function that is like waitForIngest(), and resolves to whether none is left. Concurrent calls share a wait. */
export function ingestCheck(instance: CoreInstance): () => Promise<boolean> {
  /** Since RabbitMQ 4.2.6, only the logins of operators and managers may inspect the queues. Others ask a manager. */
  let mayInspect = true;
  async function check(): Promise<boolean> {
    const { ending: signal } = instance;
    if (!mayInspect) return flush(instance, 1, { signal, reach: 'queues' });
    try {
      return (await waitForIngest(instance, signal)).unstored === 0;
    } catch (error) {
      if (propertyOf(error, 'code') !== BrokerRefused.code) throw error;
      mayInspect = false;
      return check();
    }
  }
  const checkAll = (calls: readonly undefined[]) => check().then((isDone) => calls.map(() => isDone));
  const shared = batched(Number.POSITIVE_INFINITY, checkAll, 1);
  return () => shared(undefined);
}

/** Makes the managers end their head start. */
export async function hurryManagers(instance: CoreInstance): Promise<void> {
  const command = { type: 'control', command: 'flush', id: instance.id, from: instance.id } as const;
  await instance.mailbox.open();
  await Promise.all((await instance.ports.agents.managers()).map((manager) => sendControl(instance, manager, command)));
}

/** Whether the managers that read this queue have handled all its messages. */
export async function isQueueHandled(instance: CoreInstance, queue: string): Promise<boolean> {
  const { messages, consumers } = await inspect(instance, queue);
  return messages === 0 && (consumers === 0 || flush(instance, consumers, { signal: instance.ending }));
}

async function passTwice(instance: CoreInstance, patience: Patience): Promise<NotIngested> {
  const left = await waitForManagers(instance, patience);
  // A task without a queue passes a manager twice, and a message may still have been on its way to one.
  return left.unstored > 0 ? left : waitForManagers(instance, patience);
}

async function waitForManagers(instance: CoreInstance, patience: Patience): Promise<NotIngested> {
  const { MUSTER_PREFIX: prefix, MUSTER_RETENTION_MS: retentionMs } = instance.config;
  const { bus, clock } = instance.ports;
  // In memory, avoid a needless wait: on a manual clock, it would last until the test advances the time.
  const mayHavePublished = (queue: string) => bus.hasMessageWithout?.(queue, STORED_HEADER) ?? true;
  const queues = [ingestQueue(prefix), submitQueue(prefix), unroutedQueue(prefix)] as const;
  if (!queues.some(mayHavePublished)) return { unstored: 0, unrouted: 0 };
  // During a head start, the ingest queue grows.
  if (patience.reach === undefined && (await inspect(instance, queues[0])).messages > 0)
    inBackground(instance.emitter, 'flush', hurryManagers(instance));
  const waitFor = (queue: string) => waitForQueue(clock, () => inspect(instance, queue), patience);
  const [tasks, runs, parked] = await Promise.all([waitFor(queues[0]), waitFor(queues[1]), waitFor(queues[2])]);
  const unrouted = parked.consumers === 0 ? parked.messages : 0;
  // The ingest queue has a copy of each run.
  let queued = Math.max(tasks.messages, runs.messages) + parked.messages - unrouted;
  // Managers read the ingest queue only after they have deleted these.
  if (tasks.consumers === 0)
    for (const old of oldIngestQueues(prefix, retentionMs)) queued += (await inspect(instance, old)).messages;
  const managers = Math.max(tasks.consumers, runs.consumers);
  if (managers === 0) return { unstored: queued, unrouted };
  const isFlushed = queued === 0 && (await flush(instance, managers, patience));
  return { unstored: isFlushed ? 0 : queued + INGEST_PREFETCH, unrouted };
}

/**
 * Resolves to whether this many managers have confirmed that they have handled the messages that they held. The lease
 * of a dead manager outlasts it, and that of a frozen one expires, so the number must come from RabbitMQ.
 */
async function flush(
  instance: CoreInstance,
  managers: number,
  { signal, reach }: Omit<Patience, 'giveUpAt'>,
): Promise<boolean> {
  const { ports, mailbox, emitter } = instance;
  const leased = await ports.agents.managers();
  if (leased.length < managers) return false;
  await mailbox.open();
  const id = ports.names.name(12);
  const timeoutMs = reach === 'queues' ? MAX_WAIT_MS : STALL_MS;
  const cleanups: Cancel[] = [];
  return new Promise<boolean>((resolve) => {
    let confirmed = 0;
    const onControl = (response: ControlCommand): void => {
      if (response.command === 'flushed' && response.id === id) confirmed += 1;
      if (confirmed === managers) resolve(true);
    };
    const giveUp = (): void => resolve(false);
    cleanups.push(mailbox.add({ onControl }), ports.clock.after(timeoutMs, giveUp), onAbort(signal, giveUp));
    const command = { type: 'control', command: 'flush', id, from: instance.id, reach } as const;
    for (const manager of leased) inBackground(emitter, 'flush', sendControl(instance, manager, command));
  }).finally(() => {
    for (const cleanup of cleanups) cleanup();
  });
}

async function waitForQueue(
  clock: Clock,
  read: () => Promise<QueueState>,
  { signal, giveUpAt }: Patience,
): Promise<QueueState> {
  let shortest = { messages: Number.POSITIVE_INFINITY, at: clock.monotonic() };
  for (;;) {
    const { messages, consumers } = await read();
    const now = clock.monotonic();
    if (messages < shortest.messages) shortest = { messages, at: now };
    const isOver = signal?.aborted || now > shortest.at + STALL_MS || now > giveUpAt;
    if (messages === 0 || consumers === 0 || isOver) return { messages, consumers };
    await sleep(clock, POLL_MS);
  }
}

/** Does not wait for a lost connection. The queue then counts as having a message. */
async function inspect({ ports: { bus } }: CoreInstance, queue: string): Promise<QueueState> {
  if (bus.state === 'connecting') return { messages: 1, consumers: 0 };
  return (await bus.inspect(queue)) ?? NO_QUEUE;
}

/**
 * Like ingestCheck(), for a process that has no mailbox, and so cannot ask for the messages that a manager holds. Such a
 * process reads the stores even without access to RabbitMQ.
 */
export async function isIngestQueueRead({ config, inspectQueues }: CoreReader, clock: Clock): Promise<boolean> {
  const queues = [ingestQueue(config.MUSTER_PREFIX), submitQueue(config.MUSTER_PREFIX)];
  const read = async (): Promise<QueueState> =>
    (await inspectQueues(queues)).find((state) => state !== undefined && state.messages > 0) ?? NO_QUEUE;
  const patience = { signal: undefined, giveUpAt: clock.monotonic() + MAX_WAIT_MS };
  try {
    return (await waitForQueue(clock, read, patience)).messages === 0;
  } catch (error) {
    if ([BrokerRefused.code, BrokerUnavailable.code].some((code) => code === propertyOf(error, 'code'))) return true;
    throw error;
  }
}
