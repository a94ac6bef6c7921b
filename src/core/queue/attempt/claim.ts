// A message does not entitle an agent to run its task: it may be a duplicate, or the task may have been cancelled or
// paused since. So the agent claims the task, and runs it only if the store responds with a grant for one attempt.
// After any other response, this file disposes of the message. Used for SDK, HTTP and bus-only agents.

import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { addressOf, COPY_HEADER, sharedQueueOf } from '../../../base/bus/names.js';
import type { Delivery, IncomingMessage } from '../../../base/bus/port.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { agentOf } from '../../../base/instances.js';
import { isKnown, PartitionUnknown } from '../../../base/partitions.js';
import { toClass, toPriority } from '../../../base/priority.js';
import { extrasIn } from '../../../base/telemetry/trace-extras.js';
import { newTraceparent } from '../../../base/telemetry/tracing.js';
import { type Clock, sleep } from '../../../base/time/clock.js';
import type { EmittedEvents } from '../../catalog.js';
import type { Emitter } from '../../emitter.js';
import type { Task, TaskMessage } from '../../tasks/contract.js';
import { isLetterOfTask } from '../dead-letters/message.js';
import { expiryOf, messageFingerprint } from '../deliver/envelope.js';
import { type DecodedTask, decodeTask } from '../deliver/read-message.js';
import { oweEvent } from '../replies/owed-events.js';
import { checkedReplyRequest, replyRequestOf } from '../replies/request.js';
import type { ReplyStore } from '../replies/store.js';
import { attemptFields } from '../task/events.js';
import { placeOf } from '../task/lineage.js';
import type { TaskLookup } from '../task/lookup.js';
import { levelField } from '../task/rules/level.js';
import type { AssignedTask, Grant } from '../task/store-types.js';
import type { ClaimDeps } from './claim-deps.js';
import type { ClaimedTask, TaskToClaim } from './claimed.js';
import type { AttemptStore, ClaimAnswer, ClaimRequest } from './store.js';
import { deadLetter, needsStoring, storeDelivery } from './store-message.js';

type Tasks = AttemptStore & TaskLookup & ReplyStore;

/** The consumer of deliveries: an agent's intake, or an HTTP claim. */
export interface Claimer {
  /** The instance that will run the task. */
  readonly holder: string;
  /** Identifies the request of a bus-only agent, which repeats it if the response is lost. */
  readonly nonce?: number;
  /** The claimer has no slot, and only moves the task of an inbox message to its pick list. */
  readonly shelves?: boolean;
  /** The claimer has stopped. If Redis is unavailable, the delivery is then requeued instead of held for a retry. */
  readonly isOver: boolean;
  /**
   * Called before each store call; may return a promise to await. If it resolves to false, the delivery is requeued.
   */
  ready(task: TaskToClaim): Promise<boolean> | undefined;
  /**
   * Whether the claimer already runs the task. If not, and the store lists it as the holder, the response to an earlier
   * claim was lost.
   */
  knows(id: string): boolean;
  /**
   * Called if the task is already running, possibly in this claimer: the message is a duplicate. Must eventually
   * settle the delivery.
   */
  onHeld(task: TaskToClaim, by: string, delivery: Delivery): void;
  /** Called if the store refuses the claim because the agent is draining. The delivery is requeued afterwards. */
  onDraining?(): Promise<void> | void;
  /** Called if the task needs another agent, perhaps of a newer release. The delivery is acknowledged afterwards. */
  onUnfit?(): Promise<void>;
}

/**
 * Decodes the task of a delivery. Most published tasks are stored here only with `storesFirst`, and otherwise by their
 * claim. If there is nothing to claim, settles the delivery and resolves to undefined. Never rejects.
 */
export async function readTask(
  deps: ClaimDeps,
  delivery: Delivery,
  claimer: Pick<Claimer, 'isOver'>,
  { storesFirst = false } = {},
): Promise<TaskToClaim | undefined> {
  // An operator has moved a dead letter to this queue. It returns, and a manager replays it (dead-letters/indexer.ts).
  if (delivery.message.exchange === '' && isLetterOfTask(delivery.message)) return void delivery.reject();
  let task: TaskToClaim;
  try {
    const decoded = decodeTask(delivery.message, { maxPayload: deps.config.MUSTER_MAX_PAYLOAD });
    task = toClaim(deps, delivery.message, decoded);
    const mustStoreNow = decoded.foreign && (storesFirst || needsStoring(task.message, delivery.message));
    if (!mustStoreNow) return task;
  } catch (error) {
    await deadLetter(deps, delivery, error);
    return undefined;
  }
  while (!delivery.lost) {
    try {
      return (await storeDelivery(deps, task, delivery))?.task;
    } catch (error) {
      if (!(await waitToRetry(deps, error, delivery, claimer))) break;
    }
  }
  return undefined;
}

