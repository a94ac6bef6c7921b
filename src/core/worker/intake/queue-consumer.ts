// The subscription to one queue. Changes apply in order, because each must see the subscription that the previous one
// left.

import type { Delivery, Subscription } from '../../../base/bus/port.js';
import type { TaskQueues } from '../../queue/deliver/task-queues.js';

export class QueueConsumer {
  readonly #queues: TaskQueues;
  readonly #queue: string;
  readonly #onDelivery: (delivery: Delivery) => void;
  #subscription: Subscription | undefined;
  /** undefined after a failure, so that the next change is applied whatever its value. */
  #prefetch: number | undefined = 0;
  #changes = 0;
  #settled: Promise<void> = Promise.resolve();

  constructor(queues: TaskQueues, queue: string, onDelivery: (delivery: Delivery) => void) {
    this.#queues = queues;
    this.#queue = queue;
    this.#onDelivery = onDelivery;
  }

  /** Resolves once all changes so far have been applied or have failed. */
  get settled(): Promise<void> {
    return this.#settled;
  }

  /** 0 cancels the subscription. Returns undefined if nothing changes. */
  setPrefetch(prefetch: number): Promise<void> | undefined {
    if (prefetch === this.#prefetch) return undefined;
    this.#prefetch = prefetch;
    const change = ++this.#changes;
    // A cancel is never skipped: the next subscription needs fresh credit, and returned messages must not come straight
    // back.
    const applied = this.#settled.then(() =>
      prefetch === 0 || change === this.#changes ? this.#apply(prefetch) : undefined,
    );
    this.#settled = applied.catch(() => {
      if (change === this.#changes) this.#prefetch = undefined;
    });
    return applied;
  }

  async #apply(prefetch: number): Promise<void> {
    const subscription = this.#subscription;
    if (prefetch === 0) {
      this.#subscription = undefined;
      await subscription?.cancel();
    } else if (subscription !== undefined) await subscription.setPrefetch(prefetch);
    else this.#subscription = await this.#queues.consume(this.#queue, { prefetch }, this.#onDelivery);
  }
}
