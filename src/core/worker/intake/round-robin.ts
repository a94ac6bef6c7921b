// Chooses the queue of an HTTP agent's next message. core/tasks/rules/turns.ts chooses the class, and
// whether started work goes first. Within a class, capabilities and the inbox are served round-robin.

import type { Delivery } from '../../../base/bus/port.js';
import { inboxQueue, taskQueue } from '../../../base/bus/topology.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { PRIORITY_CLASSES, type PriorityClass, toClass } from '../../../base/priority.js';
import { NO_PICKS, type PickCounts, type PickKind } from '../../policies/routing/pick-lists.js';
import { decodeTask } from '../../queue/deliver/read-message.js';
import { NEW_TURNS, nextTurn, type Turn, type Turns, withTurnRestored } from '../../tasks/rules/turns.js';

export interface Source {
  readonly queue: string;
  /** undefined: the agent's inbox. */
  readonly capability: string | undefined;
  readonly priority: PriorityClass;
}

interface Getter<T> {
  get(queue: string): Promise<T | undefined>;
  /** The agent's pick lists, if they were read. pick() must lower the counts. */
  readonly picks?: PickCounts;
  pick?(kind: PickKind, priority: PriorityClass): T;
}

export class RoundRobin {
  readonly #sources: readonly Source[];
  readonly #lacksInbox: boolean;
  /** By class: the index of the source to poll first. */
  readonly #nextIndex = [0, 0, 0, 0];
  #turns: Turns = NEW_TURNS;
  /** The turns in which the inbox is read for a listed task. */
  readonly #inboxTurns = new WeakSet<Turn>();
  /** The turn that a more urgent message in the inbox has taken, until its class has had a pick instead. */
  #displaced: Turn | undefined;
  /** The turn of the latest result of get(). */
  lastTurn: Turn | undefined;

  /** `lacksInbox`: the messages of addressed tasks are in none of the sources, so those tasks are picked. */
  constructor(sources: readonly Source[], lacksInbox = false) {
    this.#lacksInbox = lacksInbox;
    this.#sources = sources;
  }

  /**
   * The next message or pick. A class counts as served only if it had one. A queue without a leader is skipped. Its
   * error is thrown only if the other queues are empty.
   */
  async get<T>(queues: Getter<T>, open: readonly boolean[], paused: ReadonlySet<string>): Promise<T | undefined> {
    const others = [...open];
    const skipped: MusterError[] = [];
    for (;;) {
      const turn = nextTurn(this.#turns, (queues.picks ?? NO_PICKS).started, others);
      if (turn === undefined && skipped.length > 0) throw skipped.at(-1);
      if (turn === undefined) return undefined;
      const found = turn.isStarted
        ? queues.pick!('started', turn.class)
        : await this.#getOther(queues, turn, paused, skipped);
      if (found !== undefined) {
        this.#turns = turn.after;
        this.lastTurn = turn;
        return found;
      }
      others[turn.class] = false;
    }
  }

  /** For a turn that had no task after all. */
  restore(turn: Turn): void {
    this.#turns = withTurnRestored(this.#turns, turn);
    if (turn === this.#displaced) this.#displaced = undefined;
  }

  /** Call it for each message before its claim. A class keeps its turn if the inbox had a more urgent message. */
  received(turn: Turn, delivery: Delivery): void {
    if (!this.#inboxTurns.has(turn) || delivery.message.headers['x-muster-priority'] === undefined) return;
    const priority = classOf(delivery);
    if (priority >= turn.class) return;
    const { p0Run } = this.#turns.classes;
    this.restore(turn);
    this.#displaced = turn;
    // A P0 task waits for at most one other.
    if (priority > 0) this.#turns = { ...this.#turns, classes: { ...this.#turns.classes, p0Run } };
  }

  /**
   * The inbox is read in the turn of the least urgent task that is listed for it. More urgent ones are picked, since
   * their messages may be anywhere in it.
   */
  async #getOther<T>(
    queues: Getter<T>,
    turn: Turn,
    paused: ReadonlySet<string>,
    skipped: MusterError[],
  ): Promise<T | undefined> {
    const priority = turn.class;
    const { addressed } = queues.picks ?? NO_PICKS;
    const leastUrgent = addressed.findLastIndex((count) => count > 0);
    const readsInbox = (source: Source): boolean => priority === (leastUrgent < 0 ? source.priority : leastUrgent);
    const sources = this.#sources.filter((source) =>
      source.capability === undefined
        ? readsInbox(source) || addressed[priority]! > 0
        : source.priority === priority && !paused.has(source.capability),
    );
    for (let i = 0; i < sources.length; i++) {
      const index = (this.#nextIndex[priority]! + i) % sources.length;
      const source = sources[index]!;
      const isInbox = source.capability === undefined;
      const isDisplaced = isInbox && this.#displaced?.class === priority;
      if (isDisplaced) this.#displaced = undefined;
      const isRead = !isInbox || (readsInbox(source) && !(isDisplaced && addressed[priority]! > 0));
      const message = isRead ? await getOrSkip(queues, source.queue, skipped) : undefined;
      const mayPick = !isRead || (isInbox && this.#lacksInbox && addressed[priority]! > 0);
      const found = message ?? (mayPick ? queues.pick!('addressed', priority) : undefined);
      if (found === undefined) continue;
      if (isInbox && addressed[priority]! > 0) this.#inboxTurns.add(turn);
      this.#nextIndex[priority] = (index + 1) % sources.length;
      return found;
    }
    return undefined;
  }
}

/** An error that concerns only this queue is added to `skipped`, and the queue counts as empty. */
function getOrSkip<T>(queues: Getter<T>, queue: string, skipped: MusterError[]): Promise<T | undefined> {
  return queues.get(queue).catch((error) => {
    if (!(error instanceof MusterError) || error.details.queue === undefined) throw error;
    skipped.push(error);
    return undefined;
  });
}

const BY_NAME: Readonly<Record<string, PriorityClass>> = { P0: 0, P1: 1, P2: 2, P3: 3 };

/** The class of a message in a task queue: from its header, or else from the suffix of its routing key. */
export function classOf({ message }: Delivery): PriorityClass {
  const header = message.headers['x-muster-priority'];
  if (typeof header === 'string') return BY_NAME[header] ?? 2;
  const { routingKey } = message;
  return routingKey.endsWith('p2') ? 2 : (BY_NAME[routingKey.slice(-2).toUpperCase()] ?? 2);
}

/** The routing key of an inbox is the agent's id, and other programs state the priority only in the body. */
export function classInInbox(delivery: Delivery, maxPayload: number): PriorityClass {
  if (delivery.message.headers['x-muster-priority'] !== undefined) return classOf(delivery);
  try {
    return toClass(decodeTask(delivery.message, { maxPayload }).task.priority);
  } catch {
    // The claim finds the same error, and reports it in the dead letter.
    return 2;
  }
}

/**
 * The sources of an agent's tasks: four queues for each capability, and its inbox, which has the class P1 while the
 * classes of its tasks are unknown.
 */
export function sourcesOf(prefix: string, agentId: string, capabilities: readonly string[]): Source[] {
  return [
    { queue: inboxQueue(prefix, agentId), capability: undefined, priority: 1 },
    ...capabilities.flatMap((capability) =>
      PRIORITY_CLASSES.map((priority) => ({ queue: taskQueue(prefix, capability, priority), capability, priority })),
    ),
  ];
}
