// Delivers one batch of the outbox, and decides what happens to each row.
//
// Invariant: a row is deleted only once its task is stored, or RabbitMQ has confirmed its event or its dead letter. A
// task does not overtake an earlier row with the same order key or debounce key.

import { Turns } from '../../../base/async/turns.js';
import { PayloadTooLarge } from '../../../base/errors/errors.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { digestOf } from '../../../base/json/digest.js';
import { isStoreFull } from '../../../base/redis/memory.js';
import type { CoreInstance } from '../../../core/instance.js';
import { malformedLetter } from '../../../core/queue/tasks/attempts/dead-letter.js';
import { isWorthRetrying } from '../../../core/queue/tasks/attempts/store-message.js';
import { orderedBy } from '../../../core/queue/tasks/dispatch/arrival-order.js';
import { findOrSurvivor } from '../../../core/queue/tasks/merged.js';
import type { OutboxRow } from './contract.js';
import { deliverRow, readRow } from './deliver.js';
import { MayHaveRun, RowParked } from './errors.js';
import { type ClaimedRow, LANES, type Verdict } from './store.js';

const DELETE: Verdict = { kind: 'delete' };
const RELEASE: Verdict = { kind: 'release' };
/** With these errors, nothing was stored or sent. */
const REFUSALS: readonly unknown[] = ['ORDER_KEY_FULL', 'THROTTLED', 'BROKER_UNAVAILABLE'];

export class Batch {
  /** The first error that has deferred a row. */
  failure: string | undefined;
  readonly #instance: CoreInstance;
  readonly #mayContinue: () => boolean;
  readonly #turns = new Turns();
  /** The subjects of the rows that stay in the outbox. */
  readonly #held = new Set<string>();

  /** `mayContinue`: whether the claim leaves time to begin another row. */
  constructor(instance: CoreInstance, mayContinue: () => boolean) {
    this.#instance = instance;
    this.#mayContinue = mayContinue;
  }

  /** Never rejects. */
  async deliver(rows: readonly ClaimedRow[]): Promise<Map<ClaimedRow, Verdict>> {
    return new Map(await Promise.all(rows.map(async (row) => [row, await this.#inTurn(row)] as const)));
  }

  async #inTurn(claimed: ClaimedRow): Promise<Verdict> {
    let row: OutboxRow;
    try {
      if (claimed.body === null)
        throw PayloadTooLarge('The row of the outbox', claimed.bytes, this.#instance.config.MUSTER_MAX_VALUE);
      row = readRow(claimed.body);
    } catch (error) {
      return this.#reject(claimed, error);
    }
    // Events need no turn: they are sent in the order of the calls, without waiting for each confirm.
    if (typeof row.topic === 'string') return this.#mayContinue() ? this.#attempt(claimed, row) : RELEASE;
    const keys = { capability: '', order_key: row.order_key ?? undefined, unique: row.options?.unique };
    const subjects = [`id ${row.id}`, ...orderedBy(keys)];
    return this.#turns.run(subjects, async () => {
      const mayStart = this.#mayContinue() && !subjects.some((subject) => this.#held.has(subject));
      const verdict = mayStart ? await this.#attempt(claimed, row) : RELEASE;
      if (verdict.kind === 'release' || verdict.kind === 'defer')
        for (const subject of subjects) this.#held.add(subject);
      return verdict;
    });
  }

  async #attempt(claimed: ClaimedRow, row: OutboxRow): Promise<Verdict> {
    try {
      const isRepeat = claimed.unsureMs !== null && typeof row.topic !== 'string';
      if (!isRepeat || !(await this.#mayBeForgotten(claimed.unsureMs))) await deliverRow(this.#instance, row);
      else if ((await findOrSurvivor(this.#instance.ports.tasks, row.id)) === undefined) throw MayHaveRun(row.id);
      return DELETE;
    } catch (error) {
      const code = propertyOf(error, 'code');
      if (!isWorthRetrying(error) && code !== 'ORDER_KEY_FULL' && code !== 'CLOSED')
        return this.#reject(claimed, error);
      this.failure ??= errorMessage(error);
      return { kind: 'defer', blocks: lanesOf(row, code), isUnsure: !REFUSALS.includes(code) && !isStoreFull(error) };
    }
  }

  /** Whether the store may have deleted the task of an earlier claim, and so would not recognize a repetition. */
  async #mayBeForgotten(unsureMs: number): Promise<boolean> {
    const { ports, config } = this.#instance;
    return unsureMs + config.MUSTER_LEASE_MS >= (await ports.retention.policy()).tasksMs;
  }

  /** Publishes the dead letter of a row that can never be delivered. */
  async #reject({ seq, body, createdAt }: ClaimedRow, cause: unknown): Promise<Verdict> {
    const { ports, config, emitter, id: by } = this.#instance;
    const fits = body !== null && Buffer.byteLength(body) <= config.MUSTER_MAX_PAYLOAD;
    const error = fits ? cause : RowParked(seq, errorMessage(cause));
    const message = {
      exchange: '',
      routingKey: '',
      body: Buffer.from(fits ? body : JSON.stringify({ seq })),
      contentType: 'application/json',
      headers: {},
    };
    // After a crash, the same row makes the same dead letter.
    const id = `outbox-${digestOf([seq, createdAt])}`;
    const deps = { prefix: config.MUSTER_PREFIX, by, clock: ports.clock, names: ports.names };
    const letter = malformedLetter(deps, message, 'outbox', error);
    try {
      await ports.bus.publish({ ...letter, headers: { ...letter.headers, 'x-muster-letter': id } });
    } catch (refusal) {
      this.failure ??= errorMessage(refusal);
      return { kind: 'defer', blocks: [], isUnsure: false };
    }
    emitter.emit('message.malformed', { queue: 'outbox', problem: errorMessage(error) });
    return fits ? DELETE : { kind: 'park' };
  }
}

/** The rows that must wait for a deferred one. Its debounce key is in JSON, so its whole capability waits for that. */
function lanesOf({ capability, order_key, options }: OutboxRow, code: unknown): string[] {
  if (typeof capability !== 'string') return [LANES.events];
  const isDebounced = options?.unique?.debounce_ms !== undefined && code !== 'ORDER_KEY_FULL';
  return [
    ...(typeof order_key === 'string' ? [LANES.ofKey(order_key)] : []),
    ...(isDebounced ? [LANES.ofCapability(capability)] : []),
  ];
}
