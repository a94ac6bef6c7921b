// Another program can publish a task straight to its capability's queue, where Redis does not know it: nobody could see
// or cancel it until an agent took it. The broker therefore sends a copy to the ingest queue, from which a manager
// stores the task, unless an agent has done so first (docs/internals/adr/0022).
// Published runs are copied too, and this manager stores those that replace another.
//
// Invariant: a copy is acknowledged only once its task is stored, waitlisted or refused. The agent that takes the
// original dead-letters a refused task, unless only this manager can see the refusal.

import { batched } from '../../base/async/batch.js';
import { reportAndWait } from '../../base/async/retry-call.js';
import { type Loop, repeat, reportFailure, type Service } from '../../base/async/service.js';
import { Turns } from '../../base/async/turns.js';
import { messageMemory } from '../../base/bus/message-memory.js';
import { exchangeName, ingestQueue, oldIngestQueues, priorityOfKey } from '../../base/bus/names.js';
import type { Delivery, IncomingMessage, Subscription } from '../../base/bus/port.js';
import { isRanked, rankRefusal, withoutRank } from '../../base/bus/rank.js';
import { INGEST_PREFETCH, refusedTopology } from '../../base/bus/topology.js';
import { TopologyMissing } from '../../base/errors/errors.js';
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { enlist, refusalTime, taskEntry, waitlistFor } from '../../core/policies/backlog/waitlist/entry.js';
import { ticketOf } from '../../core/policies/backlog/waitlist/store.js';
import { toClaim } from '../../core/queue/attempt/claim.js';
import type { TaskToClaim } from '../../core/queue/attempt/claimed.js';
import { hasKeyOf, storeCopy } from '../../core/queue/attempt/store-copy.js';
import { DEFERRED_MS, isWorthRetrying } from '../../core/queue/attempt/store-message.js';
import { malformedLetter } from '../../core/queue/dead-letters/message.js';
import { HEAD_START_MS, NEVER, OutOfTurn, orderedBy, turnsOf } from '../../core/queue/deliver/arrival-order.js';
import { decodeTask } from '../../core/queue/deliver/read-message.js';
import type { Turn } from '../../core/queue/submit/store.js';
import { BATCH } from '../../core/queue/task/connection.js';
import type { RunSpec } from '../../core/tasks/contract.js';
import { submitInOrder } from '../../core/tasks/submit/published-run.js';
import { isQueueHandled } from '../../core/tasks/unstored.js';
import type { Instance } from '../instance.js';
import { readRun } from './gateway.js';
import { HeadStart } from './head-start.js';
import type { HeldMessages } from './held-messages.js';
import { needlessCopies } from './needless-copies.js';

/** The interval for checking whether an operator has declared the queue, if this manager may not. */
const MISSING_MS = 30_000;
/** The interval for checking whether the queue of an earlier release is empty. */
const DRAINING_MS = 250;

interface Copy {
  readonly task: TaskToClaim;
  readonly delivery: Delivery;
}

function replacingRun(message: IncomingMessage): RunSpec | undefined {
  try {
    const run = readRun(message);
    return run.unique?.replace === true ? run : undefined;
  } catch {
    // The manager that takes the original finds the same error, and reports it.
    return undefined;
  }
}

export const ingest = (instance: Instance, held: HeldMessages): Service => new Ingest(instance, held);

class Ingest implements Service {
  readonly #instance: Instance;
  readonly #held: HeldMessages;
  readonly #turns = new Turns();
  readonly #headStart: HeadStart;
  readonly #isNeedless: (copy: IncomingMessage) => Promise<boolean>;
  /** One batch at a time, each small enough for one script call. */
  readonly #storeInOrder = batched(BATCH.eager, (copies: readonly Copy[]) => this.#storeAll(copies), 1);
  readonly #opening: Loop;
  #reading: { readonly queue: string; readonly subscription: Subscription } | undefined;
  #stopped = false;