/**
 * Claims a task for one attempt. If the claimer may not run it, settles the delivery (or passes it to `onHeld`) and
 * resolves to undefined. Never rejects.
 */
export async function claimTask(
  deps: ClaimDeps,
  read: TaskToClaim,
  delivery: Delivery,
  claimer: Claimer,
): Promise<ClaimedTask | undefined> {
  const { tasks } = deps.ports;
  const { holder } = claimer;
  let task = read;
  /** An earlier claim got no response, so the store may have granted it. */
  let isAnswerLost = false;
  const startsWhenStored =
    claimer.nonce === undefined && claimer.shelves !== true && mayStartWhenStored(task, delivery.message);
  /** Redis probably lacks the task. Otherwise a claim is cheaper, since it does not send the body. */
  let storesFirst = startsWhenStored && deps.arrivalOrder.isAheadOfManager;
  for (;;) {
    const { id, redelivered, deaths, attempt, copy, message, traceparent, root, hops } = task;
    try {
      const ready = claimer.ready(task);
      if (ready !== undefined && !(await ready)) {
        delivery.requeue();
        return undefined;
      }
      // The connection was lost, so RabbitMQ redelivers the message, possibly to another agent.
      if (delivery.lost) return undefined;
      if (storesFirst) {
        const stored = await storeDelivery(deps, task, delivery, startsWhenStored ? holder : undefined);
        if (stored === undefined) return undefined;
        if (startsWhenStored) deps.arrivalOrder.isAheadOfManager = stored.isNew;
        task = stored.task;
        const grant = stored.ready?.assigned?.grant;
        if (grant !== undefined) return { grant, message, traceparent: task.traceparent, root: task.root, hops };
        storesFirst = false;
        continue;
      }
      const priority = toClass(message.priority);
      const answer = await tasks.claim({
        id,
        holder,
        redelivered,
        deaths,
        attempt,
        copy,
        priority,
        nonce: claimer.nonce,
        fingerprint: task.fingerprint,
        traceparent: task.fingerprint === undefined && task.isUntraced !== true ? traceparent : undefined,
        queue: sharedQueueOf(deps.config.MUSTER_PREFIX, delivery.message.queue),
        shelves: claimer.shelves,
      });
      if (answer.ready !== undefined) deps.taskCommands.release(answer.ready);
      switch (answer.outcome) {
        case 'granted':
          return { grant: answer, message, traceparent: answer.traceparent ?? traceparent, root, hops };
        case 'held': {
          // The store may have granted the task to this claimer in a response that never arrived. A bus-only agent
          // then repeats its request with the same nonce.
          const mayBeRepeat = claimer.nonce === undefined ? isAnswerLost : answer.second !== true;
          const isOwnLostGrant = mayBeRepeat && claimer.shelves !== true && answer.by === holder && !claimer.knows(id);
          if (!isOwnLostGrant) {
            claimer.onHeld(task, answer.by, delivery);
            return undefined;
          }
          const held = await heldTask(tasks, id, holder);
          if (held !== undefined)
            return {
              grant: held.grant,
              message,
              traceparent: held.traceparent || traceparent,
              root,
              hops,
              isRepeat: !isAnswerLost,
            };
          break;
        }
        case 'draining':
          await claimer.onDraining?.();
          delivery.requeue();
          return undefined;
        case 'obsolete':
          // The message is stale. A task that must wait for its limits gets a new one.
          if (answer.state === 'unfit') await claimer.onUnfit?.();
          else if (answer.state !== 'limited' && answer.state !== 'listed')
            deps.emitter.emit('task.duplicate', { task: id, capability: message.capability, state: answer.state });
          delivery.ack();
          return undefined;
        case 'unknown': {
          const isInUnknownPartition = task.fingerprint === undefined && !isKnown(id, deps.ports.partitions);
          if (isInUnknownPartition) {
            await leaveToOthers(deps, id, delivery);
            return undefined;
          }
          // No manager has stored this published message, or Redis has lost or deleted the task. Storing it tells which.
          storesFirst = true;
        }
      }
    } catch (error) {
      isAnswerLost = true;
      if (!(await waitToRetry(deps, error, delivery, claimer))) return undefined;
    }
  }
}

/** Whether this is a published message for a first attempt, whose task has nothing to acquire before it starts. */
function mayStartWhenStored(task: TaskToClaim, message: IncomingMessage): boolean {
  const isFirst = task.attempt === 1 && task.deaths === 0;
  return (
    isFirst && task.fingerprint !== undefined && task.message.locks === undefined && addressOf(message) === undefined
  );
}

/**
 * Republishes the message of a task in a partition that only other processes know. A requeue would count towards the
 * queue's delivery limit.
 */
