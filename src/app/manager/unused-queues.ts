// Deletes the five queues of each capability that no agent offers any more, and the inboxes of agents that left.
// Otherwise queues would accumulate in fleets that use names like `review-pr-17`. Queues with messages are kept, as are
// those in MUSTER_KEEP_QUEUES. Every manager runs this service, and the store assigns each capability to one manager at
// a time.

import { repeat, type Service } from '../../base/async/service.js';
import { waitForAll } from '../../base/async/wait-for-all.js';
import type { Delivery, IncomingMessage, Subscription } from '../../base/bus/port.js';
import {
  agentAddress,
  deadLetterQueue,
  exchangeName,
  inboxQueue,
  malformedQueue,
  plainKey,
} from '../../base/bus/topology.js';
import { sleep } from '../../base/time/clock.js';
import type { DeadLetterStore } from '../../core/queue/dead-letters/store.js';
import { type AgentQueuesDeps, agentOfInbox, tapQueues, topologiesOf } from '../../core/queue/deliver/agent-queues.js';
import { copyOf } from '../../core/queue/deliver/copy.js';
import { withoutEnded } from '../../core/queue/deliver/parked-tasks.js';
import type { UnneededQueues } from '../../core/registry/store.js';
import type { TaskStore } from '../../core/stores.js';
import type { Instance } from '../instance.js';
import { capabilitiesWithQueues } from './known-queues.js';

const CHECK_MS = 2500;
const CHECK_BATCH_SIZE = 20;
/**
 * How long a manager holds a capability exclusively. A removal takes a second or two, and agents that need the queues
 * wait for it.
 */
const HOLD_MS = 15_000;
/** A removal that takes longer is rolled back, before another manager can start the same one. */
const REMOVAL_TIMEOUT_MS = 10_000;
/** The time allowed for in-flight messages to arrive after a queue is unbound. */
const ARRIVAL_MS = 1000;
/** Queues with dead letters are checked less often, since those wait for an operator. */
const DEAD_LETTERS_RECHECK_MS = 60_000;
/** How long a missing queue is assumed to stay missing, while another queue of its capability has messages. */
const MISSING_MS = 600_000;
const MAX_CACHED = 1000;
/** Agents that join wait for a check, so queues that are never removed are checked less often too. */
const KEPT_RECHECK_MS = 60_000;
const PREFETCH = 200;
/** Messages of finished tasks are removed once they make up this fraction of their queue, or after SWEEP_MS. */
const SWEEP_SHARE = 1 / 10;
const SWEEP_MS = 600_000;
/**
 * While this many tasks end between two checks, a repair is probably under way. A sweep would slow it down, and
 * republish the messages of the tasks that it is about to cancel.
 */
const MANY_ENDED = 1000;

export interface UnusedQueuesDeps extends AgentQueuesDeps {
  readonly tasks: TaskStore;
  readonly letters: DeadLetterStore;
  /** Whether an agent offers the capability now. */
  readonly isOffered: (capability: string) => boolean;
  /** How long a capability must not be offered before its queues are removed. */
  readonly idleMs: number;
  /** Capabilities whose queues must exist even if no agent offers them. */
  readonly kept: readonly string[];
  /**
   * Capabilities that may have queues, but for which the store does not know when they were last needed: see
   * known-queues.ts.
   */
  readonly known: () => Promise<readonly string[]>;
}

interface Usage {
  /** Excludes a non-empty dead-letter queue. */
  readonly existing: string[];
  readonly missing: string[];
  /** Messages plus consumers, excluding the dead-letter queue. */
  used: number;
  /** The extra delay before the next check, if there are dead letters. */
  lettersMs: number;
}

export function unusedQueues(instance: Instance): Service {
  const { ports, emitter, registry, config } = instance;
  return new UnusedQueues({
    ...ports,
    emitter,
    prefix: config.MUSTER_PREFIX,
    idleMs: config.MUSTER_QUEUE_IDLE_MS,
    kept: config.MUSTER_KEEP_QUEUES.split(',').filter((name) => name !== ''),
    isOffered: (capability) => registry.isOfferedNow(capability),
    known: () => capabilitiesWithQueues(instance),
  }).service();
}

