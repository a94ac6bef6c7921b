// The GraphStore of an installation with PostgreSQL. Invariant: a thread stays in the store in which it began, until
// it is deleted. New threads begin in PostgreSQL.
import type { Remainder } from '../../../base/redis/remainder.js';
import type { GraphStore } from './store.js';

export function joinGraphStores(postgres: GraphStore, redis: GraphStore, remainder: Remainder): GraphStore {
  // Both have a thread if processes with and without PostgreSQL have written to it. PostgreSQL's then counts.
  const storeOf = async (thread: string, isExact = false): Promise<GraphStore> =>
    (await remainder.has(thread, isExact)) && (await postgres.list(thread, { limit: 1 })).length === 0
      ? redis
      : postgres;
  return {
    open: async (thread, ...args) => (await storeOf(thread, true)).open(thread, ...args),
    put: async (name, ...args) => (await storeOf(name.thread)).put(name, ...args),
    write: async (name, ...args) => (await storeOf(name.thread)).write(name, ...args),
    find: async (thread, ...args) => (await storeOf(thread)).find(thread, ...args),
    list: async (thread, query) => (await storeOf(thread)).list(thread, query),
    /** Those in Redis come last. */
    async threads(offset, limit) {
      const page = await postgres.threads(offset, limit);
      if (page.length === limit || !(await remainder.any())) return page;
      const end = offset + limit;
      const all = await Promise.all([postgres.threads(0, end), redis.threads(0, end)]);
      return [...new Set(all.flat())].slice(offset, end);
    },
    async *startingWith(prefix) {
      if (await remainder.any()) yield* redis.startingWith(prefix);
      yield* postgres.startingWith(prefix);
    },
    async delete(thread) {
      if (await remainder.has(thread)) await redis.delete(thread);
      await postgres.delete(thread);
    },
    async sweep(limit) {
      if (!(await remainder.any())) return postgres.sweep(limit);
      const older = await redis.sweep(limit);
      if (older.examined === limit) return older;
      const newer = await postgres.sweep(limit - older.examined);
      return { examined: older.examined + newer.examined, ofTasks: [...older.ofTasks, ...newer.ofTasks] };
    },
    async *review(onlyLists) {
      if (await remainder.any()) yield* redis.review(onlyLists);
      yield* postgres.review(onlyLists);
    },
    async keep(thread, ms) {
      if (await remainder.has(thread)) await redis.keep(thread, ms);
      await postgres.keep(thread, ms);
    },
  };
}
