// API keys in Redis: a hash with one record per key. A record is replaced as a whole, by compare-and-set.
import type { Redis } from 'ioredis';
import { z } from 'zod';
import { loadScript, runScript } from '../../base/redis/script.js';
import { withStoreErrors } from '../../base/redis/store-errors.js';
import type { Keys } from '../catalog.js';
import { type KeyRecord, type KeyStore, keyRecord } from './store.js';

const CHANGE = loadScript('features/access', 'change');

export class RedisKeyStore implements KeyStore {
  readonly #redis: Redis;
  readonly #key: string;

  constructor(redis: Redis, keys: Keys) {
    this.#redis = redis;
    this.#key = keys.accessKeys;
  }

  async find(id: string): Promise<KeyRecord | undefined> {
    const text = await callStore(() => this.#redis.hget(this.#key, id));
    // Reject a record with an unknown field: a later version may use it to restrict the key, and ignoring it would
    // grant too much.
    return text === null ? undefined : keyRecord.safeParse(JSON.parse(text)).data;
  }

  async list(): Promise<readonly KeyRecord[]> {
    const all = await callStore(() => this.#redis.hgetall(this.#key));
    return Object.values(all)
      .map((text) => shown.parse(JSON.parse(text)))
      .sort((a, b) => (a.created_at < b.created_at ? -1 : 1));
  }

  async replace(before: KeyRecord | undefined, after: KeyRecord): Promise<boolean> {
    const old = before === undefined ? '' : write(before);
    return (await runScript(this.#redis, CHANGE, [this.#key, after.id, old, write(after)])) === 1;
  }
}

const shown = z.object(keyRecord.shape);
/** Serializes fields in schema order, so that a record that was read compares equal to the stored string. */
const write = (record: KeyRecord): string => JSON.stringify(keyRecord.parse(record));

const callStore = <T>(command: () => Promise<T>): Promise<T> => withStoreErrors(command, 'API keys');
