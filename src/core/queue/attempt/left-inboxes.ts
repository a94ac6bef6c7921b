// Empties the inboxes of departed agents, so that other agents get the tasks immediately instead of when the messages
// expire after five minutes. Tasks with `assigned_to` stay in the inbox, because only that agent may run them.

import { inBackground, listener, repeat, type Service } from '../../../base/async/service.js';
import type { Bus, Delivery, OutgoingMessage } from '../../../base/bus/port.js';
import { exchangeName, inboxQueue } from '../../../base/bus/topology.js';
import { fieldsOfBody } from '../../../base/json/body.js';
import { compact } from '../../../base/objects.js';
import type { CoreInstance } from '../../instance.js';
import type { RegistryChange } from '../../registry/store.js';
import { forwardedRequest } from '../replies/request.js';

const CHECK_MS = 5000;
/**
 * How long to keep checking an inbox after its agent left. A crashed agent's unacknowledged messages return to its
 * inbox only once RabbitMQ misses its heartbeats.
 */
const LEFT_MS = 60_000;

/** Empties the inbox of each departing agent immediately, and repeatedly for the next minute. */
export function leftInboxes({ ports, emitter, config }: CoreInstance): Service[] {
  const { agents, bus, clock } = ports;
  /** Departed agent -> when to stop checking its inbox, on the monotonic clock. */
  const left = new Map<string, number>();
  /** If this fails, or the departure notification is lost, the messages are rerouted when they expire. */
  const empty = (agent: string): void => {
    const until = left.get(agent);
    const emptied = emptyInbox({ bus, prefix: config.MUSTER_PREFIX }, agent).then((exists) => {
      // No messages return to a deleted inbox, and RabbitMQ logs an error for each query about it.
      if (!exists && left.get(agent) === until) left.delete(agent);
    });
    inBackground(emitter, 'inbox', emptied);
  };
  const follow = (change: RegistryChange): void => {
    if (change.kind === 'joined') left.delete(change.agent.agent_id);
    // If another process replaced the agent, it uses the same inbox.
    if (change.kind !== 'left' || change.reason === 'replaced') return;
    left.set(change.agent_id, clock.monotonic() + LEFT_MS);
    empty(change.agent_id);
  };
  const recheck = async (): Promise<void> => {
    for (const [agent, until] of left) {
      empty(agent);
      if (until <= clock.monotonic()) left.delete(agent);
    }
  };
  return [
    listener(() => agents.onChange(follow)),
    repeat('inbox', recheck, { clock, emitter, everyMs: CHECK_MS, startsWithWait: true }),
  ];
}

/**
 * Moves the messages of an inbox to `muster.rescue`, where a manager checks in the store whether other agents may run
 * them. Resolves to whether the inbox exists.
 */
export async function emptyInbox({ bus, prefix }: { bus: Bus; prefix: string }, agentId: string): Promise<boolean> {
  const queue = inboxQueue(prefix, agentId);
  if ((await bus.inspect(queue)) === undefined) return false;
  const staying: Delivery[] = [];
  try {
    for (;;) {
      const delivery = await bus.get(queue);
      if (delivery === undefined) return true;
      if (isAddressed(delivery)) {
        staying.push(delivery);
        continue;
      }
      await replace(bus, delivery, exchangeName(prefix, 'rescue'), agentId);
    }
  } catch (error) {
    // The inbox may have been deleted since the inspection.
    if ((await bus.inspect(queue)) === undefined) return false;
    throw error;
  } finally {
    // Republish instead of requeuing: every manager does this every few seconds, and RabbitMQ drops a message after 20
    // requeues.
    await Promise.all(staying.map((delivery) => replace(bus, delivery, exchangeName(prefix, 'agent'), agentId)));
  }
}

/**
 * Publishes a copy of the message to the exchange, and removes the original. If publishing fails, the original is
 * requeued.
 */
async function replace(bus: Bus, delivery: Delivery, exchange: string, routingKey: string): Promise<void> {
  try {
    await bus.publish(copyOf(delivery, exchange, routingKey));
  } catch (error) {
    delivery.requeue();
    throw error;
  }
  delivery.ack();
}

/**
 * Whether the body says that only this agent may run the task. The consumer of muster.rescue stores a published task
 * that only its routing key assigns, and dead-letters a malformed message.
 */
function isAddressed({ message }: Delivery): boolean {
  return fieldsOfBody(message).assigned_to != null;
}

/** A copy of the message for another exchange and routing key. */
export function copyOf({ message }: Pick<Delivery, 'message'>, exchange: string, routingKey: string): OutgoingMessage {
  const { body, headers, messageId, correlationId, replyTo, type, appId, contentType, contentEncoding, timestamp } =
    message;
  const properties = { messageId, correlationId, replyTo, type, appId, contentType, contentEncoding, timestamp };
  const given = compact(properties);
  const request = forwardedRequest(message);
  return { exchange, routingKey, body, headers: request ? { ...headers, ...request } : headers, ...given };
}
