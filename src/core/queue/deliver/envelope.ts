// A publisher can say things about a task outside its body, in the routing key and the AMQP properties of the message.
// This file adds them to the task.

import { hash } from 'node:crypto';
import { EXPIRES_HEADER, priorityOfKey } from '../../../base/bus/names.js';
import type { IncomingMessage } from '../../../base/bus/port.js';
import { INBOX_TTL_MS } from '../../../base/bus/topology.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { agentName } from '../../../base/names.js';
import { validate } from '../../../base/validation/validate.js';
import type { TaskMessage } from '../../tasks/contract.js';

/** The routing key supplies the priority of a task whose body states none. */
export function withPriorityOfKey(task: TaskMessage, routingKey: string): TaskMessage {
  const priority = task.priority ?? priorityOfKey(routingKey);
  return priority === task.priority ? task : ({ ...task, priority } as TaskMessage);
}

/** Assigns a task to the agent to which its message was sent. Throws INVALID_INPUT. */
export function withAddress(task: TaskMessage, address: string | undefined): TaskMessage {
  if (address === undefined || task.assigned_to === address) return task;
  validate(agentName, address, "The routing key, which on the exchange 'agent' is an agent id,");
  if (task.assigned_to !== undefined)
    throw InvalidInput(
      'The task message',
      `it was published to the agent '${address}', but is assigned to '${task.assigned_to}'; omit 'assigned_to'`,
    );
  return { ...task, assigned_to: address };
}

/** Messages with the same id and fingerprint are the same task. Others need a comparison of their fields. */
export function messageFingerprint(
  { body }: IncomingMessage,
  { assigned_to, event_source }: Pick<TaskMessage, 'assigned_to' | 'event_source'>,
): string {
  const envelope = Buffer.from(JSON.stringify([assigned_to, event_source]));
  return hash('sha256', Buffer.concat([envelope, body]), 'base64url').slice(0, 22);
}

/** When the AMQP property `expiration` of a message passes, in epoch ms. */
export function expiryOf({ headers }: IncomingMessage, now: number): number | undefined {
  const { [EXPIRES_HEADER]: expiresAt, 'x-first-death-expiration': expirationMs } = headers;
  if (typeof expiresAt === 'number') return expiresAt;
  if (typeof expirationMs !== 'number') return undefined;
  // The message has left an inbox, whose own time to live may be the shorter one.
  const leftMs = expirationMs - (headers['x-first-death-reason'] === 'expired' ? INBOX_TTL_MS : 0);
  return Math.min(now, Number(headers['x-first-death-time'] ?? now)) + leftMs;
}