export class UnusedQueues {
  readonly #deps: UnusedQueuesDeps;
  /**
   * By capability: when messages of ended tasks were last removed from its queues, or were first found there, and how
   * many the last check left.
   */
  readonly #swept = new Map<string, { readonly since: number; readonly ended: number }>();
  /** By capability: its queues that do not exist, and until when that is assumed. */
  readonly #missing = new Map<string, { readonly queues: readonly string[]; readonly until: number }>();
  /** Whether the capabilities of `known` are in the store. */
  #isKnownStored = false;

  constructor(deps: UnusedQueuesDeps) {
    this.#deps = deps;
  }

  service(): Service {
    const options = { ...this.#deps, everyMs: CHECK_MS, startsWithWait: true, stopWaits: true };
    return repeat('unused queues', (signal) => this.#checkAll(signal), options);
  }

  async #checkAll(signal: AbortSignal): Promise<void> {
    const { agents, idleMs, isOffered, known, kept } = this.#deps;
    if (!this.#isKnownStored) {
      const capabilities = await known();
      await agents.needQueues([...capabilities, ...kept]);
      this.#isKnownStored = true;
      // The queues of the others get their taps when an agent joins.
      for (const name of capabilities) {
        if (isOffered(name) || signal.aborted) continue;
        await tapQueues(this.#deps, name, (await this.#inspect(name, 0)).existing);
      }
    }
    const unneeded = await agents.unneededQueues(idleMs, HOLD_MS, CHECK_BATCH_SIZE);
    await waitForAll(unneeded.map((one) => this.#check(one, signal)));
  }

  /** Removes the queues of a capability if they are empty. If they hold messages of ended tasks, removes those. */
  async #check({ capability, ended }: UnneededQueues, signal: AbortSignal): Promise<void> {
    const { prefix, agents, letters: index } = this.#deps;
    const letters = deadLetterQueue(prefix, capability);
    const isKept = this.#deps.kept.includes(capability);
    if (isKept) await this.#declare(capability);
    const { existing, used, lettersMs } = await this.#inspect(capability, ended);
    if (used > 0) {
      const shouldSweep = this.#shouldSweep(capability, ended, used);
      // Before the sweep, which may take long: agents that need the queues must not wait for it.
      await agents.finishQueueCleanup(capability, { laterMs: 0, swept: shouldSweep });
      if (shouldSweep) for (const queue of existing) if (queue !== letters) await this.#sweep(queue, signal);
      return;
    }
    if (isKept) {
      await agents.finishQueueCleanup(capability, { laterMs: KEPT_RECHECK_MS, swept: true });
      return;
    }
    // The agent has no address yet if it came and left while no manager ran.
    const agentId = agentOfInbox(capability);
    if (agentId !== undefined) await this.#deps.bus.declare(agentAddress(prefix, agentId), 'once');
    const removed = existing.length === 0 || (await this.#remove(capability, existing));
    const found = removed && lettersMs === 0 ? 'gone' : { laterMs: lettersMs, swept: removed };
    if (found === 'gone') await index.forgetSuccess(capability);
    // An agent that offers the capability may have joined during the removal.
    if (await agents.finishQueueCleanup(capability, found)) await this.#declare(capability);
  }

  /**
   * RabbitMQ logs an error for each inspection of a missing queue. Those queues are skipped if the others already show
   * that there is nothing to remove or sweep.
   */
  async #inspect(capability: string, ended: number): Promise<Usage> {
    const now = this.#deps.clock.monotonic();
    const known = this.#missing.get(capability);
    if (known !== undefined && now < known.until && ended === 0) {
      const usage = await this.#usageOf(capability, known.queues);
      if (usage.used > 0 || (usage.lettersMs > 0 && usage.existing.length === 0)) return usage;
    }
    const usage = await this.#usageOf(capability, []);
    if (this.#missing.size >= MAX_CACHED) this.#missing.clear();
    if (usage.missing.length === 0 || usage.used + usage.lettersMs === 0) this.#missing.delete(capability);
    else this.#missing.set(capability, { queues: usage.missing, until: now + MISSING_MS });
    return usage;
  }

  async #usageOf(capability: string, skipped: readonly string[]): Promise<Usage> {
    const { bus, prefix } = this.#deps;
    const letters = deadLetterQueue(prefix, capability);
    const usage: Usage = { existing: [], missing: [], used: 0, lettersMs: 0 };
    for (const queue of topologiesOf(prefix, capability).flatMap((part) => part.queues.map(({ name }) => name))) {
      // The capability 'unknown' shares its dead-letter queue with malformed messages, and every process needs that.
      if (queue === malformedQueue(prefix)) continue;
      const state = skipped.includes(queue) ? undefined : await bus.inspect(queue);
      if (state === undefined) usage.missing.push(queue);
      else if (queue === letters && state.messages > 0) usage.lettersMs = DEAD_LETTERS_RECHECK_MS;
      else usage.existing.push(queue);
      if (state !== undefined && queue !== letters) usage.used += state.messages + state.consumers;
    }
    return usage;
  }

  /** Removes the queues if they are empty and unused. Otherwise restores them, and resolves to false. */
  async #remove(capability: string, queues: readonly string[]): Promise<boolean> {
    const { bus, clock, prefix, emitter } = this.#deps;
    const giveUpAt = clock.monotonic() + REMOVAL_TIMEOUT_MS;
    const bindings = topologiesOf(prefix, capability).flatMap((topology) =>
      topology.bindings.filter(({ queue }) => queues.includes(queue)),
    );
    const taps = topologiesOf(prefix, capability).flatMap((topology) => topology.taps ?? []);
    const late: Delivery[] = [];
    const consumers: Subscription[] = [];
    let isUnused = false;
    try {
      // From now on, new tasks of this capability are parked: see core/queue/deliver/parked-tasks.ts.
      await bus.unbind(bindings, taps);
      for (const queue of queues)
        consumers.push(await bus.consume(queue, { prefetch: PREFETCH }, (delivery) => void late.push(delivery)));
      await this.#pause(ARRIVAL_MS);
      const states = await Promise.all(queues.map((queue) => bus.inspect(queue)));
      // Expect only this consumer. Zero means that the queue did not report real counts. Two means that an agent is
      // using it, and may hold an unsettled message.
      isUnused = late.length === 0 && states.every((state) => state?.messages === 0 && state.consumers === 1);
      // An agent that rejoins after a lost lease does not wait for the end of a removal, and may fetch single messages
      // without a consumer.
      if (isUnused && (await this.#isInUse(capability))) isUnused = false;
    } finally {
      await Promise.all(consumers.map((consumer) => consumer.cancel()));
      if (!isUnused || late.length > 0 || clock.monotonic() > giveUpAt) {
        isUnused = false;
        const declared = this.#declare(capability);
        await Promise.allSettled([declared]);
        await waitForAll([declared, ...late.map((delivery) => this.#republishOrRequeue(delivery))]);
      }
    }
    if (!isUnused) return false;
    for (const queue of queues) await bus.removeQueue(queue);
    if (!capability.includes(':')) emitter.emit('queue.removed', { capability, queues: queues.length });
    return true;
  }

  async #isInUse(name: string): Promise<boolean> {
    const agentId = agentOfInbox(name);
    if (agentId === undefined) return this.#deps.isOffered(name);
    const agent = await this.#deps.agents.find(agentId);
    return agent !== undefined && agent.status !== 'offline';
  }

  #shouldSweep(capability: string, ended: number, used: number): boolean {
    if (ended === 0) {
      this.#swept.delete(capability);
      return false;
    }
    const now = this.#deps.clock.monotonic();
    const last = this.#swept.get(capability) ?? { since: now, ended: 0 };
    const isStillEnding = ended - last.ended >= MANY_ENDED;
    const shouldSweep = (ended >= used * SWEEP_SHARE && !isStillEnding) || now - last.since >= SWEEP_MS;
    this.#swept.set(capability, shouldSweep ? { since: now, ended: 0 } : { since: last.since, ended });
    return shouldSweep;
  }

  /**
   * Makes one pass over a queue. Drops the messages of finished tasks, and republishes the others in order. It fetches
   * a counted number of messages, because a consumer would also receive the copies.
   */
  async #sweep(queue: string, signal: AbortSignal): Promise<void> {
    const { bus } = this.#deps;
    let left = (await bus.inspect(queue))?.messages ?? 0;
    let copies = 0;
    while (left > 0 && !signal.aborted) {
      const batch: Delivery[] = [];
      try {
        while (left > 0 && batch.length < PREFETCH && !signal.aborted) {
          const delivery = await bus.get(queue);
          if (delivery !== undefined) batch.push(delivery);
          // An agent may have joined and taken some messages.
          left = Math.min(left - 1, (delivery?.behind ?? 0) - copies);
        }
        copies += await this.#dropEnded(batch);
      } finally {
        // Has no effect on settled deliveries.
        for (const delivery of batch) delivery.requeue();
      }
    }
  }

  /** Settles the deliveries. Resolves to the number of messages that it republished. */
  async #dropEnded(batch: readonly Delivery[]): Promise<number> {
    const { tasks, emitter } = this.#deps;
    // While the store is unavailable, all messages are kept.
    const remainders = await Promise.all(
      batch.map(({ message }) => withoutEnded(tasks, message).catch(() => ({ rest: [message], ended: [] }))),
    );
    await waitForAll(
      batch.map(async (delivery, i) => {
        const { rest, ended } = remainders[i]!;
        await this.#republish(delivery, rest);
        for (const { task, state } of ended)
          emitter.emit('task.duplicate', { task, capability: capabilityOf(delivery), state });
      }),
    );
    return remainders.flatMap(({ rest }) => rest).length;
  }

  /**
   * Publishes a message again, to the end of the queue that it came from. Rejects if that fails: then the delivery is
   * not settled.
   */
  async #republish(delivery: Delivery, messages: readonly IncomingMessage[] = [delivery.message]): Promise<void> {
    const { bus, prefix } = this.#deps;
    const { queue, routingKey } = delivery.message;
    const inbox = inboxQueue(prefix, '');
    // For a task queue the routing key is the queue's name without the prefix. The message's own key may differ, if it
    // came without an exchange.
    const [exchange, key] = queue.startsWith(deadLetterQueue(prefix, ''))
      ? [exchangeName(prefix, 'dlx'), plainKey(routingKey)]
      : queue.startsWith(inbox)
        ? [exchangeName(prefix, 'agent'), queue.slice(inbox.length)]
        : [exchangeName(prefix, 'task'), queue.slice(prefix.length + 1)];
    await waitForAll(messages.map((message) => bus.publish(copyOf({ message }, exchange, key))));
    delivery.ack();
  }

  async #republishOrRequeue(delivery: Delivery): Promise<void> {
    try {
      await this.#republish(delivery);
    } catch (error) {
      // An unsettled message could not be delivered to anyone while this manager runs.
      delivery.requeue();
      throw error;
    }
  }

  #pause(ms: number): Promise<void> {
    return sleep(this.#deps.clock, ms);
  }

  async #declare(capability: string): Promise<void> {
    const { bus, agents, prefix } = this.#deps;
    for (const topology of topologiesOf(prefix, capability)) await bus.declare(topology, 'once');
    if (agentOfInbox(capability) === undefined) await agents.announceQueues([capability]);
  }
}

const capabilityOf = ({ message }: Delivery): string => message.queue.split('.').at(-2) ?? '';
