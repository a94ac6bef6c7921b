// Chooses the queue of an HTTP agent's next message. core/tasks/rules/turns.ts chooses the class, and
// whether started work goes first. Within a class, the capabilities' queues and the new tasks of the pick lists are
// served round-robin.

import type { Delivery } from '../../../base/bus/port.js';
import { inboxQueue, taskQueue } from '../../../base/bus/topology.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { PRIORITY_CLASSES, type PriorityClass, toClass } from '../../../base/priority.js';
import { decodeTask } from '../../queue/deliver/read-message.js';
import { NO_PICKS, type PickCounts, type PickKind } from '../../queue/routing/pick-lists.js';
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
  pick?(kind: PickKind, turn: Turn): T;
}

export class RoundRobin {
  /** By class: its queues. undefined stands for the pick lists. */
  readonly #sources: readonly (readonly (Source | undefined)[])[];
  /** By class: the index of the source to poll first. */
  readonly #nextIndex = [0, 0, 0, 0];
  #turns: Turns = NEW_TURNS;

  constructor(sources: readonly Source[]) {
    const shared = sources.filter(({ capability }) => capability !== undefined);
    this.#sources = PRIORITY_CLASSES.map((own) => [undefined, ...shared.filter(({ priority }) => priority === own)]);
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
      const found = turn.isStarted ? queues.pick!('started', turn) : await this.#getNew(queues, turn, paused, skipped);
      if (found !== undefined) {
        this.#turns = turn.after;
        return found;
      }
      others[turn.class] = false;
    }
  }

  /** For a turn that had no task after all. */
  restore(turn: Turn): void {
    this.#turns = withTurnRestored(this.#turns, turn);
  }

  async #getNew<T>(
    queues: Getter<T>,
    turn: Turn,
    paused: ReadonlySet<string>,
    skipped: MusterError[],
  ): Promise<T | undefined> {
    const priority = turn.class;
    const sources = this.#sources[priority]!;
    for (let i = 0; i < sources.length; i++) {
      const index = (this.#nextIndex[priority]! + i) % sources.length;
      const source = sources[index];
      const isOpen = source === undefined ? queues.picks?.new[priority] : !paused.has(source.capability!);
      if (!isOpen) continue;
      const found = source === undefined ? queues.pick!('new', turn) : await getOrSkip(queues, source.queue, skipped);
      if (found === undefined) continue;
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
 * The sources of an agent's tasks: four queues for each capability, and its inbox, whose class means nothing.
 */
export function sourcesOf(prefix: string, agentId: string, capabilities: readonly string[]): Source[] {
  return [
    { queue: inboxQueue(prefix, agentId), capability: undefined, priority: 1 },
    ...capabilities.flatMap((capability) =>
      PRIORITY_CLASSES.map((priority) => ({ queue: taskQueue(prefix, capability, priority), capability, priority })),
    ),
  ];
}