async function leaveToOthers({ emitter, ports }: ClaimDeps, id: string, delivery: Delivery): Promise<void> {
  reportFailure(emitter, 'claim', PartitionUnknown(id));
  // Without a delay, agents that lack the partition would pass the message around in a tight loop.
  await sleep(ports.clock, RETRY_DELAY_MS);
  try {
    await ports.bus.publish(delivery.message);
    delivery.ack();
  } catch (error) {
    reportFailure(emitter, 'claim', error);
    delivery.requeue();
  }
}

/**
 * Waits before a retry while Redis is unavailable. The delivery stays unacknowledged, because repeated requeues would
 * soon reach the queue's delivery limit. Returns false if the claimer has stopped and the delivery was requeued.
 */
async function waitToRetry(
  { emitter, ports }: ClaimDeps,
  error: unknown,
  delivery: Delivery,
  claimer: Pick<Claimer, 'isOver'>,
): Promise<boolean> {
  reportFailure(emitter, 'claim', error);
  if (!claimer.isOver) await sleep(ports.clock, RETRY_DELAY_MS);
  if (claimer.isOver) delivery.requeue();
  return !claimer.isOver;
}

/**
 * Finds the attempt that a bus-only agent's report refers to, or claims the task if the store has no record of its start.
 * Resolves to undefined if another agent holds the task or it has finished. `task` is the record from before the
 * report.
 */
export async function claimReported(
  {
    tasks,
    clock,
    emitter,
    taskCommands,
  }: { readonly tasks: Tasks; readonly clock: Clock } & Pick<ClaimDeps, 'emitter' | 'taskCommands'>,
  task: Task,
  by: Pick<ClaimRequest, 'holder' | 'attempt' | 'nonce'>,
): Promise<Pick<Grant, 'attempt' | 'token' | 'emitted'> | undefined> {
  const { holder } = by;
  if (task.status === 'running' && task.agent === holder) {
    const token = await tasks.token(task.id, holder, 'running', by.attempt);
    return token === undefined ? undefined : { attempt: task.attempt, token };
  }
  const held = async (): Promise<Grant | undefined> => (await heldTask(tasks, task.id, holder))?.grant;
  const claim = (): Promise<ClaimAnswer> => tasks.claim({ id: task.id, redelivered: false, ...by });
  const answer = await claim().catch(async (): Promise<ClaimAnswer> => {
    await sleep(clock, RETRY_DELAY_MS);
    // The claim may have been granted, and its response lost.
    const grant = await held();
    return grant !== undefined && grant.attempt > task.attempt ? { outcome: 'granted' as const, ...grant } : claim();
  });
  if (answer.ready !== undefined) taskCommands.release(answer.ready);
  // Another manager claimed this attempt for the same agent since `task` was read.
  if (answer.outcome === 'held' && answer.by === holder && answer.second !== true) return held();
  if (answer.outcome !== 'granted') return undefined;
  emitter.emit('task.started', startEvent(answer, task, agentOf(holder), task.root));
  return answer;
}

/** Reads the attempt that `holder` is running. Returns undefined if `holder` no longer holds the task. */
export async function heldTask(
  tasks: Tasks,
  id: string,
  holder: string,
): Promise<Omit<ClaimedTask, 'hops'> | undefined> {
  const [task, body, token] = await Promise.all([tasks.find(id), tasks.body(id), tasks.token(id, holder)]);
  if (task === undefined || token === undefined) return undefined;
  return {
    grant: grantOf(task, token),
    message: JSON.parse(body ?? '{}') as TaskMessage,
    traceparent: task.traceparent ?? '',
    root: task.root ?? task.run,
  };
}

function grantOf(task: Task, token: number): Grant {
  const { id, attempt, failed_attempts: failedAttempts, max_attempts: maxAttempts, deadline_at: deadline } = task;
  const waitedMs = Math.max(0, Date.parse(task.started_at ?? '') - Date.parse(task.ready_at ?? '') || 0);
  const deadlineAt = deadline === undefined ? undefined : Date.parse(deadline);
  // The record does not show whether an earlier attempt has chunks, so the agent must check.
  return {
    id,
    attempt,
    token,
    failedAttempts,
    maxAttempts,
    waitedMs,
    deadlineAt,
    ...levelField(task),
    ...(task.limits && { limits: task.limits }),
    ...(task.untrusted && { untrusted: task.untrusted }),
    ...(attempt > 1 && { emitted: true }),
  };
}

/** A task that the store has granted without a message. */
export function assignedTask({ assigned, body, traceparent, root, hops }: AssignedTask): ClaimedTask {
  return { grant: assigned.grant, message: JSON.parse(body) as TaskMessage, traceparent, root, hops };
}

