// Reads task queues for the agents in this process, which get one delivery per task even from a pack
// (docs/internals/adr/0016).

import { RETRY_DELAY_MS } from '../../../../../base/async/retry-call.js';
import { inBackground, reportFailure } from '../../../../../base/async/service.js';
import { consumeOnce } from '../../../../../base/bus/consume-once.js';
import { LADDER_UNIT_MS } from '../../../../../base/bus/delay-ladder.js';
import { COPY_HEADER } from '../../../../../base/bus/names.js';
import { Packer } from '../../../../../base/bus/packer.js';
import type {
  Bus,
  ConsumeOptions,
  Delivery,
  IncomingMessage,
  OutgoingMessage,
  Subscription,
} from '../../../../../base/bus/port.js';
import { returnsOf } from '../../../../../base/bus/returns.js';
import { exchangeName, ladderEntrance, plainKey } from '../../../../../base/bus/topology.js';
import type { MusterError } from '../../../../../base/errors/muster-error.js';
import { type Clock, sleep } from '../../../../../base/time/clock.js';
import type { Emitter } from '../../../../emitter.js';
import { PackBuffer } from './buffer.js';
import { deliveriesOf, type Republish, type Settling } from './delivery.js';
import { PACK_TASKS, TASK_PACKS, unpack } from './message.js';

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

export interface UnpackerDeps {
  readonly bus: Bus;
  readonly clock: Clock;
  readonly prefix: string;
  readonly emitter: Emitter;
}

export class Unpacker implements TaskQueues {
  readonly #deps: UnpackerDeps;
  readonly #packer: Packer;
  /** By queue. */
  readonly #buffers = new Map<string, PackBuffer>();
  /** For queues that recently held packs: the expected number of tasks per message. */
  readonly #packSizes = new Map<string, number>();
  readonly #republishing = new Set<Promise<void>>();
  /**
   * Set once the broker denies this user access to the task exchange. Tasks are then returned through the delay ladder,
   * with the shortest delay.
   */
  #usesDelay = false;
  #isStopped = false;

  constructor(deps: UnpackerDeps) {
    this.#deps = deps;
    this.#packer = new Packer(deps.bus, TASK_PACKS);
  }

