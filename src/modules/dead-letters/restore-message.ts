// Returns the messages of imported dead letters to their queues, with the permissions of an operator.
//
// Invariant: at most one message is published to a missing queue. A manager then creates that queue from its copy of the
// message, but would lose the messages that follow before the queue is bound (indexer.ts).
import { isBrokerDenial } from '../../base/bus/amqp-errors.js';
import type { OutgoingMessage } from '../../base/bus/port.js';
import { deadLetterQueue, deadLetterTopology, malformedQueue } from '../../base/bus/topology.js';
import { TopologyMissing } from '../../base/errors/errors.js';
import { propertyOf } from '../../base/errors/record.js';
import { sleep } from '../../base/time/clock.js';
import { capabilityOf } from '../../core/queue/dead-letters/letter.js';
import { needQueues } from '../../core/queue/deliver/agent-queues.js';
import type { LetterDeps } from './find.js';

const POLL_MS = 100;
const MANAGER_WAIT_MS = 15_000;

export type RestoreMessage = (message: OutgoingMessage) => Promise<void>;

export function createRestorer(deps: LetterDeps): RestoreMessage {
  /** By capability: whether the first message has reached its queue. */
  const firsts = new Map<string, Promise<boolean>>();
  const publish = createPublisher(deps);
  const restore: RestoreMessage = async (message) => {
    const capability = capabilityOf(message.routingKey);
    if (capability === undefined) return publish(message);
    const first = firsts.get(capability);
    if (first !== undefined) return (await first) ? publish(message) : restore(message);
    const publishing = publishFirst(deps, capability, () => publish(message));
    // If this message fails, the next one takes its place.
    const onFailure = (): boolean => {
      firsts.delete(capability);
      return false;
    };
    firsts.set(
      capability,
      publishing.then(() => true, onFailure),
    );
    return publishing;
  };
  return restore;
}

/**
 * The dead-letter exchange copies each message for the indexer. While no manager runs, those copies count as dead letters
 * that are yet to be indexed, and fail an export. A login that may use the default exchange then avoids them.
 */
function createPublisher({ agents, bus, prefix }: LetterDeps): RestoreMessage {
  const publishDirectly: RestoreMessage = (message) => {
    const capability = capabilityOf(message.routingKey);
    const queue = capability === undefined ? malformedQueue(prefix) : deadLetterQueue(prefix, capability);
    return bus.publish({ ...message, exchange: '', routingKey: queue });
  };
  let isDirect: Promise<boolean> | undefined;
  const tryDirectly = async (message: OutgoingMessage): Promise<boolean> => {
    try {
      if ((await agents.managers()).length > 0) return false;
      await publishDirectly(message);
      return true;
    } catch (error) {
      if (isBrokerDenial(error)) return false;
      isDirect = undefined;
      throw error;
    }
  };
  return async (message) => {
    if (isDirect !== undefined) return (await isDirect) ? publishDirectly(message) : bus.publish(message);
    isDirect = tryDirectly(message);
    if (!(await isDirect)) await bus.publish(message);
  };
}

async function publishFirst(deps: LetterDeps, capability: string, publish: () => Promise<void>): Promise<void> {
  const { bus, clock, prefix } = deps;
  await needQueues(deps, [capability]);
  const queue = deadLetterQueue(prefix, capability);
  const exists = (await bus.inspect(queue)) !== undefined || (await declareIfAllowed(deps, capability));
  await publish();
  const until = clock.monotonic() + MANAGER_WAIT_MS;
  while (!exists && !(await bus.inspect(queue))?.messages) {
    if (clock.monotonic() > until) throw TopologyMissing(`queue '${queue}'`);
    await sleep(clock, POLL_MS);
  }
}

async function declareIfAllowed({ bus, prefix }: LetterDeps, capability: string): Promise<boolean> {
  try {
    await bus.declare(deadLetterTopology(prefix, capability), 'once');
  } catch (error) {
    if (!isBrokerDenial(error) && propertyOf(error, 'code') !== TopologyMissing.code) throw error;
  }
  return (await bus.inspect(deadLetterQueue(prefix, capability))) !== undefined;
}
