// Long polls on a queue of requests or events. Each needs a channel until its deliveries are settled, so their
// number is limited to bound the channels and connections of the process.

import type { Instance } from '../../app/instance.js';
import { deferred } from '../../base/async/deferred.js';
import { onAbort } from '../../base/async/on-abort.js';
import type { Delivery } from '../../base/bus/port.js';
import { Overloaded } from '../../base/errors/http-errors.js';
import { MusterError } from '../../base/errors/muster-error.js';

/** Claims of tasks may use another 1,000 channels. */
const MAX_OPEN = 800;
const MAX_OPEN_PER_AGENT = 100;

export interface PollOptions {
  readonly max: number;
  readonly waitMs: number;
  readonly signal?: AbortSignal | undefined;
}

export interface Batch {
  readonly deliveries: readonly Delivery[];
  /** Call once, when all deliveries are settled. */
  readonly release: () => void;
}

export class QueuePolls {
  readonly #instance: Instance;
  readonly #open = new Map<string, number>();
  #total = 0;

  constructor(instance: Instance) {
    this.#instance = instance;
  }

  /** Waits for at least one message. Undefined: the queue does not exist. Rejects with OVERLOADED. */
  async take(agent: string, queue: string, options: PollOptions): Promise<Batch | undefined> {
    if ((this.#open.get(agent) ?? 0) >= MAX_OPEN_PER_AGENT)
      throw Overloaded('claims of requests and events by this agent', MAX_OPEN_PER_AGENT);
    if (this.#total >= MAX_OPEN) throw Overloaded('claims of requests and events', MAX_OPEN);
    this.#count(agent, 1);
    const release = (): void => this.#count(agent, -1);
    try {
      return { deliveries: await this.#receive(queue, options), release };
    } catch (error) {
      release();
      if (error instanceof MusterError && error.code === 'INVALID_CONFIG') return undefined;
      throw error;
    }
  }

  #count(agent: string, change: 1 | -1): void {
    const open = (this.#open.get(agent) ?? 0) + change;
    if (open === 0) this.#open.delete(agent);
    else this.#open.set(agent, open);
    this.#total += change;
  }

  async #receive(queue: string, { max, waitMs, signal }: PollOptions): Promise<Delivery[]> {
    const { bus, clock } = this.#instance.ports;
    const deliveries: Delivery[] = [];
    const { promise: ended, resolve: end } = deferred();
    const consumer = await bus.consume(queue, { prefetch: max }, (delivery) => {
      deliveries.push(delivery);
      end();
    });
    const cleanUps = [clock.after(waitMs, end), onAbort(signal, end), onAbort(this.#instance.ending, end)];
    await ended;
    for (const cleanUp of cleanUps) cleanUp();
    await consumer.cancel();
    if (signal?.aborted) for (const delivery of deliveries.splice(0)) delivery.requeue();
    return deliveries.filter(({ lost }) => !lost);
  }
}
