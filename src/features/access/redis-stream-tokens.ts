// The StreamTokenStore on Redis.

import type { Redis } from 'ioredis';
import { writeAll } from '../../base/redis/commands.js';
import { withStoreErrors } from '../../base/redis/store-errors.js';
import type { Keys } from '../catalog.js';
import type { StreamGrant } from './contract.js';
import type { StreamTokenStore } from './store.js';

export class RedisStreamTokenStore implements StreamTokenStore {
  readonly #redis: Redis;
  readonly #keys: Keys;

  constructor(redis: Redis, keys: Keys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  async put(digest: string, grant: StreamGrant, keepMs: number): Promise<void> {
    const key = this.#keys.streamToken(digest);
    await writeAll(this.#redis, this.#keys.prefix, [['SET', key, JSON.stringify(grant), 'PX', keepMs]]);
  }

  async find(digest: string): Promise<StreamGrant | undefined> {
    const text = await withStoreErrors(() => this.#redis.get(this.#keys.streamToken(digest)), 'stream tokens');
    return text === null ? undefined : (JSON.parse(text) as StreamGrant);
  }
}
