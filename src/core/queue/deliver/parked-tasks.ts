// Handles tasks whose capability had no queue when they were published. RabbitMQ routes them to `muster.unrouted`.
// Managers consume that queue, declare the queue for the task's capability and priority class, and forward the task
// there to wait for an agent.

import { addressOf } from '../../../base/bus/names.js';
import type { Delivery, IncomingMessage } from '../../../base/bus/port.js';
import {
  agentKey,
  baseTopology,
  classTopology,
  exchangeName,
  ladderEntrance,
  plainKey,
  taskKey,
} from '../../../base/bus/topology.js';
import { Malformed } from '../../../base/errors/errors.js';
import { errorRecord } from '../../../base/errors/record.js';
import { NAME_PATTERN, TASK_ID_PATTERN } from '../../../base/names.js';
import { type PriorityClass, priorityInput, toClass } from '../../../base/priority.js';
import type { Cancel } from '../../../base/time/clock.js';
import { isFinal, type Task } from '../../tasks/contract.js';
import { asksForReply } from '../replies/request.js';
import { NO_LIMITS } from '../submit/prepare.js';
import type { QueueStore } from '../task/store.js';
import type { ReadyTask } from '../task/store-types.js';
import { type AgentQueuesDeps, needQueues, topologiesOf } from './agent-queues.js';
import { copyOf } from './copy.js';
import { type DecodedTask, decodeTask } from './read-message.js';
import { unpack } from './release-0.6/unpack.js';

/**
 * Once this many capabilities have queues, none is declared for a further capability that no agent offers. Its tasks
 * wait in the delay ladder for LATER_MS and are then retried.
 */
const MAX_CAPABILITIES = 1000;
const LATER_MS = 60_000;
/** How long a declaration is cached. The broker keeps unused queues for longer than this. */
const DECLARED_MS = 500;
/** Forwarded messages are counted for this long and then emitted as one event per routing key. */
const REPORT_MS = 1000;

export interface ParkedDeps extends AgentQueuesDeps {
  readonly tasks: QueueStore;
  /** Whether an agent offers the capability now. */
  readonly isOffered: (capability: string) => boolean;
  /** Whether all those agents have MUSTER_QUEUES=on-demand. */
  readonly isLazy: (capability: string) => boolean;
}

type Place = Pick<ReadyTask, 'capability' | 'priority'>;

export class ParkedTasks {
  readonly #deps: ParkedDeps;
  /** Routing key -> whether its queue could be declared, and until when this result is reused. */
  readonly #declared = new Map<string, { readonly done: Promise<boolean>; readonly until: number }>();
  /** Routing key -> messages forwarded since the last `message.forwarded` event. */
  readonly #forwarded = new Map<string, number>();
  #timer: Cancel | undefined;

  constructor(deps: ParkedDeps) {
    this.#deps = deps;
  }

