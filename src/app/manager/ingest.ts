// Another program can publish a task straight to its capability's queue, where Redis does not know it: nobody could see
// or cancel it until an agent took it. The broker therefore sends a copy to the ingest queue, from which a manager
// stores the task, unless an agent has done so first (docs/internals/adr/0022).
//
// The agent that takes the original stores the task if its claim finds none, and alone dead-letters an invalid one. A
// copy may therefore be dropped at any time: its task is only stored later.

import { reportAndWait } from '../../base/async/retry-call.js';
import { type Loop, repeat, reportFailure, type Service } from '../../base/async/service.js';
import { Turns } from '../../base/async/turns.js';
import { messageMemory } from '../../base/bus/message-memory.js';
import { addressOf, plainKey } from '../../base/bus/names.js';
import type { Delivery, IncomingMessage, Subscription, Topology } from '../../base/bus/port.js';
import { INGEST_PREFETCH, ingestTopology, ingestTtlMs, taskKey } from '../../base/bus/topology.js';
import { TopologyMissing } from '../../base/errors/errors.js';
import { enlist, refusalTime, taskEntry, waitlistFor } from '../../core/policies/backlog/waitlist/entry.js';
import { ticketOf } from '../../core/policies/backlog/waitlist/store.js';
import { toClaim } from '../../core/queue/attempt/claim.js';
import type { TaskToClaim } from '../../core/queue/attempt/claimed.js';
import { classOfKey, isInWrongQueue, storeCopy } from '../../core/queue/attempt/store-copy.js';
import { isWorthRetrying } from '../../core/queue/attempt/store-message.js';
import { HEAD_START_MS, orderedBy } from '../../core/queue/deliver/arrival-order.js';
import { decodeTask } from '../../core/queue/deliver/read-message.js';
import type { Instance } from '../instance.js';
import { HeadStart } from './head-start.js';
import type { HeldMessages } from './held-messages.js';
import { needlessCopies } from './needless-copies.js';

/** The interval for checking whether an operator has declared the queue, if this manager may not. */
const MISSING_MS = 30_000;
/** Well below RabbitMQ's consumer_timeout. */
const MAX_HELD_MS = 300_000;

export const ingest = (instance: Instance, held: HeldMessages): Service => new Ingest(instance, held);

class Ingest implements Service {
  readonly #instance: Instance;
  readonly #held: HeldMessages;
  readonly #turns = new Turns();
  readonly #topology: Topology;
  readonly #headStart: HeadStart;
  readonly #isNeedless: (copy: IncomingMessage) => Promise<boolean>;
  readonly #opening: Loop;
  #subscription: Subscription | undefined;
  #stopped = false;

  constructor(instance: Instance, held: HeldMessages) {
    this.#instance = instance;
    this.#held = held;
    const { ports, config, emitter } = instance;
    this.#topology = ingestTopology(config.MUSTER_PREFIX, config.MUSTER_RETENTION_MS);
    // A copy must not expire while it waits.
    const maxMs = Math.min(HEAD_START_MS, ingestTtlMs(config.MUSTER_RETENTION_MS) / 4);
    this.#headStart = new HeadStart(instance, this.#topology.queues[0]!.name, maxMs);
    this.#isNeedless = needlessCopies(instance);
    held.onFlush = () => this.#headStart.suspend();
    const options = { clock: ports.clock, emitter, everyMs: MISSING_MS, reportsOnce: true };
    this.#opening = repeat('ingest', () => this.#open(), options);
  }

  async start(): Promise<void> {
    // A topology that was applied for another retention period lacks the queue. The loop reports that, and the manager runs without it.
    await this.#open().catch(() => this.#opening.start());
  }