/** Moves the task of an inbox message to its pick list, and settles the delivery. Never rejects. */
export async function shelveTask(
  deps: ClaimDeps,
  delivery: Delivery,
  { holder, isOver }: { readonly holder: string; readonly isOver: () => boolean },
): Promise<void> {
  const claimer: Claimer = {
    holder,
    shelves: true,
    get isOver() {
      return isOver();
    },
    ready: () => undefined,
    knows: () => false,
    // The lease of its holder protects the task.
    onHeld: () => void delivery.ack(),
  };
  const task = await readTask(deps, delivery, claimer);
  if (task !== undefined) await claimTask(deps, task, delivery, claimer);
}

/** Capability and priority come from the task's message or record. */
function startEvent(
  { id: task, attempt, waitedMs: waited_ms }: Grant,
  message: Pick<TaskMessage, 'capability' | 'priority' | 'step' | 'labels'>,
  agent: string,
  root: string | undefined,
): EmittedEvents['task.started'] {
  const { capability, priority } = message;
  const place = attemptFields(task, root, message);
  return { task, capability, agent, attempt, waited_ms, priority: toPriority(priority), ...place };
}

interface StartDeps extends Pick<ClaimDeps, 'emitter'> {
  readonly ports: Pick<ClaimDeps['ports'], 'tasks' | 'clock'>;
  readonly confirmedEvents: { has(event: string): boolean };
}

/**
 * Emits task.started. While a durable queue receives that event, it is stored first, and the handler must wait for the
 * result. So no handler runs whose start a killed process has left unannounced. Never rejects.
 */
export function announceStart(
  { emitter, ports, confirmedEvents }: StartDeps,
  ...start: Parameters<typeof startEvent>
): Promise<void> | undefined {
  const event = 'task.started';
  const data = startEvent(...start);
  if (!confirmedEvents.has(event)) return void emitter.emit(event, data);
  return oweEvent(ports.tasks, data.task, { event, at: ports.clock.now(), data }).then(
    (content) => emitter.emit(event, data, content),
    (error) => {
      reportFailure(emitter, 'store the start of a task', error);
      // The process publishes the event itself.
      emitter.emit(event, data);
    },
  );
}

// ---------------------------------------------------------------- messages

/** Throws INVALID_INPUT. */
export function toClaim(
  { emitter, ports, config }: ClaimDeps,
  incoming: IncomingMessage,
  { id, otherId, task, stated, unknown, foreign }: DecodedTask,
): TaskToClaim {
  const { headers, redelivered } = incoming;
  if (unknown.length > 0) warn(emitter, task.capability, unknown);
  const place = placeOf(id, task);
  const traceparent = text(headers.traceparent) ?? task.traceparent;
  const extras = foreign ? extrasIn(headers) : undefined;
  return {
    id,
    otherId,
    stated,
    redelivered,
    deaths: countOf(headers, 'x-muster-deaths'),
    attempt: numberIn(headers['x-muster-attempt'], 1),
    copy: numberIn(headers[COPY_HEADER], 0),
    message: extras === undefined ? task : { ...task, trace_extras: extras },
    traceparent: traceparent ?? newTraceparent(ports.random, true),
    isUntraced: traceparent === undefined,
    fingerprint: foreign ? messageFingerprint(incoming, task) : undefined,
    expiresAt: foreign ? expiryOf(incoming, ports.clock.now()) : undefined,
    reply: (foreign ? checkedReplyRequest : replyRequestOf)(config.MUSTER_PREFIX, incoming),
    root: text(headers['x-muster-root']) ?? place.root,
    hops: countOf(headers, 'x-muster-hops') || place.hops,
  };
}

const warned = new WeakMap<Emitter, Set<string>>();

/** Warns once per unknown field. A newer version of Muster submitted the task, and this version ignores the field. */
function warn(emitter: Emitter, capability: string, fields: readonly string[]): void {
  const known = warned.getOrInsertComputed(emitter, () => new Set());
  const fresh = fields.filter((name) => !known.has(name) && known.size < 100);
  for (const name of fresh) known.add(name);
  if (fresh.length > 0) emitter.emit('message.newer', { capability, fields: fresh.join(', ').slice(0, 500) });
}

/** Other programs can put anything in a header. An invalid count would disable the hop limit, so it is rejected. */
function countOf(headers: IncomingMessage['headers'], name: string): number {
  const count = Number(headers[name] ?? 0);
  if (!Number.isSafeInteger(count) || count < 0)
    throw InvalidInput('The task message', `its header '${name}' must be a whole number from 0`);
  return count;
}

function numberIn(value: unknown, unset: number): number {
  return typeof value === 'number' ? value : unset;
}

function text(value: unknown): string | undefined {
  return typeof value === 'string' && value !== '' ? value : undefined;
}
