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
/** A consumer is replaced if it has received nothing for this long, and in this many checks the queue had work for it. */
const STARVED_MS = 3000;
const PASSED_OVER_CHECKS = 3;

/** What a consumer is built from. A change returns its messages, which counts towards the queue's delivery limit. */
const shapeOf = (spec: EventTrigger): string => JSON.stringify([spec.name, isOrdered(spec), spec.task.order_key]);

export class QueueReader {
  readonly #instance: TriggerHost;
  readonly #queue: string;
  readonly #spec: EventTrigger;
  readonly #consumer: Consumer;
  #passedOver = 0;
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
  async check(spec: EventTrigger): Promise<void> {
    const { ports, emitter } = this.#instance;
    const before = this.#seen;
    const atMs = ports.clock.monotonic();
    if (before?.problem !== undefined && atMs < before.atMs + PROBLEM_RETRY_MS) return;
    let ready: number | undefined;
    let problem: string | undefined;
    try {
      const hadTurn = await this.#exclusively(async () => {
        const state = await ports.bus.inspect(this.#queue);
        ready = state?.messages;
        problem = await this.#follow(state, spec);
      });
      if (!hadTurn) return;
    } catch (error) {
      problem = problemOf(this.#queue, error);
    }
    this.#seen = { atMs, ready, problem };
    if (problem !== undefined && problem !== before?.problem)
      reportFailure(emitter, LOOP, `trigger ${this.#spec.name}: ${problem}`);
  }

  /**
   * Managers that start together may both lead for a moment. Each would find no consumer and subscribe, which breaks the
   * order. A lease therefore covers the inspection and the subscription. Resolves to false if another manager has it.
   */
  async #exclusively(follow: () => Promise<void>): Promise<boolean> {
    const { ports, config, id } = this.#instance;
    const needsLease = isOrdered(this.#spec) && this.#consumer.isIdle;
    const lease = (ms: number) => ports.subscriptions.lead(`trigger.${this.#spec.name}`, id, ms);
    if (needsLease && !(await lease(config.MUSTER_LEASE_MS))) return false;
    await follow().finally(() => needsLease && lease(0));
    return true;
  }

  /** Resolves to the reason why the queue is not read. */
  async #follow(state: QueueState | undefined, spec: EventTrigger): Promise<string | undefined> {
    const consumer = this.#consumer;
    if (state === undefined) {
      await consumer.unsubscribe();
      return `the queue '${this.#queue}' does not exist in Muster's virtual host; its owner must declare it`;
    }
    // RabbitMQ may end no consumer of a quorum queue that is deleted and immediately declared again.
    const isPassedOver = (state.messages > 0 || state.consumers === 0) && consumer.starvedMs > STARVED_MS;
    this.#passedOver = isPassedOver ? this.#passedOver + 1 : 0;
    if (this.#passedOver >= PASSED_OVER_CHECKS) {
      await consumer.unsubscribe();
      return undefined;
    }
    // This also waits until the broker has taken back the messages of a previous leader.
    if (consumer.isIdle && isOrdered(this.#spec) && state.consumers > 0)
      return `the queue '${this.#queue}' has another consumer; to keep the order, the trigger waits until that has stopped`;
    await consumer.raisePrefetch(prefetchOf(spec), state.messages === 0);
    if (await consumer.subscribe()) return undefined;
    return `the queue '${this.#queue}' is a stream or does not respond. A trigger cannot read a stream; bind a quorum queue beside it, and name that`;
  }
}

function problemOf(queue: string, error: unknown): string {
  const message = errorMessage(error);
  if (!isBrokerDenial(error)) return message;
  // RabbitMQ has one reply code for both.
  return message.includes('in exclusive use')
    ? `the queue '${queue}' has an exclusive consumer; stop that consumer`
    : `the managers may not read the queue '${queue}'; add it to 'queues' of their user in the roster, and run 'muster access apply'`;
}
