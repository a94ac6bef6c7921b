// The published tasks and runs that RabbitMQ has confirmed, and that are neither in Redis nor on a waitlist.
import { ingestQueue, submitQueue } from '../../base/bus/names.js';
import type { Bus, QueueState } from '../../base/bus/port.js';
import { INGEST_PREFETCH, ingestTopology } from '../../base/bus/topology.js';
import { BrokerRefused } from '../../base/errors/errors.js';
import { errorRecord } from '../../base/errors/record.js';
import { sleep } from '../../base/time/clock.js';
import type { CoreInstance } from '../../core/instance.js';

const POLL_MS = 250;
/** A repair waits this long for the queue to shrink, and MAX_WAIT_MS in total. */
const STALL_MS = 5000;
const MAX_WAIT_MS = 30_000;

/** Waits while a manager is storing published tasks and runs. Resolves to about how many it has not reached. */
export async function waitForIngest(instance: CoreInstance, signal: AbortSignal | undefined): Promise<number> {
  const { ports, config } = instance;
  const { MUSTER_PREFIX: prefix } = config;
  const { name } = ingestTopology(prefix, config.MUSTER_RETENTION_MS).queues[0]!;
  const [tasks, runs, managers] = await Promise.all([
    waitForQueue(instance, [name, ingestQueue(prefix)], signal),
    waitForQueue(instance, [submitQueue(prefix)], signal),
    ports.agents.managers(),
  ]);
  // RabbitMQ does not say how many messages a lagging or frozen manager holds.
  const mayHold = tasks.consumers > 0 && (tasks.messages > 0 || managers.length === 0);
  return tasks.messages + runs.messages + (mayHold ? INGEST_PREFETCH : 0);
}

/** Waits for the first of these queues that exists. */
async function waitForQueue(
  instance: CoreInstance,
  names: string[],
  signal: AbortSignal | undefined,
): Promise<QueueState> {
  const { clock, bus } = instance.ports;
  const began = clock.monotonic();
  let shortest = { messages: Number.POSITIVE_INFINITY, at: began };
  for (;;) {
    const { messages, consumers } = (await inspectFirst(bus, names)) ?? { messages: 0, consumers: 0 };
    const now = clock.monotonic();
    // The length omits the messages that the manager is working on.
    if (messages === 0 && now > began + POLL_MS / 2) await sleep(clock, POLL_MS);
    if (messages < shortest.messages) shortest = { messages, at: now };
    const isOver = signal?.aborted || now > shortest.at + STALL_MS || now > began + MAX_WAIT_MS;
    if (messages === 0 || consumers === 0 || isOver) return { messages, consumers };
    await sleep(clock, POLL_MS);
  }
}

async function inspectFirst(bus: Bus, [name, ...others]: string[]): Promise<QueueState | undefined> {
  if (name === undefined || bus.state !== 'ready') return undefined;
  try {
    return (await bus.inspect(name)) ?? (await inspectFirst(bus, others));
  } catch (error) {
    // Since RabbitMQ 4.2.6, the logins of earlier versions of Muster may not see this queue.
    if (errorRecord(error).code === BrokerRefused.code) return undefined;
    throw error;
  }
}

/** Those that a cap has refused, and that could not be waitlisted. */
export async function countOverflow({ ports }: CoreInstance, capability: string | undefined): Promise<number> {
  const overflows = [...(await ports.tasks.overflows())];
  return overflows.reduce((sum, [name, tasks]) => sum + ((capability ?? name) === name ? tasks : 0), 0);
}
