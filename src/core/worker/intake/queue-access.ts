// Isolates queues that the agent's RabbitMQ user may not read. A refused queue looks empty and is retried periodically,
// so the agent keeps serving its other queues, and recovers without a restart once an operator grants access.

import { type FailureEmitter, reportFailure } from '../../../base/async/service.js';
import { ACCESS_REFUSED, causeCode, reason } from '../../../base/bus/amqp-errors.js';
import type { ConsumeOptions, Delivery, Subscription } from '../../../base/bus/port.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Batch, TaskQueues } from '../../queue/deliver/task-queues.js';
import type { Source } from './round-robin.js';

/** RabbitMQ logs an error and closes a channel for each refusal. */
const REFUSED_QUEUE_PROBE_MS = 10_000;
/** A refusal that persists is reported again at this interval, which keeps the alert on failing loops active. */
const REPORT_EVERY_MS = 30_000;

export interface QueueAccessDeps {
  readonly queues: TaskQueues;
  readonly sources: readonly Source[];
  readonly clock: Clock;
  readonly emitter: FailureEmitter;
  readonly agentId: string;
  /** Called when a queue is refused for the first time, or becomes readable again. */
  readonly onChange: () => void;
}

interface Refusal {
  /** undefined: the agent's inbox. */
  readonly capability: string | undefined;
  readonly explanation: string;
  readonly retryAt: number;
}

export class QueueAccess implements TaskQueues {
  readonly #deps: QueueAccessDeps;
  readonly #refusals = new Map<string, Refusal>();
  /** RabbitMQ 4.3.0 requires the permission to configure a queue for an inspection. The refusals, by queue. */
  readonly #uninspectable = new Map<string, unknown>();
  readonly #reportedAt = new Map<string | undefined, number>();

  constructor(deps: QueueAccessDeps) {
    this.#deps = deps;
  }

  /** The cause and the remedy, once for each refused capability. */
  get explanations(): string[] {
    return [...new Map([...this.#refusals.values()].map((one) => [one.capability, one.explanation])).values()];
  }

  isRefused(capability: string): boolean {
    for (const refusal of this.#refusals.values()) if (refusal.capability === capability) return true;
    return false;
  }

  get(queue: string): Promise<Delivery | undefined> {
    return this.#unlessRefused(queue, () => this.#deps.queues.get(queue));
  }

  async take(queue: string, max: number, depth?: number): Promise<Batch> {
    const batch = await this.#unlessRefused(queue, () => this.#deps.queues.take(queue, max, depth));
    return batch ?? { deliveries: [], remaining: 0 };
  }

  async inspect(queue: string): ReturnType<TaskQueues['inspect']> {
    if (this.#retryIn(queue) > 0) return undefined;
    if (this.#uninspectable.has(queue)) throw this.#uninspectable.get(queue);
    try {
      return await this.#deps.queues.inspect(queue);
    } catch (error) {
      if (causeCode(error) === ACCESS_REFUSED) this.#uninspectable.set(queue, error);
      throw error;
    }
  }

  /** Also false if a read is needed: to declare the queue again, to retry a refusal, or instead of an inspection. */
  async isEmpty(queue: string): Promise<boolean> {
    if (this.#retryIn(queue) > 0) return true;
    if (this.#refusals.has(queue)) return false;
    try {
      return (await this.inspect(queue))?.messages === 0;
    } catch (error) {
      if (causeCode(error) !== ACCESS_REFUSED) throw error;
      return false;
    }
  }

  /** A refused subscription starts delivering once the queue is readable. */
  async consume(
    queue: string,
    options: ConsumeOptions,
    onDelivery: (delivery: Delivery) => void,
  ): Promise<Subscription> {
    const { queues, clock, emitter } = this.#deps;
    let { prefetch } = options;
    const subscribe = () => this.#unlessRefused(queue, () => queues.consume(queue, { prefetch }, onDelivery));
    const granted = await subscribe();
    if (granted !== undefined) return granted;

    let retried: Promise<Subscription | undefined> = Promise.resolve(undefined);
    let cancelRetry: Cancel;
    const scheduleRetry = (): void => {
      cancelRetry = clock.after(this.#retryIn(queue) || REFUSED_QUEUE_PROBE_MS, () => {
        retried = subscribe()
          .catch((error) => void reportFailure(emitter, 'intake', error))
          .then((subscription) => {
            if (subscription === undefined) scheduleRetry();
            return subscription;
          });
      });
    };
    scheduleRetry();
    return {
      async cancel() {
        cancelRetry();
        const subscription = await retried;
        // A retry that was in progress may have scheduled another.
        cancelRetry();
        await subscription?.cancel();
      },
      async setPrefetch(count) {
        prefetch = count;
        await (await retried)?.setPrefetch(count);
      },
    };
  }

  #retryIn(queue: string): number {
    const refusal = this.#refusals.get(queue);
    return refusal === undefined ? 0 : Math.max(0, refusal.retryAt - this.#deps.clock.monotonic());
  }

  async #unlessRefused<T>(queue: string, read: () => Promise<T>): Promise<T | undefined> {
    if (this.#retryIn(queue) > 0) return undefined;
    try {
      const result = await read();
      if (this.#refusals.delete(queue)) this.#deps.onChange();
      return result;
    } catch (error) {
      if (causeCode(error) !== ACCESS_REFUSED) throw error;
      this.#refuse(queue, reason((error as Error).cause));
      return undefined;
    }
  }

  #refuse(queue: string, brokerReason: string): void {
    const { sources, clock, emitter, agentId, onChange } = this.#deps;
    const capability = sources.find((source) => source.queue === queue)?.capability;
    const explanation = explain(agentId, capability, brokerReason);
    const now = clock.monotonic();
    const isNew = !this.#refusals.has(queue);
    this.#refusals.set(queue, { capability, explanation, retryAt: now + REFUSED_QUEUE_PROBE_MS });
    if (isNew) onChange();
    if (now - (this.#reportedAt.get(capability) ?? Number.NEGATIVE_INFINITY) < REPORT_EVERY_MS) return;
    this.#reportedAt.set(capability, now);
    emitter.emit('loop.failed', { loop: 'intake', error: explanation });
  }
}

function explain(agentId: string, capability: string | undefined, brokerReason: string): string {
  const [tasks, remedy] =
    capability === undefined
      ? ['the tasks addressed to it', 'Add the agent or its pool to']
      : [`tasks of '${capability}'`, `Add '${capability}' to the capabilities of the agent or its pool in`];
  return (
    `Agent '${agentId}' cannot take ${tasks}: its RabbitMQ user lacks the permission. ` +
    `${remedy} the roster (agents.yaml), then run 'muster access apply'. ` +
    `The agent keeps serving its other queues and needs no restart. RabbitMQ reported: ${brokerReason}.`
  );
}