  constructor(instance: Instance, held: HeldMessages) {
    this.#instance = instance;
    this.#held = held;
    const { ports, config, emitter } = instance;
    // The record of a task should outlast the wait of its copy.
    const maxMs = Math.min(HEAD_START_MS, config.MUSTER_RETENTION_MS / 8);
    this.#headStart = new HeadStart(instance, ingestQueue(config.MUSTER_PREFIX), maxMs);
    this.#isNeedless = needlessCopies(instance);
    held.onHurry = () => this.#headStart.suspend();
    const options = { clock: ports.clock, emitter, everyMs: MISSING_MS, reportsOnce: true };
    this.#opening = repeat('ingest', () => this.#open(), options);
  }

  async start(): Promise<void> {
    const { ports, config, emitter } = this.#instance;
    await ports.bus
      .declare(refusedTopology(config.MUSTER_PREFIX, DEFERRED_MS))
      .catch((error) => reportFailure(emitter, 'ingest', error));
    // The loop reports an error, and the manager runs without the queue meanwhile.
    const againInMs = await this.#open().catch(() => MISSING_MS);
    if (againInMs !== undefined) void this.#opening.start();
  }

  /** Resolves to the time until the next call, or to undefined once this manager reads the ingest queue. */
  async #open(): Promise<number | undefined> {
    const { ports, config } = this.#instance;
    const { MUSTER_PREFIX: prefix } = config;
    if ((await ports.bus.inspect(ingestQueue(prefix))) === undefined)
      throw TopologyMissing(`queue '${ingestQueue(prefix)}'`);
    // Their copies are older.
    for (const queue of oldIngestQueues(prefix, config.MUSTER_RETENTION_MS)) {
      if ((await ports.bus.inspect(queue)) === undefined) continue;
      await ports.bus.unbind([{ exchange: exchangeName(prefix, 'ingest'), queue, routingKey: '' }]);
      await this.#read(queue);
      if (!(await isQueueHandled(this.#instance, queue))) return DRAINING_MS;
      await this.#read(undefined);
      await ports.bus.removeQueue(queue);
    }
    await this.#read(ingestQueue(prefix));
    void this.#opening.stop();
    return undefined;
  }

  /** Consumes this queue, and no other. */
  async #read(queue: string | undefined): Promise<void> {
    if (this.#reading?.queue === queue) return;
    await this.#reading?.subscription.cancel();
    this.#reading = undefined;
    if (queue === undefined || this.#stopped) return;
    const options = { prefetch: INGEST_PREFETCH, keepsOrder: true };
    const take = (delivery: Delivery): void => this.#held.add(this.#take(delivery));
    this.#reading = { queue, subscription: await this.#instance.ports.bus.consume(queue, options, take) };
    if (this.#stopped) await this.#read(undefined);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#headStart.suspend();
    await this.#opening.stop();
    await this.#read(undefined);
  }

  /** Never rejects. */
  async #take(delivery: Delivery): Promise<void> {
    await this.#headStart.wait();
    if (this.#stopped) return;
    if (await this.#isNeedless(delivery.message)) {
      this.#headStart.areAgentsAhead = true;
      return void delivery.ack();
    }
    await messageMemory(this.#instance.ports.bus).run('ingest', delivery.message, async () => {
      if (delivery.message.exchange === exchangeName(this.#instance.config.MUSTER_PREFIX, 'submit'))
        return this.#takeRun(delivery);
      const task = this.#decode(delivery.message);
      if (task === undefined) return void delivery.ack();
      const copy = { task, delivery };
      if (orderedBy(task.message).length === 0) return this.#turns.run([task.id], () => this.#storeAlone(copy));
      // The agent that takes such a task waits for this manager.
      this.#headStart.suspend();
      return this.#storeInOrder(copy);
    });
  }

  /** The manager that takes the original waits for this, and reports the result. Never rejects. */
  async #takeRun(delivery: Delivery): Promise<void> {
    const { ports, emitter } = this.#instance;
    const run = replacingRun(delivery.message);
    if (run === undefined) return void delivery.ack();
    this.#headStart.suspend();
    await this.#turns.run([`run ${run.unique!.key}`], async () => {
      while (!delivery.lost && !this.#stopped) {
        try {
          await submitInOrder(this.#instance, run, delivery.message);
          return void delivery.ack();
        } catch (error) {
          if (propertyOf(error, 'retryable') === false) return void delivery.ack();
          await reportAndWait(ports.clock, emitter, 'ingest', error);
        }
      }
    });
  }

  /** Returns undefined for a message that is left to the agent that takes it. */
  #decode(message: IncomingMessage): TaskToClaim | undefined {
    // Muster's own messages that were queued before 0.2 lack the mark that keeps them from the tap.
    if (message.appId === 'muster') return undefined;
    try {
      const decoded = decodeTask(message, { maxPayload: this.#instance.config.MUSTER_MAX_PAYLOAD });
      const isAwaited = orderedBy(decoded.task).length > 0 && priorityOfKey(message.routingKey) !== undefined;
      return isAwaited || hasKeyOf(decoded.task, message) ? toClaim(this.#instance, message, decoded) : undefined;
    } catch {
      // The agent finds the same error, and reports it in the dead letter.
      return undefined;
    }
  }

  async #storeAlone(copy: Copy): Promise<void> {
    while (!(await this.#handle(copy, undefined)));
  }

  /** Each round deals with the first copy of every key at least, and usually with all. Never rejects. */
  async #storeAll(copies: readonly Copy[]): Promise<undefined[]> {
    let left = copies;
    while (left.length > 0) {
      const turns = turnsOf(left.map(({ task }) => [`id ${task.id}`, ...orderedBy(task.message)]));
      const areDone = await Promise.all(left.map((copy, i) => this.#handle(copy, turns[i])));
      left = left.filter((_, i) => !areDone[i]);
    }
    return copies.map(() => undefined);
  }

  /** Resolves to false if the copy needs another try. Never rejects. */
  async #handle(copy: Copy, turn: Turn | undefined): Promise<boolean> {
    const { ports, emitter } = this.#instance;
    if (copy.delivery.lost || this.#stopped) return true;
    try {
      await this.#store(copy, turn).catch((error) => this.#takeRefused(copy, error));
    } catch (error) {
      if (error instanceof OutOfTurn) return false;
      if (isWorthRetrying(error)) {
        await reportAndWait(ports.clock, emitter, 'ingest', error);
        return false;
      }
      // The agent finds the same error, and reports it in the dead letter.
    }
    copy.delivery.ack();
    return true;
  }

  async #store({ task, delivery: { message } }: Copy, turn: Turn | undefined): Promise<void> {
    const { order_key, unique } = task.message;
    const byUnique = unique?.replace === true ? 'its unique key' : unique?.debounce_ms && 'its debouncing';
    const ordered = order_key === undefined ? byUnique : 'its order key';
    if (isRanked(message) && ordered) throw rankRefusal('The task message', ordered);
    const ready = (await storeCopy(this.#instance, task, message, turn))?.ready;
    if (ready !== undefined && ready.hasMessage !== true) this.#instance.dispatcher.dispatch([ready]);
  }

  /** Rejects unless it has waitlisted or dead-lettered the task. */
  async #takeRefused({ task, delivery: { message } }: Copy, refusal: unknown): Promise<void> {
    const list = waitlistFor({ task }, refusal);
    if (list !== undefined) return this.#waitlist(list, task, message);
    if (refusal instanceof OutOfTurn || isWorthRetrying(refusal) || orderedBy(task.message).length === 0) throw refusal;
    // This is the agent's call. If it leaves the agent waiting, only this manager knows of the refusal.
    await storeCopy(this.#instance, task, message, NEVER).catch((error) => {
      if (!(error instanceof OutOfTurn)) throw error;
      return this.#deadLetter(task, message, refusal);
    });
  }

  async #deadLetter(task: TaskToClaim, message: IncomingMessage, refusal: unknown): Promise<void> {
    const { id: by, ports, config, emitter } = this.#instance;
    const deps = { ...ports, prefix: config.MUSTER_PREFIX, by };
    await ports.bus.publish(malformedLetter(deps, withoutRank(message), 'task', refusal));
    await ports.tasks.addTombstone(task.id, task.message.capability);
    emitter.emit('message.malformed', { queue: message.queue, problem: errorMessage(refusal), id: task.id });
  }

  async #waitlist(list: string, task: TaskToClaim, message: IncomingMessage): Promise<void> {
    const { ports, emitter } = this.#instance;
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
