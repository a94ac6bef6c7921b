// Drains the queues of topic triggers that were removed or given another topic.
//
// Invariant: such a queue is deleted only when it is unbound and empty. The events in it that match the trigger's last
// definition become dead letters, since the current definition was not written for them.
import { waitForAll } from '../../../base/async/wait-for-all.js';
import { SubscriptionQueue } from '../../../core/messaging/subscriptions/subscription-queue.js';
import { Consumer } from './consumer.js';
import type { TriggerHost } from './ports.js';
import { subscriptionOf } from './rules.js';
import type { StoredTrigger } from './store.js';
import { topicSource } from './topic-source.js';

/** A manager that stops reading returns its events after its consumer has gone, so one check is not enough. */
const EMPTY_CHECKS = 3;

interface Drain {
  readonly consumer: Consumer;
  emptyChecks: number;
}

export async function unbindTopic(instance: TriggerHost, trigger: StoredTrigger): Promise<void> {
  const { when } = trigger.spec;
  const own = new SubscriptionQueue(instance, subscriptionOf(trigger));
  if (!('topic' in when)) return;
  await instance.ports.bus.unbind(own.topology([when.topic]).bindings);
  await instance.ports.subscriptions.changeReaders(own.name, { unbound: [when.topic] });
}

export class RetiredQueues {
  readonly #instance: TriggerHost;
  /** By subscription. */
  readonly #drains = new Map<string, Drain>();

  constructor(instance: TriggerHost) {
    this.#instance = instance;
  }

  /** `retired`: those that this manager is to drain. */
  async turn(retired: readonly StoredTrigger[]): Promise<void> {
    await this.stop(retired.map(subscriptionOf));
    await waitForAll(retired.map((trigger) => this.#drain(trigger)));
  }

  async stop(except: readonly string[] = []): Promise<void> {
    for (const [name, { consumer }] of this.#drains) {
      if (except.includes(name)) continue;
      this.#drains.delete(name);
      await consumer.stop();
    }
  }

  async #drain(trigger: StoredTrigger): Promise<void> {
    const instance = this.#instance;
    const { bus, triggers } = instance.ports;
    const own = new SubscriptionQueue(instance, subscriptionOf(trigger));
    const state = await bus.inspect(own.queue);
    if (state === undefined) return triggers.forgetRetired(trigger);
    let drain = this.#drains.get(own.name);
    if (drain === undefined) {
      await unbindTopic(instance, trigger);
      const source = { ...topicSource(instance, own.queue), retired: trigger };
      drain = { consumer: new Consumer(instance, trigger.spec.name, source), emptyChecks: 0 };
      this.#drains.set(own.name, drain);
    }
    const isEmpty = state.messages === 0 && state.consumers <= 1 && drain.consumer.starvedMs > 0;
    drain.emptyChecks = isEmpty ? drain.emptyChecks + 1 : 0;
    if (drain.emptyChecks < EMPTY_CHECKS) return void (await drain.consumer.subscribe());
    this.#drains.delete(own.name);
    await drain.consumer.stop();
    await bus.removeQueue(own.queue);
    await triggers.forgetRetired(trigger);
  }
}
