// The ConversationStore of an installation with PostgreSQL. Invariant: a conversation that Redis still has is moved to
// PostgreSQL before it is read or changed, and leaves Redis only after that has been committed.
import type { Remainder } from '../../../base/redis/remainder.js';
import type { PostgresConversationStore } from './postgres-store.js';
import { pageOf, turnPages } from './records.js';
import type { RedisConversationStore } from './redis-store.js';
import type { ConversationStore } from './store.js';

export function joinConversationStores(
  postgres: PostgresConversationStore,
  redis: RedisConversationStore,
  remainder: Remainder,
): ConversationStore {
  const move = async (id: string): Promise<void> => {
    for (let found = await redis.find(id); found !== undefined; found = await redis.find(id)) {
      const conversation = found;
      if (await postgres.adopt(conversation, redis, () => turnPages(redis, conversation)))
        await redis.delete(id, conversation.revision);
    }
  };
  const moving = new Map<string, Promise<void>>();
  const storeOf = async (id: string): Promise<PostgresConversationStore> => {
    if ((await remainder.has(id)) && !moving.has(id))
      moving.set(
        id,
        move(id).finally(() => moving.delete(id)),
      );
    await moving.get(id);
    return postgres;
  };
  return {
    append: async (name, ...args) => (await storeOf(name.id)).append(name, ...args),
    change: async (id, ...args) => (await storeOf(id)).change(id, ...args),
    find: async (id) => (await storeOf(id)).find(id),
    turnOf: async (id, task) => (await storeOf(id)).turnOf(id, task),
    turns: async (id, query) => (await storeOf(id)).turns(id, query),
    openTurns: async (id) => (await storeOf(id)).openTurns(id),
    delete: async (id) => (await storeOf(id)).delete(id),
    onChange: (listener) => redis.onChange(listener),
    async *withOpenTurns() {
      if (await remainder.any()) yield* redis.withOpenTurns();
      yield* postgres.withOpenTurns();
    },
    async list(query) {
      if (!(await remainder.any())) return postgres.list(query);
      const longer = { ...query, limit: query.limit + 1 };
      // Redis first, so that a conversation that moves meanwhile is not missed.
      const both = [...(await redis.list(longer)).items, ...(await postgres.list(longer)).items];
      return pageOf([...new Map(both.map((one) => [one.id, one])).values()], query.limit);
    },
    /** Also moves up to `limit` conversations. */
    async sweep(limit) {
      const deleted = await postgres.sweep(limit);
      if (!(await remainder.any())) return deleted;
      const more = await redis.sweep(limit - deleted);
      const failures: unknown[] = [];
      for (const { id } of (await redis.list({ limit })).items)
        await storeOf(id).catch((error) => failures.push(error));
      if (failures.length > 0) throw failures[0];
      return deleted + more;
    },
  };
}