  async get(queue: string): Promise<Delivery | undefined> {
    for (;;) {
      const task = this.#buffers.get(queue)?.next();
      if (task !== undefined) return task;
      const delivery = await this.#deps.bus.get(queue);
      if (delivery === undefined || !this.#open(delivery)) return delivery;
    }
  }

  async take(queue: string, max: number, depth = 0): Promise<Batch> {
    const deliveries: Delivery[] = [];
    const unpacked = (): number => this.#buffers.get(queue)?.size ?? 0;
    const takeUnpacked = (): void => {
      while (deliveries.length < max) {
        const task = this.#buffers.get(queue)?.next();
        if (task === undefined) return;
        deliveries.push(task);
      }
    };
    takeUnpacked();
    // The broker was not queried, so it may have more.
    if (deliveries.length > 0) return { deliveries, remaining: unpacked() + 1 };

    const expectedSize = this.#packSizes.get(queue) ?? 1;
    const { deliveries: messages, remaining } = await this.#fetch(queue, Math.ceil(max / expectedSize), depth);
    // Halved instead of reset, because unpacked retries are interleaved with packs.
    let size = Math.floor(expectedSize / 2);
    for (const message of messages) {
      const before = unpacked();
      if (this.#open(message)) size = Math.max(size, unpacked() - before);
      else deliveries.push(message);
    }
    if (size > 1) this.#packSizes.set(queue, size);
    else this.#packSizes.delete(queue);
    takeUnpacked();
    return { deliveries, remaining: remaining + unpacked() };
  }

  /** Like take(), but counts messages. */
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

  async consume(
    queue: string,
    options: ConsumeOptions,
    onDelivery: (delivery: Delivery) => void,
  ): Promise<Subscription> {
    const { bus, emitter } = this.#deps;
    let hasSurplus = false;
    const subscription = await bus.consume(queue, options, (delivery) => {
      if (this.#open(delivery)) return;
      if (hasSurplus) buffer.refresh();
      onDelivery(delivery);
    });
    // The broker counts messages, not tasks. A consumer with surplus tasks lowers its prefetch until it runs out.
    const updatePrefetch = (): Promise<void> => {
      const { prefetch } = consumer;
      return subscription.setPrefetch(hasSurplus ? Math.min(prefetch, Math.ceil(prefetch / PACK_TASKS) + 1) : prefetch);
    };
    const onSurplus = (has: boolean): void => {
      if (has === hasSurplus) return;
      hasSurplus = has;
      inBackground(emitter, 'prefetch', updatePrefetch());
    };
    const consumer = { prefetch: options.prefetch, onDelivery, onSurplus };
    const buffer = this.#bufferOf(queue);
    const leave = buffer.join(consumer);
    return {
      cancel: () => {
        leave();
        if (this.#buffers.get(queue)?.isUnused === true) this.#buffers.delete(queue);
        return subscription.cancel();
      },
      setPrefetch: (prefetch) => {
        consumer.prefetch = prefetch;
        buffer.deliverSoon();
        return updatePrefetch();
      },
    };
  }

  /** Tasks buffered in this process count as messages. */
  async inspect(queue: string): ReturnType<Bus['inspect']> {
    const state = await this.#deps.bus.inspect(queue);
    return state && { ...state, messages: state.messages + (this.#buffers.get(queue)?.size ?? 0) };
  }

  /**
   * Returns a task that has not started to its queue. Near the delivery limit, a copy goes to the end of the queue
   * instead.
   */
  giveBack(delivery: Delivery): void {
    if (!isNearDeliveryLimit(delivery) || !isRoutable(delivery)) delivery.requeue();
    else this.#republish(delivery, 'alone', (how) => (how === 'ack' ? delivery.ack() : delivery.requeue()));
  }

  #bufferOf(queue: string): PackBuffer {
    const buffer = this.#buffers.get(queue) ?? new PackBuffer(this.#deps.clock);
    this.#buffers.set(queue, buffer);
    return buffer;
  }

  /** Returns false if the message is not a pack. */
  #open(delivery: Delivery): boolean {
    const { queue, redelivered } = delivery.message;
    const messages = unpack(delivery.message);
    if (messages === undefined) return false;
    const tasks = deliveriesOf(delivery, messages, this.#republish);
    // One task in a redelivered pack may have crashed an agent. The others must not reach the delivery limit with it.
    if (redelivered || this.#isStopped) for (const task of tasks) task.requeue();
    else this.#bufferOf(queue).add(tasks);
    return true;
  }

  readonly #republish: Republish = (task, form, onDone) => {
    const done = this.#publishUntilConfirmed(task, form === 'packed' ? this.#packer : this.#deps.bus).then((how) => {
      this.#republishing.delete(done);
      onDone(how);
    });
    this.#republishing.add(done);
  };

  /**
   * The pack stays unacknowledged: requeuing it after each failure would soon reach the delivery limit. Never rejects.
   */
  async #publishUntilConfirmed(task: Delivery, publisher: Pick<Bus, 'publish'>): Promise<Settling> {
    const { clock, emitter } = this.#deps;
    while (!task.lost) {
      const usesDelay = this.#usesDelay;
      try {
        await publisher.publish(this.#copyOf(task.message));
        return 'ack';
      } catch (error) {
        const { code, retryable } = error as Partial<MusterError>;
        if (code === 'BROKER_REFUSED' && !usesDelay) {
          this.#usesDelay = true;
          continue;
        }
        if (this.#isStopped) break;
        reportFailure(emitter, 'give back a packed task', error);
        // An operator can grant a missing permission. Other non-retryable errors are caused by the message.
        if (retryable === false && code !== 'BROKER_REFUSED') return 'reject';
        await sleep(clock, RETRY_DELAY_MS);
      }
    }
    return 'requeue';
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

  /** Returns the buffered tasks to their queues. Resolves once the broker has confirmed them. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const buffer of this.#buffers.values()) buffer.giveBackAll();
    await Promise.all(this.#republishing);
  }
}
