// Delivers one batch of the outbox, and decides what happens to each row.
//
// Invariant: a row is deleted only once its task or message is stored, or RabbitMQ has confirmed its event or its dead
// letter. A task does not overtake an earlier row with the same order key or debounce key.

import { Turns } from '../../../base/async/turns.js';
import { taskKey } from '../../../base/bus/topology.js';
import { PayloadTooLarge } from '../../../base/errors/errors.js';
import { errorMessage, errorRecord, propertyOf } from '../../../base/errors/record.js';
import { digestOf } from '../../../base/json/digest.js';
import { toClass } from '../../../base/priority.js';
import { isStoreFull } from '../../../base/redis/memory.js';
import type { CoreInstance } from '../../../core/instance.js';
import { isWorthRetrying } from '../../../core/queue/attempt/store-message.js';
import { malformedLetter } from '../../../core/queue/dead-letters/message.js';
import { orderedBy } from '../../../core/queue/deliver/arrival-order.js';
import { destinationProblem, requireDestination } from '../../../core/queue/replies/destinations.js';
import { oweRefusal, refusalOf } from '../../../core/queue/replies/owe.js';
import { findOrSurvivor } from '../../../core/queue/task/merged.js';
import { addRefusalSpan } from '../../../core/spans.js';
import { isNotFound } from '../../../core/tasks/pending.js';
import { isMessage, type Row, replyOfRow, traceOfRow } from './contract.js';
import { deliverRow, readRow } from './deliver.js';
import { MayHaveRun, RowParked } from './errors.js';
import { storeRejected, taskOfRow } from './rejected.js';
import { type ClaimedRow, LANES, type OutboxStore, type Verdict } from './store.js';

const DELETE: Verdict = { kind: 'delete' };
const RELEASE: Verdict = { kind: 'release' };
/** With these errors, nothing was stored or sent. */
const REFUSALS: readonly unknown[] = ['ORDER_KEY_FULL', 'BACKLOG_FULL', 'THROTTLED', 'BROKER_UNAVAILABLE'];

export class Batch {
  /** The first error that has deferred a row. */
  failure: string | undefined;
  readonly #instance: CoreInstance;
  readonly #store: OutboxStore;
  readonly #mayContinue: () => boolean;
  readonly #turns = new Turns();
  /** The subjects of the rows that stay in the outbox. */
  readonly #held = new Set<string>();
  /** The caps that have a probe. */
  readonly #probed = new Set<string>();

  /** `mayContinue`: whether the claim leaves time to begin another row. */
  constructor(instance: CoreInstance, store: OutboxStore, mayContinue: () => boolean) {
    this.#store = store;
    this.#instance = instance;
    this.#mayContinue = mayContinue;
  }

