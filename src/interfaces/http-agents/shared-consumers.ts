// Shares one consumer per queue among all long polls of this process, since a consumer needs a channel and a connection
// has only about 2,000. Each message goes to the poll that has waited longest. A queue without waiting polls has no
// consumer.

import { reportAndWait } from '../../base/async/retry-call.js';
import type { Delivery } from '../../base/bus/port.js';
import type { Cancel, Clock } from '../../base/time/clock.js';
import type { Emitter } from '../../core/emitter.js';
import type { TaskQueues } from '../../core/queue/deliver/task-queues.js';

/** A poll that waits for messages from one or more queues. */
export interface QueueWaiter {
  /** Whether the poll is handling a message from any of its queues. */
  readonly busy: boolean;
  /** Resolves when the poll can handle the next message, or has left. Never rejects. */
  handle(delivery: Delivery): Promise<void>;
}

interface SharedQueue {
  readonly queue: string;
  readonly waiters: Set<QueueWaiter>;
  /** Messages that arrived while all waiters were busy. */
  pending: Delivery[];
  /** Called when the last waiter leaves. */
  onEmpty: () => void;
}

export class SharedConsumers {
  readonly #deps: { readonly queues: TaskQueues; readonly clock: Clock; readonly emitter: Emitter };
  readonly #queues = new Map<string, SharedQueue>();
  /** Queues with pending messages. */
  readonly #pending = new Set<SharedQueue>();

  constructor(deps: { readonly queues: TaskQueues; readonly clock: Clock; readonly emitter: Emitter }) {
    this.#deps = deps;
  }

  /** Passes messages of the queue to the waiter, until the returned function is called. */
  join(queue: string, waiter: QueueWaiter): Cancel {
    const known = this.#queues.get(queue);
    const shared = known ?? { queue, waiters: new Set(), pending: [], onEmpty: () => undefined };
    shared.waiters.add(waiter);
    if (known === undefined) {
      this.#queues.set(queue, shared);
      void this.#consume(shared);
    }
    this.#distribute(shared);
    return () => {
      shared.waiters.delete(waiter);
      this.#distribute(shared);
    };
  }

  /** Consumes the queue until it has no waiters. */
  async #consume(shared: SharedQueue): Promise<void> {
    const { queues, clock, emitter } = this.#deps;
    const { queue } = shared;
    while (shared.waiters.size > 0) {
      const empty = new Promise<void>((resolve) => {
        shared.onEmpty = resolve;
      });
      try {
        const subscription = await queues.consume(queue, { prefetch: 1 }, (delivery) => {
          shared.pending.push(delivery);
          this.#distribute(shared);
        });
        if (shared.waiters.size > 0) await empty;
        await subscription.cancel();
      } catch (error) {
        await reportAndWait(clock, emitter, `wait at ${queue}`, error);
      }
    }
    this.#queues.delete(queue);
  }

  /** Call when a waiter is no longer busy. */
  distributePending(): void {
    for (const shared of [...this.#pending]) this.#distribute(shared);
  }

  #distribute(shared: SharedQueue): void {
    if (shared.waiters.size === 0) {
      for (const delivery of shared.pending.splice(0)) delivery.requeue();
      shared.onEmpty();
    }
    while (shared.pending.length > 0) {
      const free = [...shared.waiters].find((waiter) => !waiter.busy);
      if (free === undefined) break;
      void free.handle(shared.pending.shift()!).then(() => this.distributePending());
    }
    if (shared.pending.length > 0) this.#pending.add(shared);
    else this.#pending.delete(shared);
  }
}
