// A message can describe a task that Redis does not know: another program has published it, or its record is gone. Only
// a stored task can be claimed, so the reader of the message stores it. If there is no room, or a manager must
// store the task (deliver/arrival-order.ts), the message waits in RabbitMQ. If the task has ended, the message is dropped
// (timers/tombstones.lua). If the task is invalid, the message becomes a dead letter.

import { reportAndWait } from '../../../base/async/retry-call.js';
import {
  addressOf,
  agentKey,
  DEFERRALS_HEADER,
  inboxQueue,
  ladderEntrance,
  plainKey,
  priorityOfKey,
  REFUSED_HEADER,
} from '../../../base/bus/names.js';
import type { Delivery, IncomingMessage } from '../../../base/bus/port.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { isStoreOutage } from '../../../base/errors/store-outage.js';
import { toClass } from '../../../base/priority.js';
import { isStoreFull } from '../../../base/redis/memory.js';
import { validate } from '../../../base/validation/validate.js';
import { publishedTaskSpan } from '../../spans.js';
import { type PublishedTask, publishedTask, type TaskMessage } from '../../tasks/contract.js';
import { deadLetterMalformed } from '../dead-letters/message.js';
import { NEVER, OutOfTurn, orderedBy } from '../deliver/arrival-order.js';
import { copyOf } from '../deliver/copy.js';
import { parseBody, publishedAs } from '../deliver/read-message.js';
import { oweOutcome } from '../replies/owe.js';
import { asksForReply } from '../replies/request.js';
import type { Published } from '../submit/published.js';
import type { Turn } from '../submit/store.js';
import { IdempotencyConflict } from '../task/errors.js';
import type { ReadyTask } from '../task/store-types.js';
import type { ClaimDeps } from './claim-deps.js';
import type { TaskToClaim } from './claimed.js';

/** How long a published task waits for a full Redis, or for a manager: one level of the delay ladder. */
export const DEFERRED_MS = 3200;
/** A task that is still not stored may have no copy. The managers get one at this deferral, and at each doubling. */
const FIRST_COPY_AT = 4;

export interface StoreOptions {
  /** The message is still queued, and the task can start from it. */
  readonly hasMessage?: boolean;
  /** See SubmitContext. */
  readonly claimer?: string | undefined;
  /** The message is the managers' copy of a publication, and not of an earlier message. */
  readonly isPublication?: boolean;
  readonly turn?: Turn | undefined;
}

export interface StoredTask {
  readonly task: TaskToClaim;
  /** No other reader had stored it. */
  readonly isNew: boolean;
  /** Set if the new task need not wait. With `assigned`, it has started on the claimer. */
  readonly ready: ReadyTask | undefined;
}

/**
 * Stores a task that may not be in Redis: another program published it, or its record was lost. Resolves to the task as
 * it is stored, or to undefined if another task holds its unique key, or if it has ended and was deleted. Rejects with
 * IDEMPOTENCY_CONFLICT if another task has its id, and with OutOfTurn.
 */
