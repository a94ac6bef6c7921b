// Handles a message in `muster.rescue`: it has waited too long in an agent's inbox or on a waitlist, or has found no inbox.

import { addressOf, exchangeName } from '../../base/bus/names.js';
import type { Delivery } from '../../base/bus/port.js';
import { Malformed } from '../../base/errors/errors.js';
import { hasLeftWaitlist } from '../../core/policies/backlog/waitlist/message.js';
import { toClaim } from '../../core/queue/attempt/claim.js';
import { storeDelivery } from '../../core/queue/attempt/store-message.js';
import { copyOf } from '../../core/queue/deliver/copy.js';
import { decodeTask } from '../../core/queue/deliver/read-message.js';
import type { Instance } from '../instance.js';
import { rescueWaitlisted } from './waitlists.js';

/**
 * A stored task moves to its pick list. One that Redis has lost goes to the queue of its
 * capability, whose reader stores it again. Safe to repeat. The caller acknowledges the delivery afterwards.
 */
export async function rescueMessage(instance: Instance, delivery: Delivery): Promise<void> {
  const { ports, config } = instance;
  const { appId, headers, messageId } = delivery.message;
  if (hasLeftWaitlist(delivery.message)) return rescueWaitlisted(instance, delivery);
  if (appId !== 'muster' && addressOf(delivery.message) !== undefined) return rescuePublished(instance, delivery);
  const key = headers['x-muster-key'];
  if (typeof key !== 'string')
    throw Malformed('The message from an inbox', "it has no header 'x-muster-key' to route it by");
  const task = messageId === undefined ? undefined : await ports.tasks.find(messageId);
  if (task !== undefined) return ports.tasks.messageGone(task.id);
  await ports.bus.publish(copyOf(delivery, exchangeName(config.MUSTER_PREFIX, 'task'), key));
}

/** Stores the task of another program's message. From then on it is like a task that was submitted for its agent. */
async function rescuePublished(instance: Instance, delivery: Delivery): Promise<void> {
  const { ports, config, taskCommands } = instance;
  const { message } = delivery;
  const read = toClaim(instance, message, decodeTask(message, { maxPayload: config.MUSTER_MAX_PAYLOAD }));
  const stored = (await storeDelivery(instance, read, delivery))?.task;
  if (stored === undefined) return;
  if (stored.expiresAt !== undefined && stored.expiresAt <= ports.clock.now())
    await taskCommands.expire(stored.id, read.fingerprint);
  await ports.tasks.messageGone(stored.id);
}
