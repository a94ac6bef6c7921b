// An ExpiringStore on Redis: one key with JSON for each record.
import type { Redis } from 'ioredis';
import type { ExpiringStore } from '../expiring.js';
import { writeAll } from './commands.js';
import { withStoreErrors } from './store-errors.js';

/** `what` names the records in errors. */
export function redisExpiringStore<T>(
  redis: Redis,
  prefix: string,
  keyOf: (id: string) => string,
  what: string,
): ExpiringStore<T> {
  return {
    async put(id, record, keepMs) {
      await writeAll(redis, prefix, [['SET', keyOf(id), JSON.stringify(record), 'PX', keepMs]]);
    },
    async find(id) {
      const text = await withStoreErrors(() => redis.get(keyOf(id)), what);
      return text === null ? undefined : (JSON.parse(text) as T);
    },
    async delete(id) {
      await withStoreErrors(() => redis.del(keyOf(id)), what);
    },
  };
}