export async function storeTask(
  { ports, taskCommands }: ClaimDeps,
  task: TaskToClaim,
  message: IncomingMessage,
  { hasMessage = false, claimer, isPublication = false, turn }: StoreOptions = {},
): Promise<StoredTask | undefined> {
  const { otherId, stated, hops, fingerprint, expiresAt, waitlisted } = task;
  const { capability, priority } = task.message;
  const traced = { id: task.id, capability, priority: toClass(priority), attempt: 0 };
  const span = task.isUntraced ? publishedTaskSpan(traced, message.exchange) : undefined;
  const traceparent = span?.traceparent ?? task.traceparent;
  const isOwn = message.appId === 'muster';
  const valid = isOwn ? validateOwn(task, message) : (task.message as PublishedTask);
  const kind = isOwn ? 'restored' : 'new';
  const ofKey = hasMessage ? priorityOfKey(message.routingKey) : undefined;
  const publishedIn = ofKey === undefined ? undefined : toClass(ofKey);
  const expiresInMs = expiresAt === undefined ? undefined : expiresAt - ports.clock.now();
  const reply = task.reply && JSON.stringify(task.reply);
  const source = { name: task.attempt === 1 && task.deaths > 0 ? `1 ${task.deaths}` : String(task.attempt), turn };
  for (const id of otherId === undefined ? [task.id] : [task.id, otherId]) {
    const root = id === task.id ? task.root : id;
    const origin = { traceparent, root, hops, isAccepted: isOwn };
    const published: Published = {
      id,
      task: valid,
      stated,
      kind,
      hasMessage,
      publishedIn,
      fingerprint,
      reply,
      waitlisted,
      expiresInMs,
      claimer,
      source,
    };
    let adopted = await taskCommands.submissions.adopt(published, origin);
    // The id is used again. Agents may have dropped the original, so the task needs a message of Muster.
    if (adopted.outcome === 'ended' && isPublication) {
      const again = { hasMessage: false, publishedIn: undefined, source: { ...source, isNewCopy: true as const } };
      adopted = await taskCommands.submissions.adopt({ ...published, ...again }, origin);
    }
    if (adopted.outcome === 'ended') return undefined;
    if (adopted.outcome === 'early') throw new OutOfTurn();
    if (adopted.outcome === 'conflict') continue;
    if (task.reply !== undefined) {
      // A repeated message may belong to another trace than its task.
      const first = adopted.outcome === 'known' && !task.isUntraced ? adopted.traceparent : undefined;
      const isOtherTrace = first !== undefined && first.split('-')[1] !== traceparent.split('-')[1];
      await oweOutcome(ports.tasks, id, isOtherTrace ? { ...task.reply, traceparent } : task.reply, traceparent);
    }
    if (adopted.outcome === 'deduplicated') return undefined;
    const stored = { ...task, id, root, traceparent, isUntraced: false, fingerprint: undefined };
    if (adopted.outcome === 'known')
      return { task: { ...stored, traceparent: adopted.traceparent ?? traceparent }, isNew: false, ready: undefined };
    // Only the reader that has stored the task exports its span.
    span?.end();
    return { task: stored, isNew: true, ready: adopted.ready };
  }
  throw IdempotencyConflict(task.id);
}

/** Runs the checks that decodeTask() skips for the app id 'muster', which any program can set. */
function validateOwn(task: TaskToClaim, message: IncomingMessage): PublishedTask {
  parseBody(message);
  validate(publishedTask.shape.id, task.id, 'The task id');
  return validate(publishedTask, task.message, 'The task message');
}

/**
 * Stores the task of a delivery. If there is nothing to claim, settles the delivery and resolves to undefined. Rejects
 * only with retryable errors.
 */
export async function storeDelivery(
  deps: ClaimDeps,
  task: TaskToClaim,
  delivery: Delivery,
  claimer?: string,
): Promise<StoredTask | undefined> {
  try {
    const isOrdered = task.fingerprint !== undefined && orderedBy(task.message).length > 0;
    const stored = await (isOrdered
      ? deps.arrivalOrder.awaitManager(() => storeTask(deps, task, delivery.message, { turn: NEVER }))
      : storeTask(deps, task, delivery.message, { claimer }));
    if (stored?.ready?.assigned !== undefined) return stored;
    if (stored !== undefined) {
      const needsNewMessage = isReplaced(deps, task.message, delivery.message);
      if (!needsNewMessage) return stored;
      if (stored.ready !== undefined) deps.dispatcher.dispatch([stored.ready]);
      else await announceDropped(deps, stored.task.id);
    }
    delivery.ack();
  } catch (error) {
    // A restored task would lose its position if it were deferred, so one whose position matters is held instead.
    const mayDefer = error instanceof OutOfTurn || (hasNoRoom(error) && orderedBy(task.message).length === 0);
    if (mayDefer) await defer(deps, task, delivery, error);
    else if (isWorthRetrying(error)) throw error;
    else await deadLetter(deps, delivery, error);
  }
  return undefined;
}

