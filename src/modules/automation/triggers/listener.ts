// Keeps one consumer for each trigger that reads a queue, and reports what waits behind them.
//
// A topic trigger has a durable queue of its own, which all managers consume. A queue trigger reads the queue of another
// application. Only the leader consumes that one, because it cannot be declared with a single active consumer.
import { repeat, type Service } from '../../../base/async/service.js';
import { waitForAll } from '../../../base/async/wait-for-all.js';
import {
  announceReader,
  declareSubscription,
  SubscriptionQueue,
} from '../../../core/messaging/subscriptions/subscription-queue.js';
import { Consumer, LOOP } from './consumer.js';
import type { EventTrigger } from './contract.js';
import type { TriggerHost } from './ports.js';
import { QueueReader } from './queue-reader.js';
import { RetiredQueues } from './retired-queues.js';
import { hasEvents, queueOf, subscriptionOf } from './rules.js';
import { type QueueReport, type QueueReports, REPORTS_KEEP_MS, type StoredTrigger } from './store.js';
import { topicSource } from './topic-source.js';

const INTERVAL_MS = 1000;
/** Deletes the queue of a trigger that Redis has lost. */
const QUEUE_EXPIRES_MS = 30 * 86_400_000;

type Listening = StoredTrigger<EventTrigger>;

export function triggerListener(instance: TriggerHost): Service {
  const { ports, emitter } = instance;
  const listener = new Listener(instance);
  const options = { clock: ports.clock, emitter, everyMs: INTERVAL_MS, reportsOnce: true };
  const loop = repeat(LOOP, (signal) => listener.turn(signal), options);
  return {
    start: () => loop.start(),
    async stop() {
      await loop.stop();
      await listener.stop();
    },
  };
}

class Listener {
  readonly #instance: TriggerHost;
  /** Both by the name of the queue. */
  readonly #topics = new Map<string, { readonly consumer?: Consumer; readonly trigger: Listening }>();
  readonly #queues = new Map<string, QueueReader>();
  readonly #retired: RetiredQueues;
  #reported = { text: '{}', atMs: 0 };

  constructor(instance: TriggerHost) {
    this.#instance = instance;
    this.#retired = new RetiredQueues(instance);
  }

  async turn(signal: AbortSignal): Promise<void> {
    const { ports, isLeader } = this.#instance;
    // In this order, since a trigger is recorded as retired before it changes.
    const recorded = isLeader ? await ports.triggers.retired() : [];
    const all = (await ports.triggers.list()).filter(hasEvents);
    const retired = recorded.filter((old) => !all.some((one) => subscriptionOf(one) === subscriptionOf(old)));
    if (signal.aborted) return;
    try {
      await waitForAll([...this.#followTopics(all, signal), ...this.#followQueues(all), this.#retired.turn(retired)]);
    } finally {
      if (this.#instance.isLeader && !signal.aborted) await this.#report(all);
    }
  }

  async stop(): Promise<void> {
    const consumers = [...this.#topics.values()].flatMap(({ consumer }) => consumer ?? []);
    const stopping = [...consumers, ...this.#queues.values(), this.#retired].map((one) => one.stop());
    this.#topics.clear();
    this.#queues.clear();
    await Promise.all(stopping);
  }

  #followTopics(all: readonly Listening[], signal: AbortSignal): Promise<void>[] {
    const wanted = new Set<string>();
    const changes: Promise<void>[] = [];
    for (const trigger of all) {
      const { when } = trigger.spec;
      if (!('topic' in when)) continue;
      const queue = new SubscriptionQueue(this.#instance, subscriptionOf(trigger));
      wanted.add(queue.queue);
      changes.push(this.#followTopic(trigger, when.topic, queue, signal));
    }
    for (const queue of this.#topics.keys()) if (!wanted.has(queue)) changes.push(this.#leaveTopic(queue));
    return changes;
  }

  async #followTopic(trigger: Listening, topic: string, own: SubscriptionQueue, signal: AbortSignal): Promise<void> {
    const instance = this.#instance;
    const { name } = trigger.spec;
    let consumer = this.#topics.get(own.queue)?.consumer;
    if (consumer === undefined) {
      await declareSubscription(instance, own.topology([topic], QUEUE_EXPIRES_MS));
      await instance.ports.subscriptions.changeReaders(own.name, { bound: [topic] });
      await announceReader(instance, [topic]);
      if (signal.aborted) return;
      consumer = new Consumer(instance, name, topicSource(instance, own.queue));
    }
    this.#topics.set(own.queue, { consumer, trigger });
    await consumer.subscribe();
    if (trigger.isSubscribed !== true && !signal.aborted)
      await instance.ports.triggers.swap(name, trigger, { ...trigger, isSubscribed: true });
  }

  /** Repeated until the queue has been drained and deleted. */
  async #leaveTopic(queue: string): Promise<void> {
    const { triggers, bus } = this.#instance.ports;
    const { consumer, trigger } = this.#topics.get(queue)!;
    this.#topics.set(queue, { trigger });
    await consumer?.stop();
    if ((await triggers.retired()).some((old) => subscriptionOf(old) === subscriptionOf(trigger))) return;
    // A trigger can also vanish without a call of the client, such as in the erasure of its tenant.
    if ((await bus.inspect(queue)) !== undefined) return triggers.retire(trigger);
    // Otherwise this process would declare it again when it reconnects.
    await bus.removeQueue(queue);
    this.#topics.delete(queue);
  }

  #followQueues(all: readonly Listening[]): Promise<void>[] {
    const wanted = new Map<string, EventTrigger>();
    for (const { spec } of this.#instance.isLeader ? all : [])
      if ('queue' in spec.when && !wanted.has(spec.when.queue)) wanted.set(spec.when.queue, spec);
    const queues = new Set([...this.#queues.keys(), ...wanted.keys()]);
    return [...queues].map((queue) => this.#followQueue(queue, wanted.get(queue)));
  }

  /** A reader that no longer fits is replaced in the next turn, when the broker has taken its messages back. */
  async #followQueue(queue: string, spec: EventTrigger | undefined): Promise<void> {
    const reader = this.#queues.getOrInsertComputed(queue, () => new QueueReader(this.#instance, queue, spec!));
    if (spec !== undefined && reader.fits(spec)) return reader.check(spec);
    await reader.stop();
    this.#queues.delete(queue);
  }

  async #report(all: readonly Listening[]): Promise<void> {
    const { clock, triggers } = this.#instance.ports;
    const entries = all.map((trigger) => [trigger.spec.name, this.#reportOf(trigger)] as const);
    const reports = Object.fromEntries(entries.filter(([, report]) => report !== undefined)) as QueueReports;
    const text = JSON.stringify(reports);
    const isExpiring = text !== '{}' && clock.monotonic() - this.#reported.atMs > REPORTS_KEEP_MS / 3;
    if (text === this.#reported.text && !isExpiring) return;
    await triggers.setReports(reports);
    this.#reported = { text, atMs: clock.monotonic() };
  }

  #reportOf(trigger: Listening): QueueReport | undefined {
    const queue = queueOf(this.#instance.config.MUSTER_PREFIX, trigger);
    if (queue === undefined) return undefined;
    const state = this.#queues.get(queue)?.stateFor(trigger.spec) ?? this.#topics.get(queue)?.consumer?.blocked;
    return state && { queue, ...state };
  }
}
