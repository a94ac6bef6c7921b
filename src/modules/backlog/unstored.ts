// The published tasks that RabbitMQ has confirmed, and that are neither in Redis nor on a waitlist.
import { ingestQueue } from '../../base/bus/names.js';
import type { QueueState } from '../../base/bus/port.js';
import { ingestTopology } from '../../base/bus/topology.js';
import { BrokerRefused } from '../../base/errors/errors.js';
import { errorRecord } from '../../base/errors/record.js';
import { sleep } from '../../base/time/clock.js';
import type { CoreInstance } from '../../core/instance.js';

const POLL_MS = 250;
/** A repair waits this long for the queue to shrink, and MAX_WAIT_MS in total. */
const STALL_MS = 5000;
const MAX_WAIT_MS = 30_000;

/** Waits while a manager is storing published tasks. Resolves to the number that it has not reached. */
export async function waitForIngest(instance: CoreInstance, signal: AbortSignal | undefined): Promise<number> {
  const { clock } = instance.ports;
  const began = clock.monotonic();
  let shortest = { messages: Number.POSITIVE_INFINITY, at: began };
  for (;;) {
    const { messages, consumers } = await inspectIngest(instance);
    const now = clock.monotonic();
    // The length omits the messages that the manager is working on.
    if (messages === 0 && now > began + POLL_MS / 2) await sleep(clock, POLL_MS);
    if (messages < shortest.messages) shortest = { messages, at: now };
    const isOver = signal?.aborted || now > shortest.at + STALL_MS || now > began + MAX_WAIT_MS;
    if (messages === 0 || consumers === 0 || isOver) return messages;
    await sleep(clock, POLL_MS);
  }
}

async function inspectIngest({ ports: { bus }, config }: CoreInstance): Promise<QueueState> {
  const { name } = ingestTopology(config.MUSTER_PREFIX, config.MUSTER_RETENTION_MS).queues[0]!;
  const none = { messages: 0, consumers: 0 };
  if (bus.state !== 'ready') return none;
  try {
    return (await bus.inspect(name)) ?? (await bus.inspect(ingestQueue(config.MUSTER_PREFIX))) ?? none;
  } catch (error) {
    // Since RabbitMQ 4.2.6, the logins of earlier versions of Muster may not see this queue.
    if (errorRecord(error).code === BrokerRefused.code) return none;
    throw error;
  }
}

/** Those that a cap has refused, and that could not be waitlisted. */
export async function countOverflow({ ports }: CoreInstance, capability: string | undefined): Promise<number> {
  const overflows = [...(await ports.tasks.overflows())];
  return overflows.reduce((sum, [name, tasks]) => sum + ((capability ?? name) === name ? tasks : 0), 0);
}
