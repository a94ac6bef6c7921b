// The published tasks and runs that RabbitMQ has confirmed, and that are neither in Redis nor on a waitlist.
//
// Invariant: when waitForIngest() resolves, all that were confirmed before the call are stored, waitlisted or counted.
// Each is either in a queue of the managers, whose length shows it, or held by a manager, which is asked.
import { onAbort } from '../../base/async/on-abort.js';
import { inBackground } from '../../base/async/service.js';
import { ingestQueue, STORED_HEADER, submitQueue, unroutedQueue } from '../../base/bus/names.js';
import type { Bus, QueueState } from '../../base/bus/port.js';
import { INGEST_PREFETCH, ingestTopology } from '../../base/bus/topology.js';
import { StoreUnreachable } from '../../base/errors/errors.js';
import { type Cancel, sleep } from '../../base/time/clock.js';
import type { CoreInstance } from '../../core/instance.js';
import type { ControlCommand } from '../../core/messaging/requests/mailbox.js';
import { sendControl } from '../../core/messaging/requests/send-control.js';

const POLL_MS = 250;
/** A repair waits this long for a queue to shrink or a manager to respond, and MAX_WAIT_MS for the queues in total. */
const STALL_MS = 5000;
const MAX_WAIT_MS = 30_000;

interface Patience {
  readonly signal: AbortSignal | undefined;
  /** On the monotonic clock. */
  readonly giveUpAt: number;
}

interface NotIngested {
  /** About how many tasks and runs the managers have not reached. */
  readonly unstored: number;
  /** The messages without a queue, if no manager reads them. They include those of stored tasks. */
  readonly unrouted: number;
}

/** Waits while the managers are storing published tasks and runs. */
export async function waitForIngest(instance: CoreInstance, signal: AbortSignal | undefined): Promise<NotIngested> {
  const patience = { signal, giveUpAt: instance.ports.clock.monotonic() + MAX_WAIT_MS };
  const left = await waitForManagers(instance, patience);
  // A task without a queue passes a manager twice, and a message may still have been on its way to one.
  return left.unstored > 0 ? left : waitForManagers(instance, patience);
}

/** Like waitForIngest(), but rejects with STORE_UNAVAILABLE if some are left. `so`: the consequence for the caller. */
export async function requireIngested(instance: CoreInstance, so: string): Promise<void> {
  if ((await waitForIngest(instance, undefined)).unstored > 0)
    throw StoreUnreachable(
      `No manager has read the latest published tasks, so ${so}`,
      "check with 'muster status' that a manager runs, and repeat this",
    );
}

async function waitForManagers(instance: CoreInstance, patience: Patience): Promise<NotIngested> {
  const { MUSTER_PREFIX: prefix, MUSTER_RETENTION_MS: retentionMs } = instance.config;
  const { name } = ingestTopology(prefix, retentionMs).queues[0]!;
  const ingest = [name, ingestQueue(prefix)];
  // In memory, avoid a needless wait: on a manual clock, it would last until the test advances the time.
  const mayHavePublished = (queue: string) => instance.ports.bus.hasMessageWithout?.(queue, STORED_HEADER) ?? true;
  const queues = [...ingest, submitQueue(prefix), unroutedQueue(prefix)];
  if (!queues.some(mayHavePublished)) return { unstored: 0, unrouted: 0 };
  // Ends the head start that a manager gives the agents in a burst, during which its queue grows.
  const unread = await inspectFirst(instance.ports.bus, ingest);
  if (unread?.messages && unread.consumers > 0) await flush(instance, unread.consumers, patience.signal);
  const [tasks, runs, parked] = await Promise.all([
    waitForQueue(instance, ingest, patience),
    waitForQueue(instance, [submitQueue(prefix)], patience),
    waitForQueue(instance, [unroutedQueue(prefix)], patience),
  ]);
  const unrouted = parked.consumers === 0 ? parked.messages : 0;
  const queued = tasks.messages + runs.messages + parked.messages - unrouted;
  const managers = Math.max(tasks.consumers, runs.consumers);
  if (managers === 0) return { unstored: queued, unrouted };
  const isFlushed = queued === 0 && (await flush(instance, managers, patience.signal));
  return { unstored: isFlushed ? 0 : queued + INGEST_PREFETCH, unrouted };
}

/**
 * Resolves to whether this many managers have confirmed that they have handled the messages that they held. The lease
 * of a dead manager outlasts it, and that of a frozen one expires, so the number must come from RabbitMQ.
 */
async function flush(instance: CoreInstance, managers: number, signal: AbortSignal | undefined): Promise<boolean> {
  const { ports, mailbox, emitter } = instance;
  const leased = await ports.agents.managers();
  if (leased.length < managers) return false;
  const id = ports.names.name(12);
  const cleanups: Cancel[] = [];
  return new Promise<boolean>((resolve) => {
    let confirmed = 0;
    const onControl = (response: ControlCommand): void => {
      if (response.command === 'flushed' && response.id === id) confirmed += 1;
      if (confirmed === managers) resolve(true);
    };
    const giveUp = (): void => resolve(false);
    cleanups.push(mailbox.add({ onControl }), ports.clock.after(STALL_MS, giveUp), onAbort(signal, giveUp));
    const command = { type: 'control', command: 'flush', id, from: instance.id } as const;
    for (const manager of leased) inBackground(emitter, 'flush', sendControl(instance, manager, command));
  }).finally(() => {
    for (const cleanup of cleanups) cleanup();
  });
}

/** Waits for the first of these queues that exists. */
async function waitForQueue(
  instance: CoreInstance,
  names: string[],
  { signal, giveUpAt }: Patience,
): Promise<QueueState> {
  const { clock, bus } = instance.ports;
  let shortest = { messages: Number.POSITIVE_INFINITY, at: clock.monotonic() };
  for (;;) {
    const { messages, consumers } = (await inspectFirst(bus, names)) ?? { messages: 0, consumers: 0 };
    const now = clock.monotonic();
    if (messages < shortest.messages) shortest = { messages, at: now };
    const isOver = signal?.aborted || now > shortest.at + STALL_MS || now > giveUpAt;
    if (messages === 0 || consumers === 0 || isOver) return { messages, consumers };
    await sleep(clock, POLL_MS);
  }
}

async function inspectFirst(bus: Bus, [name, ...others]: string[]): Promise<QueueState | undefined> {
  if (name === undefined || bus.state !== 'ready') return undefined;
  return (await bus.inspect(name)) ?? (await inspectFirst(bus, others));
}

/** Those that a cap has refused, and that could not be waitlisted. */
export async function countOverflow({ ports }: CoreInstance, capability: string | undefined): Promise<number> {
  const overflows = [...(await ports.tasks.overflows())];
  return overflows.reduce((sum, [name, tasks]) => sum + ((capability ?? name) === name ? tasks : 0), 0);
}
