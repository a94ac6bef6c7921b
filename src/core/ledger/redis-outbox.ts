// The Outbox of one partition on Redis. outbox.lua adds to it.

import type { Redis } from 'ioredis';
import { pairs } from '../../base/redis/fields.js';
import { loadScript, runScript } from '../../base/redis/script.js';
import { withStoreErrors } from '../../base/redis/store-errors.js';
import type { CoreKeys } from '../catalog.js';
import type { Outbox, OutboxEntry, Topic } from './outbox.js';

const ADD = loadScript('core/ledger', 'add');

export class RedisOutbox implements Outbox {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;

  constructor(redis: Redis, keys: CoreKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  async add(topic: Topic, text: string): Promise<void> {
    await runScript(this.#redis, ADD, [this.#keys.prefix, topic, text]);
  }

  async oldest(topic: Topic, limit: number): Promise<readonly OutboxEntry[]> {
    const reply = await withStoreErrors(() =>
      this.#redis.zrange(this.#keys.outbox(topic), '0', String(limit - 1), 'WITHSCORES'),
    );
    const flat = reply.flat();
    return Array.from(pairs(flat), ([text, micros]) => ({ text, micros: Number(micros) }));
  }

  async remove(topic: Topic, entries: readonly OutboxEntry[]): Promise<void> {
    await withStoreErrors(() => this.#redis.zrem(this.#keys.outbox(topic), ...entries.map(({ text }) => text)));
  }
}
