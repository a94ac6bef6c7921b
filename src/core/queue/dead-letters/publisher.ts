// A task dies in a Redis script, which cannot publish to RabbitMQ. The script only lists the task, and a manager then
// publishes its dead letter: its original bytes, and why it died. The event `task.dead` is published with it.
//
// A manager reserves a few hundred tasks at a time and renews the reservation while it works. It removes a task from
// the list only after the broker has confirmed the dead letter and it is indexed, so a dead task is always on the list
// or in the index. If a manager is killed in between, a duplicate stays in the queue until the next scan removes it.
//
// A retired task returns to the list. Its dead letter is then settled, so that it stays invalid after the task expires.

import { repeat, reportFailure, type Service } from '../../../base/async/service.js';
import type { Bus, OutgoingMessage } from '../../../base/bus/port.js';
import { deadLetterQueue, deadLetterTopology } from '../../../base/bus/topology.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { errorRecord } from '../../../base/errors/record.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { CoreInstance } from '../../instance.js';
import { whenPending } from '../../pending-work.js';
import type { Task } from '../../tasks/contract.js';
import type { TaskLookup } from '../task/lookup.js';
import type { DeadLetter } from './contract.js';
import { deathEventMessage } from './death-event.js';
import { readLetter } from './letter.js';
import { type DeadTask, deadLetterIdOf, deadLetterMessage } from './message.js';
import type { DeadLetterStore } from './store.js';
import type { DeadTaskStore, TaskDeath } from './task-store.js';

export interface DeadLetterPublisherDeps {
  readonly bus: Bus;
  readonly tasks: DeadTaskStore & TaskLookup;
  readonly letters: DeadLetterStore;
  readonly clock: Clock;
  readonly prefix: string;
  readonly emitter: Emitter;
  /** Whether published events have their aliases. */
  readonly hasAliases?: boolean;
  /** The version of an agent's instance, if the registry has it. */
  readonly versionOf: (instance: string) => string | undefined;
}

const LOOP = 'dead letters';
const INTERVAL_MS = 250;
const BATCH = 500;
/** Tasks read from the store concurrently. */
const READ_BATCH_SIZE = 16;
/** Maximum size of unconfirmed bodies. The bus rejects more than 64 MiB in total. */
const MAX_BYTES = 16 * 1024 * 1024;
/** The store reserves a dead task for 2 s. */
const RENEW_MS = 500;
/** RabbitMQ deletes unused queues, so after this time a queue is declared again before the next publish. */
const DECLARED_MS = 30_000;
/** How long a dead letter that this process's bus rejects is left to other managers, which may have a higher limit. */
const REFUSED_MS = 60_000;

/**
 * A dead task whose dead letter the broker has confirmed. `letter` is undefined if the task was redriven in the
 * meantime and needs none.
 */
interface Published {
  readonly death: TaskDeath;
  readonly letter: DeadLetter | undefined;
  /** The task was not dead when it was read. After a rewind, it may die again under the same number, so this is not recorded. */
  readonly isStale: boolean;
}

/** Runs on every manager. The store reserves each dead task for one manager at a time. */
export function letterPublisher({ ports, emitter, config, registry }: CoreInstance): Service {
  const versionOf = (holder: string): string | undefined => registry.holding(holder)?.version;
  const hasAliases = config.MUSTER_EVENT_ALIASES === 'on';
  const publisher = new DeadLetterPublisher({ ...ports, emitter, prefix: config.MUSTER_PREFIX, hasAliases, versionOf });
  const turn = async (signal: AbortSignal): Promise<void> => {
    while (await publisher.publishDue()) if (signal.aborted) return;
  };
  const afterDeath = whenPending(ports.pendingWork, 'deaths', turn);
  const iteration = (signal: AbortSignal) => (publisher.hasUnrecorded ? turn(signal) : afterDeath(signal));
  return repeat(LOOP, iteration, { clock: ports.clock, emitter, everyMs: INTERVAL_MS });
}

export class DeadLetterPublisher {
  readonly #deps: DeadLetterPublisherDeps;
  /** Deaths whose dead letter this process's bus rejects, and until when (monotonic, ms) they are skipped. */
  readonly #refused = new Map<string, number>();
  /** Capabilities whose queue was declared, and when (monotonic, ms). */
  readonly #declared = new Map<string, { readonly at: number; readonly done: Promise<void> }>();
  /** Published while the store was unavailable. These are recorded later, and not published again. */
  #unrecorded: readonly Published[] = [];