  /** Never rejects. */
  async deliver(rows: readonly ClaimedRow[]): Promise<Map<ClaimedRow, Verdict>> {
    return new Map(await Promise.all(rows.map(async (row) => [row, await this.#inTurn(row)] as const)));
  }

  async #inTurn(claimed: ClaimedRow): Promise<Verdict> {
    let row: Row;
    try {
      if (claimed.body === null)
        throw PayloadTooLarge('The row of the outbox', claimed.bytes, this.#instance.config.MUSTER_MAX_VALUE);
      row = readRow(claimed.body);
    } catch (error) {
      return this.#reject(claimed, error);
    }
    // Events need no turn: they are sent in the order of the calls, without waiting for each confirm.
    if (typeof row.topic === 'string') return this.#mayContinue() ? this.#attempt(claimed, row) : RELEASE;
    const subjects = subjectsOf(row);
    return this.#turns.run(subjects, async () => {
      const mayStart = this.#mayContinue() && !subjects.some((subject) => this.#held.has(subject));
      const verdict = mayStart ? await this.#attempt(claimed, row) : RELEASE;
      if (verdict.kind !== 'delete' && verdict.kind !== 'park') for (const subject of subjects) this.#held.add(subject);
      return verdict;
    });
  }

  async #attempt(claimed: ClaimedRow, row: Row): Promise<Verdict> {
    try {
      const isRepeat = claimed.unsureMs !== null && typeof row.capability === 'string';
      if (!isRepeat || !(await this.#mayBeForgotten(claimed.unsureMs))) return await this.#deliver(claimed, row);
      const task = await findOrSurvivor(this.#instance.ports.tasks, row.id);
      if (task === undefined || task.retired_by === row.id) throw MayHaveRun(row.id);
      return DELETE;
    } catch (error) {
      const code = propertyOf(error, 'code');
      if (code === 'WORK_ERASED') return DELETE;
      if (!isWorthRetrying(error) && !REFUSALS.includes(code) && code !== 'CLOSED') return this.#reject(claimed, error);
      const cap = claimed.caps.find((name) => name === propertyOf(propertyOf(error, 'details'), 'cap'));
      if (cap !== undefined) return this.#waitAt(cap, row);
      this.failure ??= errorMessage(error);
      return { kind: 'defer', blocks: lanesOf(row, code), isUnsure: !REFUSALS.includes(code) && !isStoreFull(error) };
    }
  }

  #waitAt(cap: string, { order_key: key }: Row): Verdict {
    if (this.#probed.has(cap)) return RELEASE;
    this.#probed.add(cap);
    return { kind: 'probe', blocks: typeof key === 'string' ? [cap, LANES.ofKey(key)] : [cap] };
  }

  /** A row waits for the task that it names, if that is still in the outbox. */
  async #deliver({ seq }: ClaimedRow, row: Row): Promise<Verdict> {
    const named = isMessage(row) ? row.options.workflow : row.origin?.parent;
    const reply = replyOfRow(row);
    if (reply !== undefined) await requireDestination(this.#instance, reply.queue);
    try {
      await deliverRow(this.#instance, row);
      return DELETE;
    } catch (error) {
      if (named === undefined || !isNotFound(error)) throw error;
      // Only an earlier row counts, so that rows cannot wait for each other.
      if (!(await this.#store.precedes(named, seq))) throw error;
      return { kind: 'defer', blocks: lanesOf(row, undefined), isUnsure: false };
    }
  }

  /** Whether the store may have deleted the task of an earlier claim, and so would not recognize a repetition. */
  async #mayBeForgotten(unsureMs: number): Promise<boolean> {
    const { ports, config } = this.#instance;
    return unsureMs + config.MUSTER_LEASE_MS >= (await ports.retention.policy()).tasksMs;
  }

  /** Publishes the dead letter of a row that can never be delivered, and stores its task as dead. */
  async #reject(claimed: ClaimedRow, cause: unknown): Promise<Verdict> {
    const { seq, body, createdAt } = claimed;
    const task = taskOfRow(this.#instance, claimed);
    const { ports, config, emitter, id: by } = this.#instance;
    const fits = body !== null && Buffer.byteLength(body) <= config.MUSTER_MAX_PAYLOAD;
    const error = fits ? cause : RowParked(seq, errorMessage(cause));
    const message = {
      exchange: '',
      routingKey: task === undefined ? '' : taskKey(task.capability, toClass(undefined)),
      messageId: task?.id,
      body: Buffer.from(fits ? body : JSON.stringify({ seq })),
      contentType: 'application/json',
      headers: {},
    };
    // After a crash, the same row makes the same dead letter.
    const id = `outbox-${digestOf([seq, createdAt])}`;
    const deps = { prefix: config.MUSTER_PREFIX, by, clock: ports.clock, names: ports.names };
    const letter = malformedLetter(deps, message, 'outbox', error);
    try {
      if (task !== undefined) await storeRejected(this.#instance, task, error);
      await ports.bus.publish({ ...letter, headers: { ...letter.headers, 'x-muster-letter': id } });
      const reply = replyOfRow(claimed.task);
      if (reply !== undefined && (await destinationProblem(this.#instance, reply.queue)) === undefined)
        await oweRefusal(ports.tasks, reply, refusalOf(claimed.task.id, errorRecord(error)));
    } catch (refusal) {
      this.failure ??= errorMessage(refusal);
      return { kind: 'defer', blocks: [], isUnsure: false };
    }
    const { traceparent = '', traceExtras } = traceOfRow(claimed.task);
    addRefusalSpan('outbox', { ...message, headers: { traceparent, ...traceExtras } }, ports.clock.now(), error);
    emitter.emit('message.malformed', { queue: 'outbox', problem: errorMessage(error), id: task?.id });
    return fits ? DELETE : { kind: 'park' };
  }
}

/** The rows of a batch that share a subject are delivered in order. */
function subjectsOf(row: Row): string[] {
  const [id, unique] = isMessage(row) ? [row.options.workflow] : [row.id, row.options?.unique];
  return [`id ${id}`, ...orderedBy({ capability: '', order_key: row.order_key ?? undefined, unique })];
}

/** The rows that must wait for a deferred one. Its unique key is in JSON, so its whole capability waits for that. */
function lanesOf(row: Row, code: unknown): string[] {
  const ofKey = typeof row.order_key === 'string' ? [LANES.ofKey(row.order_key)] : [];
  if (isMessage(row)) return ofKey;
  if (typeof row.capability !== 'string') return [LANES.events];
  const { debounce_ms: debounceMs, replace } = row.options?.unique ?? {};
  const newestWins = (debounceMs !== undefined || replace === true) && code !== 'ORDER_KEY_FULL';
  return newestWins ? [...ofKey, LANES.ofCapability(row.capability)] : ofKey;
}
