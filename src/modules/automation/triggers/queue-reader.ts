// Keeps a consumer on another application's queue while that is possible, and knows why it is not.
//
// Invariant: the queue is only inspected and consumed. It is never declared, bound, purged or deleted.
import { reportFailure } from '../../../base/async/service.js';
import { isBrokerDenial } from '../../../base/bus/amqp-errors.js';
import type { QueueState } from '../../../base/bus/port.js';
import { errorMessage } from '../../../base/errors/record.js';
import { Consumer, LOOP } from './consumer.js';
import type { EventTrigger } from './contract.js';
import type { TriggerHost } from './ports.js';
import { isOrdered, prefetchOf, queueSource } from './queue-source.js';
import type { QueueReport } from './store.js';

/** RabbitMQ logs each refusal, so a missing queue or permission is checked less often. */
const PROBLEM_RETRY_MS = 3000;

/** What a consumer is built from. The rest of a definition is read again for each message. */
const shapeOf = (spec: EventTrigger): string =>
  JSON.stringify([spec.name, prefetchOf(spec), isOrdered(spec), spec.task.order_key]);

export class QueueReader {
  readonly #instance: TriggerHost;
  readonly #queue: string;
  readonly #spec: EventTrigger;
  readonly #consumer: Consumer;
  /** The result of the latest check. */
  #seen: { readonly atMs: number; readonly ready?: number | undefined; readonly problem?: string } | undefined;

  constructor(instance: TriggerHost, queue: string, spec: EventTrigger) {
    this.#instance = instance;
    this.#queue = queue;
    this.#spec = spec;
    this.#consumer = new Consumer(instance, spec.name, queueSource(instance, queue, spec));
  }

  fits(spec: EventTrigger): boolean {
    return shapeOf(spec) === shapeOf(this.#spec);
  }

  stop(): Promise<void> {
    return this.#consumer.stop();
  }

  stateFor({ name }: EventTrigger): Omit<QueueReport, 'queue'> | undefined {
    // Concurrent callers of set() can both pass its check.
    if (name !== this.#spec.name) return { problem: `the trigger ${this.#spec.name} reads the queue; remove one` };
    return this.#seen && { ready: this.#seen.ready, problem: this.#seen.problem, ...this.#consumer.blocked };
  }

  /** Never rejects. */
  async check(): Promise<void> {
    const { ports, emitter } = this.#instance;
    const before = this.#seen;
    const atMs = ports.clock.monotonic();
    if (before?.problem !== undefined && atMs < before.atMs + PROBLEM_RETRY_MS) return;
    let ready: number | undefined;
    let problem: string | undefined;
    try {
      const state = await ports.bus.inspect(this.#queue);
      ready = state?.messages;
      problem = await this.#follow(state);
    } catch (error) {
      problem = isBrokerDenial(error)
        ? `the managers may not read the queue '${this.#queue}'; add it to 'queues' of their user in the roster, and run 'muster access apply'`
        : errorMessage(error);
    }
    this.#seen = { atMs, ready, problem };
    if (problem !== undefined && problem !== before?.problem)
      reportFailure(emitter, LOOP, `trigger ${this.#spec.name}: ${problem}`);
  }

  /** Resolves to the reason why the queue is not read. */
  async #follow(state: QueueState | undefined): Promise<string | undefined> {
    const consumer = this.#consumer;
    if (state === undefined) {
      await consumer.unsubscribe();
      return `the queue '${this.#queue}' does not exist in Muster's virtual host; its owner must declare it`;
    }
    // This also waits until the broker has taken back the messages of a previous leader.
    if (consumer.isIdle && isOrdered(this.#spec) && state.consumers > 0)
      return `the queue '${this.#queue}' has another consumer, so its order cannot be kept; stop that consumer`;
    await consumer.subscribe();
    if (state.messages === 0) await consumer.restorePrefetch();
    return undefined;
  }
}
