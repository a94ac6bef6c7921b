// The TenantStore on Redis: one hash of records, each of which is replaced as a whole.
import type { Redis } from 'ioredis';
import { cursorPages } from '../../../base/cursor-pages.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../../core/catalog.js';
import type { TenantRecord } from '../../../core/ports/tenants/contract.js';
import { byName, type TenantStore } from '../../../core/ports/tenants/store.js';

const change = loadScript('core/access', 'change');

export class RedisTenantStore implements TenantStore {
  readonly #redis: Redis;
  readonly #key: string;

  constructor(redis: Redis, keys: CoreKeys) {
    this.#redis = redis;
    this.#key = keys.tenants;
  }

  async find(name: string): Promise<TenantRecord | undefined> {
    const json = await withStoreErrors(() => this.#redis.hget(this.#key, name));
    return json === null ? undefined : JSON.parse(json);
  }

  async spellings(name: string): Promise<readonly string[]> {
    const lower = name.toLowerCase();
    const pattern = lower.replace(/./g, (each) => (/[a-z]/.test(each) ? `[${each}${each.toUpperCase()}]` : '?'));
    const found: string[] = [];
    const scan = (cursor: string) =>
      withStoreErrors(() => this.#redis.hscan(this.#key, cursor, 'MATCH', pattern, 'COUNT', 1000));
    for await (const flat of cursorPages(scan))
      found.push(...flat.filter((field, i) => i % 2 === 0 && field.toLowerCase() === lower));
    return found;
  }

  async list(): Promise<readonly TenantRecord[]> {
    const all = await withStoreErrors(() => this.#redis.hgetall(this.#key));
    return Object.values(all)
      .map((json) => JSON.parse(json) as TenantRecord)
      .sort(byName);
  }

  async swap(name: string, before: TenantRecord | undefined, after: TenantRecord | undefined): Promise<boolean> {
    const texts = [before, after].map((record) => JSON.stringify(record) ?? '');
    return (await runScript(this.#redis, change, [this.#key, name, ...texts])) === 1;
  }
}