  constructor(deps: DeadLetterPublisherDeps) {
    this.#deps = deps;
  }

  get hasUnrecorded(): boolean {
    return this.#unrecorded.length > 0;
  }

  /** Publishes the dead letters that are due. Resolves to true if there may be more. */
  async publishDue(): Promise<boolean> {
    const { bus, tasks, emitter, clock } = this.#deps;
    if (bus.state !== 'ready') return false;
    await this.#record(this.#unrecorded);
    const deaths = await tasks.reserveDeadLetters(BATCH);
    if (deaths.length === 0) return false;
    const now = clock.monotonic();
    for (const [name, until] of this.#refused) if (until <= now) this.#refused.delete(name);
    for (const [capability, { at }] of this.#declared) if (now - at >= DECLARED_MS) this.#declared.delete(capability);
    await this.#settleRetired(deaths.filter(({ isRetired }) => isRetired));
    const due = deaths.filter((death) => !death.isRetired && !this.#refused.has(nameOf(death)));
    const results = await this.#whileReserved(due, () => this.#publishAll(due));
    // The store offers the failed ones again after two seconds.
    const failed = results.find((result) => result.status === 'rejected' && !isFinal(result.reason));
    if (failed?.status === 'rejected') reportFailure(emitter, LOOP, failed.reason);
    results.forEach((result, i) => {
      if (result.status === 'fulfilled' || !isFinal(result.reason)) return;
      const { id } = due[i]!;
      this.#refused.set(nameOf(due[i]!), now + REFUSED_MS);
      // One event per task, because it stays dead without a dead letter until an operator intervenes.
      const error = `Task '${id}' is dead, but this manager cannot publish its dead letter: ${errorRecord(result.reason).message}`;
      emitter.emit('loop.failed', { loop: LOOP, error });
    });
    await this.#record(
      results.flatMap((result) => (result.status === 'fulfilled' && !result.value.isStale ? [result.value] : [])),
    );
    return failed === undefined && deaths.length === BATCH;
  }

  /** Their messages stay in the queue until sync-index.ts removes them. */
  async #settleRetired(deaths: readonly TaskDeath[]): Promise<void> {
    const { letters, tasks } = this.#deps;
    for (const retired of deaths) {
      const { id, death } = retired;
      const finishedAt = (await tasks.find(id))?.finished_at;
      if (finishedAt !== undefined)
        await letters.settle(
          [{ id: deadLetterIdOf(id, death), task: id, death, diedAt: Date.parse(finishedAt) }],
          'redriven',
        );
      await tasks.markDeadLettersPublished([retired]);
    }
  }

  /** Indexes the dead letters, then removes their tasks from the unpublished list. */
  async #record(published: readonly Published[]): Promise<void> {
    if (published.length === 0) return;
    const { letters, tasks, emitter } = this.#deps;
    this.#unrecorded = published;
    const found = published.flatMap(({ letter }) => letter ?? []);
    const statuses = await letters.keep(found);
    found.forEach(({ id, capability, reason, queue }, i) => {
      if (statuses[i] === 'kept') emitter.emit('letter.kept', { letter: id, capability, reason, queue });
    });
    await tasks.markDeadLettersPublished(published.map(({ death }) => death));
    this.#unrecorded = [];
  }

