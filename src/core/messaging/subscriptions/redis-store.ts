// The SubscriptionStore on Redis.
import type { Redis } from 'ioredis';
import { type Command, writeAll } from '../../../base/redis/commands.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import { fieldChanges, isFieldOf, knownField, readFields } from './fields.js';
import type { StoredSubscription, SubscriptionChange, SubscriptionStore } from './store.js';

const lead = loadScript('core/messaging/subscriptions', 'lead');

export class RedisSubscriptionStore implements SubscriptionStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;

  constructor(redis: Redis, keys: CoreKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  #fields(): Promise<Record<string, string>> {
    return withStoreErrors(() => this.#redis.hgetall(this.#keys.subscriptions), 'subscriptions');
  }

  async list(): Promise<readonly StoredSubscription[]> {
    return readFields(Object.entries(await this.#fields()));
  }

  async change(name: string, change: SubscriptionChange): Promise<boolean> {
    const { prefix, subscriptions: key } = this.#keys;
    const { set, deleted } = fieldChanges(name, change);
    const [created] = await writeAll(this.#redis, prefix, [
      ['HSETNX', key, knownField(name), 1],
      ...deleted.map((field): Command => ['HDEL', key, field]),
      ...set.map((field): Command => ['HSET', key, ...field]),
    ]);
    return created === 1;
  }

  async remove(name: string): Promise<void> {
    const own = Object.keys(await this.#fields()).filter((field) => isFieldOf(name, field));
    if (own.length > 0) await writeAll(this.#redis, this.#keys.prefix, [['HDEL', this.#keys.subscriptions, ...own]]);
  }

  async markErased(tenant: string, at: number): Promise<void> {
    await writeAll(this.#redis, this.#keys.prefix, [['HSET', this.#keys.erasedEvents, tenant, at]]);
  }

  async erasedAt(tenant: string): Promise<number | undefined> {
    const at = await withStoreErrors(() => this.#redis.hget(this.#keys.erasedEvents, tenant), 'subscriptions');
    return at === null ? undefined : Number(at);
  }

  async lead(name: string, subscriber: string, leaseMs: number): Promise<boolean> {
    return (await runScript(this.#redis, lead, [this.#keys.prefix, name, subscriber, leaseMs])) === 1;
  }
}
