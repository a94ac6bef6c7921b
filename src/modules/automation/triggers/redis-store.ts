// The store of triggers.
import type { Redis } from 'ioredis';
import { writeAll } from '../../../base/redis/commands.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { TriggerDelivery } from './contract.js';
import type { TriggerKeys } from './keys.js';
import { subscriptionOf } from './rules.js';
import {
  type Activity,
  type Admission,
  type Fingerprint,
  LOG_LENGTHS,
  logOf,
  newestFirst,
  type QueueReports,
  REMOVAL,
  REPORTS_KEEP_MS,
  type Receipts,
  type StoredTrigger,
} from './store.js';

const swap = loadScript('modules/automation/triggers', 'swap');
const admit = loadScript('modules/automation/triggers', 'admit');
const claim = loadScript('modules/automation/triggers', 'claim');
const record = loadScript('modules/automation/triggers', 'record');

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export class TriggerStore {
  readonly #redis: Redis;
  readonly #keys: TriggerKeys;

  /** @internal */
  constructor(redis: Redis, keys: TriggerKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  /** Sorted by name. */
  async list(): Promise<readonly StoredTrigger[]> {
    const stored = await withStoreErrors(() => this.#redis.hgetall(this.#keys.triggers), 'triggers');
    const names = Object.keys(stored).sort();
    return names.map((name) => JSON.parse(stored[name]!) as StoredTrigger);
  }

  async find(name: string): Promise<StoredTrigger | undefined> {
    const text = await withStoreErrors(() => this.#redis.hget(this.#keys.triggers, name), 'triggers');
    return text === null ? undefined : (JSON.parse(text) as StoredTrigger);
  }

  /** Compare-and-swap, where undefined means absent. Resolves to false if the stored trigger differs from `from`. */
  async swap(name: string, from: StoredTrigger | undefined, to: StoredTrigger | undefined): Promise<boolean> {
    const [before, after] = [from, to].map((one) => (one === undefined ? '' : JSON.stringify(one))) as [string, string];
    const args = [this.#keys.prefix, name, before, after, REMOVAL.key, REMOVAL.keepMs];
    return (await runScript(this.#redis, swap, args)) === 1;
  }

  /** The task in the first of these receipts that exists. */
  async receipt(name: string, keys: readonly string[]): Promise<string | undefined> {
    const read = (key: string) => this.#redis.get(this.#keys.triggerReceipt(name, key));
    const tasks = await withStoreErrors(() => Promise.all(keys.map(read)), 'triggers');
    return tasks.find((task) => task !== null) ?? undefined;
  }

  /**
   * Reserves an id for the first delivery that has it. Resolves to false if it is reserved for a delivery with both another
   * body and other work.
   */
  async claim(name: string, key: string, { content, work }: Fingerprint, keepMs: number): Promise<boolean> {
    const args = [this.#keys.prefix, name, `content-${key}`, content, work, keepMs];
    return (await runScript(this.#redis, claim, args)) === 1;
  }

  /** Records the last definition of a topic trigger whose queue is to be drained. */
  async retire(trigger: StoredTrigger): Promise<void> {
    const { prefix, retiredTriggers } = this.#keys;
    await writeAll(this.#redis, prefix, [['HSET', retiredTriggers, subscriptionOf(trigger), JSON.stringify(trigger)]]);
  }

  /** Includes a trigger whose change was begun but not stored. */
  async retired(): Promise<readonly StoredTrigger[]> {
    const stored = await withStoreErrors(() => this.#redis.hgetall(this.#keys.retiredTriggers), 'triggers');
    return Object.values(stored).map((text) => JSON.parse(text) as StoredTrigger);
  }

  async forgetRetired(trigger: StoredTrigger): Promise<void> {
    await writeAll(this.#redis, this.#keys.prefix, [['HDEL', this.#keys.retiredTriggers, subscriptionOf(trigger)]]);
  }

  /** Counts a delivery towards the limit of the current clock minute, unless it has a receipt. */
  async admit(name: string, keys: readonly string[], perMinute: number): Promise<Admission> {
    const reply = await runScript(this.#redis, admit, [this.#keys.prefix, name, perMinute, ...keys]);
    const [outcome, value] = reply as [Admission['outcome'], string | number];
    if (outcome === 'admitted') return { outcome };
    return outcome === 'duplicate' ? { outcome, task: String(value) } : { outcome, retryInMs: Number(value) };
  }

  /**
   * Logs a delivery. With `receipts`, also stores them and counts the delivery; if one of them exists, does nothing and
   * resolves to false.
   */
  async record(name: string, delivery: TriggerDelivery, receipts?: Receipts): Promise<boolean> {
    const log = logOf(delivery);
    const entry = [JSON.stringify(delivery), log, LOG_LENGTHS[log]];
    const kept = [delivery.task ?? '', receipts?.keepMs ?? 0, ...(receipts?.keys ?? [])];
    return (await runScript(this.#redis, record, [this.#keys.prefix, name, ...entry, ...kept])) === 1;
  }

  /** Newest first. */
  async deliveries(name: string): Promise<TriggerDelivery[]> {
    const read = (log: string) => this.#redis.lrange(this.#keys.triggerLog(name, log), 0, -1);
    return newestFirst(await withStoreErrors(() => Promise.all(Object.keys(LOG_LENGTHS).map(read)), 'triggers'));
  }

  /** Replaces all reports. They are kept for REPORTS_KEEP_MS. */
  async setReports(reports: QueueReports): Promise<void> {
    const { prefix, triggerReports } = this.#keys;
    await writeAll(this.#redis, prefix, [['SET', triggerReports, JSON.stringify(reports), 'PX', REPORTS_KEEP_MS]]);
  }

  async reports(): Promise<QueueReports> {
    const text = await withStoreErrors(() => this.#redis.get(this.#keys.triggerReports), 'triggers');
    return JSON.parse(text ?? '{}') as QueueReports;
  }

  /** By name. */
  async activity(): Promise<ReadonlyMap<string, Activity>> {
    const fields = await withStoreErrors(() => this.#redis.hgetall(this.#keys.triggerActivity), 'triggers');
    const names = new Set(Object.keys(fields).map((field) => field.split(' ', 1)[0]!));
    return new Map(
      [...names].map((name) => [
        name,
        { fired: Number(fields[`${name} fired`]), last: JSON.parse(fields[`${name} last`]!) },
      ]),
    );
  }
}