  /** Renews the reservation while `work` runs, so that no other manager publishes the same dead letters. */
  async #whileReserved<T>(deaths: readonly TaskDeath[], work: () => Promise<T>): Promise<T> {
    const ids = deaths.map(({ id }) => id);
    // A failed renewal is covered by the next one. At worst, another manager publishes duplicates.
    const renew = async (): Promise<void> => void (await this.#deps.tasks.reserveDeadLetters(0, ids));
    const renewal = repeat(LOOP, renew, { ...this.#deps, everyMs: RENEW_MS, startsWithWait: true, reportsOnce: true });
    await renewal.start();
    try {
      return await work();
    } finally {
      await renewal.stop();
    }
  }

  /** Pipelines the publishes, because the broker confirms them in batches. */
  async #publishAll(deaths: readonly TaskDeath[]): Promise<PromiseSettledResult<Published>[]> {
    const results: Promise<Published>[] = [];
    let bytes = 0;
    for (let from = 0; from < deaths.length; from += READ_BATCH_SIZE) {
      const some = deaths.slice(from, from + READ_BATCH_SIZE);
      const reading = some.map((death) => this.#read(death));
      for (const [i, read] of reading.entries()) {
        const result = read.then(async (dead) => {
          if (dead === 'stale') return { death: some[i]!, letter: undefined, isStale: true };
          const letter = dead && (await this.#publish(dead));
          if (dead !== undefined) await this.#announce(dead.task);
          return { death: some[i]!, letter, isStale: false };
        });
        // Prevents an unhandled rejection. The caller handles failures after all publishes have settled.
        result.catch(() => undefined);
        results.push(result);
      }
      for (const read of await Promise.allSettled(reading))
        if (read.status === 'fulfilled' && read.value !== 'stale') bytes += read.value?.body.length ?? 0;
      if (bytes < MAX_BYTES) continue;
      await Promise.allSettled(results);
      bytes = 0;
    }
    return Promise.allSettled(results);
  }

  /** Reads the contents of the dead letter. 'stale': the task is no longer dead. undefined: it is gone, or has died again. */
  async #read({ id, death }: TaskDeath): Promise<DeadTask | 'stale' | undefined> {
    const { tasks, versionOf } = this.#deps;
    // Parsed parameters can take twenty times the memory of the body, which has them too.
    const found = tasks.find(id).then((whole) => whole && { ...whole, parameters: undefined });
    const [task, body, history] = await Promise.all([found, tasks.body(id), tasks.history(id)]);
    if (task !== undefined && task.status !== 'dead') return 'stale';
    if (task === undefined || body === undefined || task.deaths !== death) return undefined;
    return { task, body, history, death, version: task.agent === undefined ? undefined : versionOf(task.agent) };
  }

  /** Rejects if the broker does not confirm the message. */
  async #publish(dead: DeadTask): Promise<DeadLetter> {
    const { prefix } = this.#deps;
    const { task } = dead;
    await this.#declare(task.capability);
    try {
      return await this.#send(deadLetterMessage(prefix, dead), task.capability);
    } catch (error) {
      if (!isFinal(error)) throw error;
      if ((error as MusterError).code === 'MESSAGE_REFUSED')
        return this.#send(withoutBody(prefix, dead), task.capability);
      // Retry without the stack and history. This also fails if the body itself is too large.
      return this.#send(deadLetterMessage(prefix, { ...dead, task: withoutStack(task), history: [] }), task.capability);
    }
  }

  /** Rejects if a retry may succeed. An event that the broker always refuses must not keep the dead letter from the index. */
  async #announce(task: Task): Promise<void> {
    const { bus, prefix, emitter, hasAliases = false } = this.#deps;
    try {
      await bus.publish(deathEventMessage(prefix, task, hasAliases));
    } catch (error) {
      if (errorRecord(error).code === 'UNROUTABLE') return;
      if (!isFinal(error)) throw error;
      reportFailure(emitter, LOOP, error);
    }
  }

  async #send(message: OutgoingMessage, capability: string): Promise<DeadLetter> {
    await this.#deps.bus.publish(message);
    const queue = deadLetterQueue(this.#deps.prefix, capability);
    return readLetter({ ...message, headers: message.headers ?? {}, queue, redelivered: false }, queue);
  }

  /** Declares the dead-letter queue. A task may die before any agent has offered its capability, and then the queue does not exist. */
  #declare(capability: string): Promise<void> {
    const { bus, clock, prefix } = this.#deps;
    const known = this.#declared.get(capability);
    if (known !== undefined) return known.done;
    const done = bus.declare(deadLetterTopology(prefix, capability), 'once');
    this.#declared.set(capability, { at: clock.monotonic(), done });
    done.catch(() => this.#declared.delete(capability));
    return done;
  }
}

const nameOf = ({ id, death }: TaskDeath): string => `${id}:${death}`;

/** Whether a retry of the same message would also be rejected. */
const isFinal = (error: unknown): boolean =>
  error instanceof MusterError && !error.retryable && error.code !== 'CLOSED';

/**
 * For a message larger than RabbitMQ accepts: replaces the body with a placeholder. A replay reads the body from the
 * task record.
 */
function withoutBody(prefix: string, dead: DeadTask): OutgoingMessage {
  const bytes = Buffer.byteLength(dead.body);
  const note = `The body of this task is ${bytes} bytes, which exceeds the RabbitMQ limit. It is stored in the task record.`;
  return { ...deadLetterMessage(prefix, dead), body: Buffer.from(note), contentType: 'text/plain' };
}

function withoutStack(task: Task): Task {
  if (task.error === undefined) return task;
  const { code, message } = task.error;
  return { ...task, error: { code, message: message.slice(0, 200) } };
}
