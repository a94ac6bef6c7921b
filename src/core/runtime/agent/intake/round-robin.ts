// Chooses the queue of an HTTP agent's next message. The class is chosen by core/queue/tasks/rules/class-order.ts.
// Within a class, capabilities are served round-robin.

import type { Delivery } from '../../../../base/bus/port.js';
import { inboxQueue, taskQueue } from '../../../../base/bus/topology.js';
import { MusterError } from '../../../../base/errors/muster-error.js';
import type { PriorityClass } from '../../../../base/priority.js';
import { type ClassOrder, NEW_CLASS_ORDER, nextClass } from '../../../queue/tasks/rules/class-order.js';

export interface Source {
  readonly queue: string;
  /** undefined: the agent's inbox. */
  readonly capability: string | undefined;
  readonly priority: PriorityClass;
}

interface Getter<T> {
  get(queue: string): Promise<T | undefined>;
}

export class RoundRobin {
  readonly #sources: readonly Source[];
  /** By class: the index of the source to poll first. */
  readonly #nextIndex = [0, 0, 0, 0];
  #order: ClassOrder = NEW_CLASS_ORDER;

  constructor(sources: readonly Source[]) {
    this.#sources = sources;
  }

  /**
   * The next message in class order, and round-robin within a class. A class counts as served only if it had a message.
   * A queue without a leader is skipped. Its error is thrown only if the other queues are empty.
   */
  async get<T>(queues: Getter<T>, open: readonly boolean[], paused: ReadonlySet<string>): Promise<T | undefined> {
    const waiting = [...open];
    const skipped: MusterError[] = [];
    for (;;) {
      const choice = nextClass(this.#order, waiting);
      if (choice === undefined && skipped.length > 0) throw skipped.at(-1);
      if (choice === undefined) return undefined;
      const sources = this.#sources.filter(
        (source) =>
          source.priority === choice.class && (source.capability === undefined || !paused.has(source.capability)),
      );
      for (let i = 0; i < sources.length; i++) {
        const source = sources[(this.#nextIndex[choice.class]! + i) % sources.length]!;
        const delivery = await getOrSkip(queues, source.queue, skipped);
        if (delivery === undefined) continue;
        this.#nextIndex[choice.class] = (this.#nextIndex[choice.class]! + i + 1) % sources.length;
        this.#order = choice.state;
        return delivery;
      }
      waiting[choice.class] = false;
    }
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

/**
 * The priority class of a delivery: from its header, since an inbox holds all classes, or else from the suffix of its
 * routing key.
 */
export function classOf(delivery: Delivery): PriorityClass {
  const header = delivery.message.headers['x-muster-priority'];
  if (typeof header === 'string') return BY_NAME[header] ?? 2;
  const { routingKey } = delivery.message;
  return routingKey.endsWith('p2') ? 2 : (BY_NAME[routingKey.slice(-2).toUpperCase()] ?? 2);
}

/** The sources of an agent's tasks: four queues for each capability, and its inbox, which is read with class P1. */
export function sourcesOf(prefix: string, agentId: string, capabilities: readonly string[]): Source[] {
  const classes = [0, 1, 2, 3] as const;
  return [
    { queue: inboxQueue(prefix, agentId), capability: undefined, priority: 1 },
    ...capabilities.flatMap((capability) =>
      classes.map((priority) => ({ queue: taskQueue(prefix, capability, priority), capability, priority })),
    ),
  ];
}
