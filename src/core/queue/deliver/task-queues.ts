// Reads task queues for the agents in this process, and returns the messages that they do not start.

import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { consumeOnce } from '../../../base/bus/consume-once.js';
import { LADDER_UNIT_MS } from '../../../base/bus/delay-ladder.js';
import { COPY_HEADER } from '../../../base/bus/names.js';
import type {
  Bus,
  ConsumeOptions,
  Delivery,
  IncomingMessage,
  OutgoingMessage,
  Subscription,
} from '../../../base/bus/port.js';
import { returnsOf } from '../../../base/bus/returns.js';
import { exchangeName, ladderEntrance, plainKey } from '../../../base/bus/topology.js';
import type { MusterError } from '../../../base/errors/muster-error.js';
import { type Clock, sleep } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import { unpack } from './release-0.6/unpack.js';

/** Up to RabbitMQ 4.2, each requeue counts towards the delivery limit of 20. */
const MAX_REQUEUES = 10;
/** For fewer messages, the additional round trips of a consumer outweigh its savings. */
const MIN_CONSUMED = 16;

export const isNearDeliveryLimit = ({ message }: Delivery): boolean => returnsOf(message) >= MAX_REQUEUES;

/** Whether a copy would reach the same queue. Not true for an inbox, or a message that bypassed the task exchange. */
export function isRoutable({ message: { queue, routingKey } }: Delivery): boolean {
  const key = plainKey(routingKey);
  return key.startsWith('task.') && queue.endsWith(`.${key}`);
}

export interface Batch {
  /** In queue order. */
  readonly deliveries: readonly Delivery[];
  /** An estimate of the tasks left in the queue; 0 only if it was found empty. */
  readonly remaining: number;
}

/** The part of the bus that agents need to consume tasks. */
export interface TaskQueues extends Pick<Bus, 'consume' | 'inspect'> {
  get(queue: string): Promise<Delivery | undefined>;
  /**
   * Fetches up to `max` tasks concurrently. Each request costs the broker a write, so request one if the queue may be
   * empty. `depth`: the caller's estimate of the tasks in the queue, which makes a large fetch from a backlog cheaper.
   */
  take(queue: string, max: number, depth?: number): Promise<Batch>;
}

export interface TaskReaderDeps {
  readonly bus: Bus;
  readonly clock: Clock;
  readonly prefix: string;
  readonly emitter: Emitter;
}

export class TaskReader implements TaskQueues {
  readonly #deps: TaskReaderDeps;
  readonly #republishing = new Set<Promise<void>>();
  /**
   * Set once the broker denies this user access to the task exchange. Tasks are then returned through the delay ladder,
   * with the shortest delay.
   */
  #usesDelay = false;
  #isStopped = false;

  constructor(deps: TaskReaderDeps) {
    this.#deps = deps;
  }

  async get(queue: string): Promise<Delivery | undefined> {
    for (;;) {
      const delivery = await this.#deps.bus.get(queue);
      const splitting = delivery && this.#splitPack(delivery);
      if (splitting === undefined) return delivery;
      await splitting;
    }
  }

  async take(queue: string, max: number, depth = 0): Promise<Batch> {
    const { deliveries, remaining } = await this.#fetch(queue, max, depth);
    const splitting = deliveries.map((delivery) => this.#splitPack(delivery));
    const tasks = deliveries.filter((_, i) => splitting[i] === undefined);
    if (tasks.length === 0) await Promise.all(splitting);
    // The tasks of each pack are in the queue again.
    return { deliveries: tasks, remaining: remaining + deliveries.length - tasks.length };
  }

  async #fetch(queue: string, count: number, depth: number): Promise<Batch> {
    const { bus, clock } = this.#deps;
    // The margin is for other processes, which read the same queue.
    if (count >= MIN_CONSUMED && depth >= 2 * count) {
      const deliveries = await consumeOnce(bus, clock, queue, count);
      // Only a get can tell that the queue is empty.
      if (deliveries.length === 0) return this.#fetch(queue, 1, 0);
      return { deliveries, remaining: deliveries.length === count ? depth - count : 1 };
    }
    const results = await Promise.allSettled(Array.from({ length: count }, () => bus.get(queue)));
    const deliveries = results.flatMap((result) => (result.status === 'fulfilled' ? (result.value ?? []) : []));
    const failure = results.find((result) => result.status === 'rejected');
    // Received messages must reach the caller. A persistent failure surfaces in the next call.
    if (failure !== undefined && deliveries.length === 0) throw failure.reason;
    deliveries.sort((a, b) => b.behind - a.behind);
    return { deliveries, remaining: deliveries.at(-1)?.behind ?? 0 };
  }