/** Lets a published task wait in RabbitMQ until it can be stored. Held here, it would block the tasks behind it. */
async function defer(deps: ClaimDeps, task: TaskToClaim, delivery: Delivery, cause: unknown): Promise<void> {
  const mayBeWaitlisted = !isStoreFull(cause);
  const kept = mayBeWaitlisted
    ? await Promise.all(deps.policies.map((policy) => policy.keepsRefused?.(deps.ports, task)))
    : [];
  if (kept.includes(true)) return void delivery.ack();
  if (cause instanceof OutOfTurn) {
    const deferrals = (Number(delivery.message.headers[DEFERRALS_HEADER]) || 0) + 1;
    const needsCopy = deferrals >= FIRST_COPY_AT && Number.isInteger(Math.log2(deferrals));
    await deps.ports.tasks.addOutOfTurn(task.id);
    await delay(deps, delivery, { [DEFERRALS_HEADER]: deferrals, [REFUSED_HEADER]: needsCopy });
  } else await delay(deps, delivery, { [REFUSED_HEADER]: mayBeWaitlisted });
  delivery.ack();
}

async function delay(
  { config, ports, dispatcher }: ClaimDeps,
  delivery: Delivery,
  headers: IncomingMessage['headers'],
): Promise<void> {
  const { MUSTER_PREFIX: prefix } = config;
  const { queue, routingKey } = delivery.message;
  const inboxes = inboxQueue(prefix, '');
  const address = queue.startsWith(inboxes) ? queue.slice(inboxes.length) : addressOf(delivery.message);
  const key = address === undefined ? plainKey(routingKey) : agentKey(address);
  const later = ladderEntrance(prefix, DEFERRED_MS, key);
  await dispatcher.openLadder();
  const copy = copyOf(delivery, later.exchange, later.routingKey);
  await ports.bus.publish({ ...copy, headers: { ...copy.headers, ...headers } });
}

async function announceDropped({ ports, emitter }: ClaimDeps, id: string): Promise<void> {
  const task = await ports.tasks.find(id);
  if (task !== undefined) emitter.emit('task.duplicate', { task: id, capability: task.capability, state: task.status });
}

/** Whether new work was refused at the watermark or by a cap. */
export const hasNoRoom = (error: unknown): boolean =>
  isStoreFull(error) || propertyOf(error, 'code') === 'BACKLOG_FULL';

/** Retrying until a full order key or backlog has room would delay the tasks of other keys and tenants. */
export function isWorthRetrying(error: unknown): boolean {
  const { retryable, code } = error as { retryable?: boolean; code?: string };
  return (retryable === true || isStoreOutage(error)) && code !== 'ORDER_KEY_FULL' && code !== 'BACKLOG_FULL';
}

/** Whether the agent must store a published task before it claims it, even if a manager has already stored it. */
export function needsStoring(task: TaskMessage, message: IncomingMessage): boolean {
  if (orderedBy(task).length > 0 || asksForReply(message)) return true;
  return addressOf(message) === undefined && (task.assigned_to ?? task.requires ?? task.route) !== undefined;
}

/**
 * Whether the task must start from a message of Muster instead of the published one, which may have outdated parameters
 * or may have reached the wrong agent.
 */
function isReplaced({ config }: ClaimDeps, task: TaskMessage, message: IncomingMessage): boolean {
  if (message.appId === 'muster') return false;
  if (task.unique?.debounce_ms !== undefined) return true;
  if (addressOf(message) !== undefined || message.queue.startsWith(inboxQueue(config.MUSTER_PREFIX, ''))) return false;
  return task.assigned_to !== undefined || Boolean(task.requires?.length) || task.route === 'least-connections';
}

/** Moves a malformed message to its dead-letter queue. Never rejects. */
export async function deadLetter(
  { id, ports, config, emitter }: ClaimDeps,
  delivery: Delivery,
  error: unknown,
): Promise<void> {
  const { message } = delivery;
  emitter.emit('message.malformed', {
    queue: message.queue,
    problem: errorMessage(error),
    id: publishedAs(message)?.id,
  });
  const { MUSTER_PREFIX: prefix, MUSTER_MAX_PAYLOAD: maxPayload } = config;
  try {
    await deadLetterMalformed({ ...ports, prefix, maxPayload, by: id }, delivery, 'task', error);
  } catch (failed) {
    // The message is redelivered until it reaches the queue's delivery limit.
    await reportAndWait(ports.clock, emitter, 'put aside', failed);
    delivery.requeue('failed');
  }
}