  async #open(): Promise<void> {
    const { ports, config } = this.#instance;
    const { name } = this.#topology.queues[0]!;
    await ports.bus.declare(this.#topology);
    if (config.MUSTER_TOPOLOGY === 'skip' && (await ports.bus.inspect(name)) === undefined)
      throw TopologyMissing(`queue '${name}'`);
    this.#subscription = await ports.bus.consume(name, { prefetch: INGEST_PREFETCH, keepsOrder: true }, (delivery) =>
      this.#held.add(this.#take(delivery)),
    );
    await (this.#stopped ? this.#subscription.cancel() : this.#opening.stop());
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#headStart.suspend();
    await this.#opening.stop();
    await this.#subscription?.cancel();
  }

  /** Never rejects. */
  async #take(delivery: Delivery): Promise<void> {
    const { ports, config } = this.#instance;
    // With its time in the queue, a copy stays younger than the retention period. An older one could store a task again
    // that has finished and been deleted.
    const giveUpAt = ports.clock.now() + Math.min(MAX_HELD_MS, ingestTtlMs(config.MUSTER_RETENTION_MS) / 2);
    await this.#headStart.wait();
    if (this.#stopped) return;
    if (await this.#isNeedless(delivery.message)) {
      this.#headStart.areAgentsAhead = true;
      return void delivery.ack();
    }
    await messageMemory(ports.bus).run('ingest', delivery.message, async () => {
      const task = this.#read(delivery.message);
      if (task === undefined) return void delivery.ack();
      const ordered = orderedBy(task.message);
      // The agent that takes such a task waits for this manager.
      if (ordered.length > 0) this.#headStart.suspend();
      return this.#turns.run([`id ${task.id}`, ...ordered], () => this.#handle(task, delivery, giveUpAt));
    });
  }

  /** Returns undefined for a message that is left to the agent that takes it. */
  #read(message: IncomingMessage): TaskToClaim | undefined {
    // Muster's own messages that were queued before 0.2 lack the mark that keeps them from the tap.
    if (message.appId === 'muster') return undefined;
    try {
      const decoded = decodeTask(message, { maxPayload: this.#instance.config.MUSTER_MAX_PAYLOAD });
      const { capability } = decoded.task;
      const isAddressed = addressOf(message) !== undefined;
      if (!isAddressed && plainKey(message.routingKey) !== taskKey(capability, classOfKey(message))) return undefined;
      return toClaim(this.#instance, message, decoded);
    } catch {
      // The agent finds the same error, and reports it in the dead letter.
      return undefined;
    }
  }

  /** Never rejects. */
  async #handle(task: TaskToClaim, delivery: Delivery, giveUpAt: number): Promise<void> {
    const { ports, emitter } = this.#instance;
    while (ports.clock.now() < giveUpAt) {
      if (delivery.lost || this.#stopped) return;
      try {
        await this.#store(task, delivery.message).catch((error) => this.#waitlist(task, delivery.message, error));
        break;
      } catch (error) {
        if (!isWorthRetrying(error)) break;
        await reportAndWait(ports.clock, emitter, 'ingest', error);
      }
    }
    delivery.ack();
  }

  async #store(task: TaskToClaim, message: IncomingMessage): Promise<void> {
    const { dispatcher } = this.#instance;
    const ready = (await storeCopy(this.#instance, task, message))?.ready;
    if (ready !== undefined && isInWrongQueue(task.message, message)) dispatcher.dispatch([ready]);
  }

  /** Rejects with `refusal` unless it is that of a cap. */
  async #waitlist(task: TaskToClaim, message: IncomingMessage, refusal: unknown): Promise<void> {
    const { ports, emitter } = this.#instance;
    const list = waitlistFor({ task }, refusal);
    if (list === undefined) throw refusal;
    const [since, known] = await Promise.all([
      refusalTime(this.#instance),
      ports.tasks.changeTicket(ticketOf(task), { kind: 'read' }),
    ]);
    if (known !== undefined) return;
    await enlist(this.#instance, list, taskEntry(task, message, since), 'queued').catch((error) => {
      if (isWorthRetrying(error)) throw error;
      reportFailure(emitter, 'waitlist', error);
      return ports.tasks.addOverflow(task.message.capability);
    });
  }
}
