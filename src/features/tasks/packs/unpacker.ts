// Reads queues of tasks for the agents of this process. They get one delivery for each task, also if it came in a pack (docs/adr/0016).
import { LADDER_UNIT_MS } from '../../../base/bus/delay-ladder.js';
import { COPY_HEADER } from '../../../base/bus/names.js';
import type { Bus, ConsumeOptions, Delivery, IncomingMessage, Subscription } from '../../../base/bus/port.js';
import { exchangeName, ladderEntrance, plainKey } from '../../../base/bus/topology.js';
import { type Clock, sleep } from '../../../base/clock.js';
import type { MusterError } from '../../../base/muster-error.js';
import { reportFailure } from '../../../base/service.js';
import type { Emitter } from '../../../telemetry/emitter.js';
import { deliveriesOf, type Republish, type Settling } from './delivery.js';
import { PackLine } from './line.js';
import { unpack } from './message.js';

const RETRY_MS = 500;

/** What agents need of the bus to take tasks. */
export interface TaskQueues extends Pick<Bus, 'consume' | 'inspect'> {
  get(queue: string): Promise<Delivery | undefined>;
}

export interface UnpackerParts {
  readonly bus: Bus;
  readonly clock: Clock;
  readonly prefix: string;
  readonly emitter: Emitter;
}

export class Unpacker implements TaskQueues {
  readonly #parts: UnpackerParts;
  /** By queue. */
  readonly #lines = new Map<string, PackLine>();
  readonly #republishing = new Set<Promise<void>>();
  /** The broker's user of this process may not submit tasks. It may retry them, so they go back by way of the shortest delay. */
  #usesDelay = false;
  #isStopped = false;

  constructor(parts: UnpackerParts) {
    this.#parts = parts;
  }

  async get(queue: string): Promise<Delivery | undefined> {
    for (;;) {
      const task = this.#lines.get(queue)?.next();
      if (task !== undefined) return task;
      const delivery = await this.#parts.bus.get(queue);
      if (delivery === undefined || !this.#open(delivery)) return delivery;
    }
  }

  async consume(
    queue: string,
    options: ConsumeOptions,
    onDelivery: (delivery: Delivery) => void,
  ): Promise<Subscription> {
    const subscription = await this.#parts.bus.consume(queue, options, (delivery) => {
      if (!this.#open(delivery)) onDelivery(delivery);
    });
    const consumer = { prefetch: options.prefetch, onDelivery };
    const line = this.#lineOf(queue);
    const leave = line.join(consumer);
    return {
      cancel: () => {
        leave();
        if (this.#lines.get(queue)?.isUnused === true) this.#lines.delete(queue);
        return subscription.cancel();
      },
      setPrefetch: (prefetch) => {
        consumer.prefetch = prefetch;
        line.deliverSoon();
        return subscription.setPrefetch(prefetch);
      },
    };
  }

  /** Tasks that wait in this process count as messages. */
  async inspect(queue: string): ReturnType<Bus['inspect']> {
    const state = await this.#parts.bus.inspect(queue);
    return state && { ...state, messages: state.messages + (this.#lines.get(queue)?.size ?? 0) };
  }

  #lineOf(queue: string): PackLine {
    const line = this.#lines.get(queue) ?? new PackLine(this.#parts.clock);
    this.#lines.set(queue, line);
    return line;
  }

  /** false: it is no pack. */
  #open(delivery: Delivery): boolean {
    const { queue, redelivered } = delivery.message;
    const messages = unpack(delivery.message);
    if (messages === undefined) return false;
    const tasks = deliveriesOf(delivery, messages, this.#republish);
    // One of its tasks may have killed an agent. The others must not reach the delivery limit of the queue with it.
    if (redelivered || this.#isStopped) for (const task of tasks) task.requeue();
    else this.#lineOf(queue).add(tasks);
    return true;
  }

  readonly #republish: Republish = (task, onDone) => {
    const done = this.#publishUntilConfirmed(task).then((how) => {
      this.#republishing.delete(done);
      onDone(how);
    });
    this.#republishing.add(done);
  };

  /** The pack is kept meanwhile: if it were requeued after each failure, it would soon reach the delivery limit. Never rejects. */
  async #publishUntilConfirmed(task: Delivery): Promise<Settling> {
    const { clock, emitter } = this.#parts;
    while (!task.lost) {
      const usesDelay = this.#usesDelay;
      try {
        await this.#publish(task.message);
        return 'ack';
      } catch (error) {
        const { code, retryable } = error as Partial<MusterError>;
        if (code === 'BROKER_REFUSED' && !usesDelay) {
          this.#usesDelay = true;
          continue;
        }
        if (this.#isStopped) break;
        reportFailure(emitter, 'give back a packed task', error);
        if (retryable === false) return 'reject';
        await sleep(clock, RETRY_MS);
      }
    }
    return 'requeue';
  }

  #publish(message: IncomingMessage): Promise<void> {
    const { bus, clock, prefix } = this.#parts;
    const routingKey = plainKey(message.routingKey);
    const address = this.#usesDelay
      ? ladderEntrance(prefix, LADDER_UNIT_MS, routingKey)
      : { exchange: exchangeName(prefix, 'task'), routingKey };
    const headers = message.redelivered ? { ...message.headers, [COPY_HEADER]: clock.now() } : message.headers;
    return bus.publish({ ...message, ...address, headers });
  }

  /** Gives back the tasks that wait here. Resolves once the broker has them. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const line of this.#lines.values()) line.giveBack();
    await Promise.all(this.#republishing);
  }
}
