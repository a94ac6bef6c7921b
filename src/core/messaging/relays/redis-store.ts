// The RelayStore on Redis.
import type { Redis } from 'ioredis';
import { serverTime, writeAll } from '../../../base/redis/commands.js';
import { redisExpiringStore } from '../../../base/redis/expiring.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import type { WaitingTask } from '../../ports/outbox.js';
import { EXCHANGE_MS, FORGOTTEN_MS, type RelayStore, relaysAt } from './store.js';

export function redisRelayStore(redis: Redis, keys: CoreKeys): RelayStore {
  const { prefix } = keys;
  const answers = redisExpiringStore<readonly WaitingTask[]>(redis, prefix, keys.relayAnswer, 'relays');
  const now = (): Promise<number> => withStoreErrors(() => serverTime(redis), 'relays');
  return {
    async announce(database) {
      await writeAll(redis, prefix, [
        ['HSET', keys.relays, database, await now()],
        ['PEXPIRE', keys.relays, FORGOTTEN_MS],
      ]);
    },
    async list() {
      const announced = Object.entries(await withStoreErrors(() => redis.hgetall(keys.relays), 'relays'));
      return announced.length === 0 ? [] : relaysAt(await now(), announced);
    },
    async ask(database, question) {
      const key = keys.relayQuestions(database);
      await writeAll(redis, prefix, [
        ['RPUSH', key, JSON.stringify(question)],
        ['PEXPIRE', key, EXCHANGE_MS],
      ]);
    },
    async takeQuestions(database, limit) {
      const taken = await withStoreErrors(() => redis.lpop(keys.relayQuestions(database), limit), 'relays');
      return (taken ?? []).map((text) => JSON.parse(text));
    },
    answer: (question, waiting) => answers.put(question, waiting, EXCHANGE_MS),
    findAnswer: (question) => answers.find(question),
  };
}