  /**
   * Forwards one message from `muster.unrouted`, or drops it if its task has finished or will be republished anyway.
   * Rejects with MALFORMED if the routing key names no capability.
   */
  async take(delivery: Delivery): Promise<void> {
    const { bus, prefix, tasks, emitter, isOffered } = this.#deps;
    const { exchange, messageId, headers } = delivery.message;
    if (exchange === exchangeName(prefix, 'dlx')) {
      // A dead letter whose queue was deleted: declare the queue again and return the message to it.
      await bus.declare(baseTopology(prefix), 'once');
      await bus.publish(copyOf(delivery, exchange, plainKey(delivery.message.routingKey)));
      return;
    }
    // A published task was deferred, and the inbox of its agent has been deleted since.
    const address = delivery.message.appId === 'muster' ? undefined : addressOf(delivery.message);
    if (address !== undefined) return bus.publish(copyOf(delivery, exchangeName(prefix, 'rescue'), address));
    let routingKey = plainKey(delivery.message.routingKey);
    // A retry for an agent whose inbox was deleted can be dropped: the store's timer makes the task ready again, and a
    // relay publishes it once the agent rejoins.
    if (routingKey.startsWith(agentKey('')) && messageId !== undefined && (await tasks.find(messageId)) !== undefined)
      return;
    if (placeOf(routingKey) === undefined && typeof headers['x-muster-key'] === 'string')
      routingKey = headers['x-muster-key'];
    const place = placeOf(routingKey);
    // The publisher of a finished task gets its reply again, for which the message must reach a task queue.
    const { rest, ended } = asksForReply(delivery.message)
      ? { rest: [delivery.message], ended: [] }
      : await withoutEnded(tasks, delivery.message);
    for (const { task, state } of ended)
      emitter.emit('task.duplicate', { task, capability: place?.capability ?? '', state });
    if (rest.length === 0) return;
    if (place === undefined)
      throw Malformed(
        `The message with the routing key '${routingKey}'`,
        `no queue is bound to this key; ${routingKeyHint(routingKey)}`,
      );
    const offered = isOffered(place.capability);
    const next = (await this.#declareOnce(place, routingKey, offered))
      ? { exchange: exchangeName(prefix, 'task'), routingKey }
      : ladderEntrance(prefix, LATER_MS, routingKey);
    await Promise.all(rest.map((message) => bus.publish(copyOf({ message }, next.exchange, next.routingKey))));
    if (offered) this.#countForwarded(routingKey);
    else emitter.emit('message.parked', { queue: exchange, routing_key: routingKey });
  }

  /** Declares the queue at most once per DECLARED_MS, because thousands of tasks for one capability may be parked. */
  #declareOnce(place: Place, routingKey: string, offered: boolean): Promise<boolean> {
    const now = this.#deps.clock.monotonic();
    const known = this.#declared.get(routingKey);
    if (known !== undefined && known.until > now) return known.done;
    if (this.#declared.size >= MAX_CAPABILITIES) this.#declared.clear();
    const done = this.#declare(place, offered);
    this.#declared.set(routingKey, { done, until: now + DECLARED_MS });
    const forget = (): void => void this.#declared.delete(routingKey);
    done.then((isDeclared) => isDeclared || forget(), forget);
    return done;
  }

  /** Resolves to false if the queue limit is reached or this process lacks the permission to declare queues. */
  async #declare({ capability, priority }: Place, offered: boolean): Promise<boolean> {
    const { bus, agents, prefix, isLazy } = this.#deps;
    if (!(await needQueues(this.#deps, [capability], offered ? undefined : MAX_CAPABILITIES))) return false;
    // If no agent offers the capability, declare only the queue that is needed: clients can submit tasks under any
    // name, and each queue costs broker memory.
    const needsAll = offered && !isLazy(capability);
    const wanted = needsAll ? topologiesOf(prefix, capability) : [classTopology(prefix, capability, priority)];
    let isDeclared = true;
    try {
      for (const topology of wanted) await bus.declare(topology, 'once');
    } catch (error) {
      if (errorRecord(error).code !== 'TOPOLOGY_MISSING') throw error;
      isDeclared = false;
    }
    // Before the message is acknowledged, so that a crash cannot lose the notification.
    await agents.announceQueues([capability], needsAll ? undefined : priority);
    return isDeclared;
  }

  #countForwarded(routingKey: string): void {
    this.#forwarded.set(routingKey, (this.#forwarded.get(routingKey) ?? 0) + 1);
    this.#timer ??= this.#deps.clock.after(REPORT_MS, () => this.stop());
  }

  /** Emits `message.forwarded` for the messages counted so far. */
  stop(): void {
    this.#timer?.();
    this.#timer = undefined;
    for (const [routing_key, messages] of this.#forwarded)
      this.#deps.emitter.emit('message.forwarded', { routing_key, messages });
    this.#forwarded.clear();
  }
}

/** A hint for the error message: the valid form of a routing key, and the key that was probably meant. */
export function routingKeyHint(routingKey: string): string {
  const [, name, word] = /^task\.([^.]+)(?:\.([^.]+))?$/.exec(routingKey.trim().toLowerCase()) ?? [];
  const priority = priorityInput.optional().safeParse(word);
  const form = "tasks need the routing key 'task.<capability>.p0' (urgent) to '.p3'";
  if (name === undefined || !NAME_PATTERN.test(name) || !priority.success) return form;
  return `${form}, here probably '${taskKey(name, toClass(priority.data))}'`;
}

function placeOf(routingKey: string): Place | undefined {
  const [, capability, priority] = /^task\.([^.]+)\.p([0-3])$/.exec(routingKey) ?? [];
  if (capability === undefined || !NAME_PATTERN.test(capability)) return undefined;
  return { capability, priority: Number(priority) as PriorityClass };
}

export interface Remainder {
  /** The messages of its unfinished tasks. */
  readonly rest: readonly IncomingMessage[];
  readonly ended: readonly { readonly task: string; readonly state: string }[];
}

/** Removes finished and moved tasks from a message or pack. Once their records expire, an agent would treat them as new tasks. */
export async function withoutEnded(tasks: QueueStore, message: IncomingMessage): Promise<Remainder> {
  const all = unpack(message) ?? [message];
  const outdated = await Promise.all(all.map((one) => outdatedTask(tasks, one)));
  const ended = outdated.flatMap((task) => (task === undefined ? [] : [{ task: task.id, state: task.status }]));
  return { rest: all.filter((_, i) => outdated[i] === undefined), ended };
}

/**
 * The task of a message that can no longer start it. A task published directly to the broker may not be stored yet, so
 * the message of an unknown task is kept.
 */
async function outdatedTask(tasks: QueueStore, message: IncomingMessage): Promise<Task | undefined> {
  const id = await taskIdOf(tasks, message);
  const task = id !== undefined && TASK_ID_PATTERN.test(id) ? await tasks.find(id) : undefined;
  if (task === undefined) return undefined;
  const hasMoved = Number(message.headers['x-muster-deaths'] ?? 0) < (task.moved_from?.length ?? 0);
  return hasMoved || isFinal(task.status) ? task : undefined;
}

/** Another program may give the id only in the body, or as that of a CloudEvent. */
async function taskIdOf(tasks: QueueStore, message: IncomingMessage): Promise<string | undefined> {
  if (message.appId === 'muster') return message.messageId;
  let decoded: DecodedTask;
  try {
    decoded = decodeTask(message, NO_LIMITS);
  } catch {
    // The agent that receives a malformed message dead-letters it.
    return message.messageId;
  }
  const { id, otherId, task } = decoded;
  if (otherId === undefined) return id;
  return JSON.parse((await tasks.body(id)) ?? '{}').event_source === task.event_source ? id : otherId;
}
