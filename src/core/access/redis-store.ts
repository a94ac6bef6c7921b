// API keys in Redis: a hash with one record per key. A record is replaced as a whole, by compare-and-set.
import type { Redis } from 'ioredis';
import { z } from 'zod';
import { loadScript, runScript } from '../../base/redis/script.js';
import { withStoreErrors } from '../../base/redis/store-errors.js';
import type { CoreKeys } from '../catalog.js';
import { isKeyOf, type KeyRecord, type KeyStore, keyRecord } from './store.js';

const CHANGE = loadScript('core/access', 'change');
const INDEX = loadScript('core/access', 'tenant-keys');

export class RedisKeyStore implements KeyStore {
  readonly #redis: Redis;
  readonly #key: string;
  readonly #index: string;

  constructor(redis: Redis, keys: CoreKeys) {
    this.#redis = redis;
    this.#key = keys.accessKeys;
    this.#index = keys.tenantKeys;
  }

  async find(id: string): Promise<KeyRecord | undefined> {
    const text = await callStore(() => this.#redis.hget(this.#key, id));
    // Reject a record with an unknown field: a later version may use it to restrict the key, and ignoring it would
    // grant too much.
    return text === null ? undefined : keyRecord.safeParse(JSON.parse(text)).data;
  }

  async list(tenant?: string): Promise<readonly KeyRecord[]> {
    const records =
      tenant === undefined
        ? Object.values(await callStore(() => this.#redis.hgetall(this.#key)))
        : await this.#useIndex('read', tenant);
    return records
      .map((text) => shown.parse(JSON.parse(text)))
      .filter((key) => isKeyOf(key, tenant))
      .sort((a, b) => (a.created_at < b.created_at ? -1 : 1));
  }

  async replace(before: KeyRecord | undefined, after: KeyRecord): Promise<boolean> {
    const old = before === undefined ? '' : write(before);
    // In one round trip, so that a concurrent reader rarely finds the index behind.
    const [changed] = await Promise.all([
      runScript(this.#redis, CHANGE, [this.#key, after.id, old, write(after)]),
      before === undefined && this.#useIndex('add', after.id),
    ]);
    return changed === 1;
  }

  async #useIndex(command: 'add' | 'read', subject: string): Promise<string[]> {
    return (await runScript(this.#redis, INDEX, [this.#key, this.#index, command, subject])) as string[];
  }
}

const shown = z.object(keyRecord.shape);
/** Serializes fields in schema order, so that a record that was read compares equal to the stored string. */
const write = (record: KeyRecord): string => JSON.stringify(keyRecord.parse(record));

const callStore = <T>(command: () => Promise<T>): Promise<T> => withStoreErrors(command, 'API keys');
