// Stores the task of a message that Redis does not know: another program has published it, or its record is gone.

import { reportAndWait } from '../../../../base/async/retry-call.js';
import { agentKey, inboxQueue, ladderEntrance, plainKey } from '../../../../base/bus/names.js';
import type { Delivery, IncomingMessage } from '../../../../base/bus/port.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { isStoreOutage } from '../../../../base/errors/store-outage.js';
import { toClass } from '../../../../base/priority.js';
import { isStoreFull } from '../../../../base/redis/memory.js';
import { publishedTaskSpan } from '../../../spans.js';
import type { TaskMessage } from '../contract.js';
import { orderedBy } from '../dispatch/arrival-order.js';
import { parseBody } from '../dispatch/read-message.js';
import { IdempotencyConflict } from '../errors.js';
import { prepareForeign } from '../prepare.js';
import { copyOf } from '../recovery/left-inboxes.js';
import type { ReadyTask } from '../store-types.js';
import { withoutDebounce } from '../unique.js';
import type { ClaimDeps, TaskToClaim } from './claim.js';
import { deadLetterMalformed } from './dead-letter.js';

/** How long a published task waits before it tries a full Redis again: one level of the delay ladder. */
const DEFERRED_MS = 3200;

/**
 * Stores a task that may not be in Redis: another program published it, or its record was lost or deleted. Resolves to
 * the task as it is stored, or to undefined if another task holds its unique key. Rejects with IDEMPOTENCY_CONFLICT if
 * another task has its id. `hasMessage`: the message is still queued, and the task can start from it.
 */
export async function storeTask(
  { config, taskCommands }: ClaimDeps,
  task: TaskToClaim,
  message: IncomingMessage,
  hasMessage = false,
): Promise<{ readonly task: TaskToClaim; readonly ready: ReadyTask | undefined } | undefined> {
  const { otherId, stated, hops } = task;
  const { capability, priority } = task.message;
  const traced = { id: task.id, capability, priority: toClass(priority), attempt: 0 };
  const span = task.isUntraced ? publishedTaskSpan(traced, message.exchange) : undefined;
  const traceparent = span?.traceparent ?? task.traceparent;
  const isOwn = message.appId === 'muster';
  // Runs the checks that decodeTask() skips for messages with this app id.
  if (isOwn) parseBody(message);
  for (const id of otherId === undefined ? [task.id] : [task.id, otherId]) {
    const root = id === task.id ? task.root : id;
    const record = prepareForeign(id, task.message, traceparent, { maxPayload: config.MUSTER_MAX_PAYLOAD });
    const adopted = await taskCommands.submissions.adopt(
      isOwn ? withoutDebounce(record) : { ...record, hasMessage },
      { traceparent, root, hops, isAccepted: isOwn },
      stated,
    );
    if (adopted.outcome === 'deduplicated') return undefined;
    if (adopted.outcome !== 'stored') continue;
    // Only the reader that has stored the task exports its span.
    if (adopted.earlier === undefined) span?.end();
    const stored = adopted.earlier?.traceparent ?? traceparent;
    return { task: { ...task, id, root, traceparent: stored, isUntraced: false }, ready: adopted.ready };
  }
  throw IdempotencyConflict(task.id);
}

/**
 * Stores the task of a delivery. If there is nothing to claim, settles the delivery and resolves to undefined. Rejects
 * only with retryable errors.
 */
export async function storeDelivery(
  deps: ClaimDeps,
  task: TaskToClaim,
  delivery: Delivery,
): Promise<TaskToClaim | undefined> {
  try {
    const stored = await storeTask(deps, task, delivery.message);
    if (stored !== undefined && !(await isReplaced(deps, task.message, delivery.message))) return stored.task;
    if (stored?.ready !== undefined) deps.dispatcher.dispatch([stored.ready]);
    else if (stored !== undefined) await announceDropped(deps, stored.task.id);
    delivery.ack();
  } catch (error) {
    // A deferred task would lose its position, so one whose position matters is held and retried instead.
    if (isStoreFull(error) && orderedBy(task.message).length === 0) await defer(deps, delivery);
    else if (isWorthRetrying(error)) throw error;
    else await deadLetter(deps, delivery, error);
  }
  return undefined;
}

/** Lets a published task wait in RabbitMQ while Redis is full. Held here, it would block the accepted tasks behind it. */
async function defer({ config, ports, dispatcher }: ClaimDeps, delivery: Delivery): Promise<void> {
  const { MUSTER_PREFIX: prefix } = config;
  const { queue, routingKey } = delivery.message;
  const inboxes = inboxQueue(prefix, '');
  const key = queue.startsWith(inboxes) ? agentKey(queue.slice(inboxes.length)) : plainKey(routingKey);
  const later = ladderEntrance(prefix, DEFERRED_MS, key);
  await dispatcher.openLadder();
  await ports.bus.publish(copyOf(delivery, later.exchange, later.routingKey));
  delivery.ack();
}

async function announceDropped({ ports, emitter }: ClaimDeps, id: string): Promise<void> {
  const task = await ports.tasks.find(id);
  if (task !== undefined) emitter.emit('task.duplicate', { task: id, capability: task.capability, state: task.status });
}

/** Retrying until a full order key has room would delay the tasks of other keys. */
export function isWorthRetrying(error: unknown): boolean {
  const { retryable, code } = error as { retryable?: boolean; code?: string };
  return (retryable === true || isStoreOutage(error)) && code !== 'ORDER_KEY_FULL';
}

/**
 * Whether the task must start from a message of Muster instead of the published one, which may have outdated parameters
 * or may have reached the wrong agent.
 */
async function isReplaced({ config, ports }: ClaimDeps, task: TaskMessage, message: IncomingMessage): Promise<boolean> {
  if (message.appId === 'muster') return false;
  if (task.unique?.debounce_ms !== undefined) return true;
  if (message.queue.startsWith(inboxQueue(config.MUSTER_PREFIX, ''))) return false;
  if (task.assigned_to !== undefined || task.requires?.length) return true;
  // Only a manager keeps looking for a free agent.
  return task.route === 'least-connections' && (await ports.agents.managers()).length > 0;
}

/** Moves a malformed message to its dead-letter queue. Never rejects. */
export async function deadLetter(
  { id, ports, config, emitter }: ClaimDeps,
  delivery: Delivery,
  error: unknown,
): Promise<void> {
  emitter.emit('message.malformed', { queue: delivery.message.queue, problem: errorMessage(error) });
  const { MUSTER_PREFIX: prefix, MUSTER_MAX_PAYLOAD: maxPayload } = config;
  try {
    await deadLetterMalformed({ ...ports, prefix, maxPayload, by: id }, delivery, 'task', error);
  } catch (failed) {
    // The message is redelivered until it reaches the queue's delivery limit.
    await reportAndWait(ports.clock, emitter, 'put aside', failed);
    delivery.requeue('failed');
  }
}
