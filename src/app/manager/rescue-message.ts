// Handles a message in `muster.rescue`: it has waited too long in an agent's inbox or on a waitlist, or its agent has left.

import { addressOf, exchangeName } from '../../base/bus/names.js';
import type { Delivery } from '../../base/bus/port.js';
import { Malformed } from '../../base/errors/errors.js';
import { toClass } from '../../base/priority.js';
import { hasLeftWaitlist } from '../../core/policies/backlog/waitlist/message.js';
import { toClaim } from '../../core/queue/attempt/claim.js';
import { copyOf } from '../../core/queue/attempt/left-inboxes.js';
import { storeDelivery } from '../../core/queue/attempt/store-message.js';
import { decodeTask } from '../../core/queue/deliver/read-message.js';
import type { Task } from '../../core/tasks/contract.js';
import type { Instance } from '../instance.js';
import { rescueWaitlisted } from './waitlists.js';

/**
 * A task that is assigned to the agent, or needs tags or a release, is dispatched again. Any other goes to the queue of
 * its capability. Safe to repeat. The caller acknowledges the delivery afterwards.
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
  if (task !== undefined && (task.assigned_to ?? task.requires ?? task.pinned) !== undefined)
    return dispatchAgain(instance, task);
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
  const task = await ports.tasks.find(stored.id);
  if (task !== undefined) await dispatchAgain(instance, task);
}

async function dispatchAgain({ ports }: Instance, { id, priority }: Task): Promise<void> {
  await ports.tasks.dispatched([{ id, priority: toClass(priority), isGone: true }], 0);
}
