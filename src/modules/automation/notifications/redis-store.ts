// The store of notification rules and their marks.
import type { Redis } from 'ioredis';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { StoredRule } from './contract.js';
import type { NotificationKeys } from './keys.js';
import { ANNOUNCED, type MarkChanges, NO_MARKS } from './store.js';

const swap = loadScript('modules/automation/notifications', 'swap');
const announce = loadScript('modules/automation/notifications', 'announce');

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export class NotificationStore {
  readonly #redis: Redis;
  readonly #keys: NotificationKeys;

  /** @internal */
  constructor(redis: Redis, keys: NotificationKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  /** Sorted by name. */
  async list(): Promise<readonly StoredRule[]> {
    const stored = await withStoreErrors(() => this.#redis.hgetall(this.#keys.notifications), 'notifications');
    const names = Object.keys(stored).sort();
    return names.map((name) => JSON.parse(stored[name]!) as StoredRule);
  }

  async find(name: string): Promise<StoredRule | undefined> {
    const text = await withStoreErrors(() => this.#redis.hget(this.#keys.notifications, name), 'notifications');
    return text === null ? undefined : (JSON.parse(text) as StoredRule);
  }

  /**
   * Compare-and-swap, where undefined means absent. Resolves to false if the stored rule differs from `from`. The
   * marks change in the same atomic step. Removing a rule deletes its marks.
   */
  async swap(
    name: string,
    from: StoredRule | undefined,
    to: StoredRule | undefined,
    marks: MarkChanges = NO_MARKS,
  ): Promise<boolean> {
    const texts = [from, to, marks].map((one) => (one === undefined ? '' : JSON.stringify(one)));
    return (await runScript(this.#redis, swap, [this.#keys.prefix, name, ...texts])) === 1;
  }

  marks(name: string): Promise<readonly string[]> {
    return withStoreErrors(() => this.#redis.smembers(this.#keys.notified(name)), 'notifications');
  }

  /** Changes the marks of ANNOUNCED. Resolves to those that it added: of concurrent calls, one gets each. */
  async announce(marks: MarkChanges): Promise<readonly string[]> {
    return (await runScript(this.#redis, announce, [this.#keys.prefix, ANNOUNCED, JSON.stringify(marks)])) as string[];
  }
}
