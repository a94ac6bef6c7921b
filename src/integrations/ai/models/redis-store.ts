// The AnswerCache on Redis.

import type { Redis } from 'ioredis';
import type { Keys } from '../../../app/catalog.js';
import { WATERMARK_PERCENT } from '../../../base/redis/memory.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { type AnswerCache, MAX_ANSWER_BYTES, MAX_CACHE_BYTES, sizeOf } from './store.js';

const put = loadScript('integrations/ai/models', 'put');

export class RedisAnswerCache implements AnswerCache {
  readonly #redis: Redis;
  readonly #keys: Keys;
  readonly #capacity: number;

  constructor(redis: Redis, keys: Keys, capacity = MAX_CACHE_BYTES) {
    this.#redis = redis;
    this.#keys = keys;
    this.#capacity = capacity;
  }

  async get(key: string): Promise<string | undefined> {
    return (await withStoreErrors(() => this.#redis.get(this.#keys.answer(key)))) ?? undefined;
  }

  async put(key: string, answer: string, ttlMs: number): Promise<void> {
    const size = sizeOf(answer);
    if (size > MAX_ANSWER_BYTES) return;
    await runScript(this.#redis, put, [this.#keys.prefix, key, answer, size, ttlMs, this.#capacity, WATERMARK_PERCENT]);
  }
}