  consume(queue: string, options: ConsumeOptions, onDelivery: (delivery: Delivery) => void): Promise<Subscription> {
    return this.#deps.bus.consume(queue, options, (delivery) => {
      if (this.#splitPack(delivery) === undefined) onDelivery(delivery);
    });
  }

  inspect(queue: string): ReturnType<Bus['inspect']> {
    return this.#deps.bus.inspect(queue);
  }

  /**
   * Returns a task that has not started to its queue. Near the delivery limit, a copy goes to the end of the queue
   * instead.
   */
  giveBack(delivery: Delivery): void {
    if (!isNearDeliveryLimit(delivery) || !isRoutable(delivery)) delivery.requeue();
    else void this.#replace(delivery, [delivery.message]);
  }

  /** Replaces a pack with one message for each of its tasks. Returns undefined for any other message. */
  #splitPack(delivery: Delivery): Promise<void> | undefined {
    const messages = unpack(delivery.message);
    return messages && this.#replace(delivery, messages);
  }

  /** Publishes `messages` to the end of the delivery's queue, and acknowledges it once all are confirmed. */
  #replace(delivery: Delivery, messages: readonly IncomingMessage[]): Promise<void> {
    const publishing = messages.map((message) => this.#publishUntilConfirmed(delivery, message));
    const done = Promise.all(publishing).then((results) => {
      this.#republishing.delete(done);
      if (results.every((isConfirmed) => isConfirmed)) delivery.ack();
      else delivery.requeue();
    });
    this.#republishing.add(done);
    return done;
  }

  /**
   * The delivery stays unacknowledged: requeuing it after each failure would soon reach the delivery limit. Never
   * rejects.
   */
  async #publishUntilConfirmed(delivery: Delivery, message: IncomingMessage): Promise<boolean> {
    const { bus, clock, emitter } = this.#deps;
    while (!delivery.lost) {
      const usesDelay = this.#usesDelay;
      try {
        await bus.publish(this.#copyOf(message));
        return true;
      } catch (error) {
        const { code, retryable } = error as Partial<MusterError>;
        if (code === 'BROKER_REFUSED' && !usesDelay) {
          this.#usesDelay = true;
          continue;
        }
        if (this.#isStopped) break;
        reportFailure(emitter, 'give back a task', error);
        // An operator can grant a missing permission. Other non-retryable errors are caused by the message.
        if (retryable === false && code !== 'BROKER_REFUSED') break;
        await sleep(clock, RETRY_DELAY_MS);
      }
    }
    return false;
  }

  #copyOf(message: IncomingMessage): OutgoingMessage {
    const { clock, prefix } = this.#deps;
    const routingKey = plainKey(message.routingKey);
    const address = this.#usesDelay
      ? ladderEntrance(prefix, LADDER_UNIT_MS, routingKey)
      : { exchange: exchangeName(prefix, 'task'), routingKey };
    const headers = message.redelivered ? { ...message.headers, [COPY_HEADER]: clock.now() } : message.headers;
    return { ...message, ...address, headers };
  }

  /** Resolves once the broker has confirmed the messages that were returned. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#republishing);
  }
}
