// Reads all members of a sorted set while their scores change.
import type { Redis } from 'ioredis';
import { withStoreErrors } from './store-errors.js';

const PAGE = 200;

/** Yields pages that are not empty. Every member that stays in the set is yielded, a few of them perhaps twice. */
export async function* scanMembers(redis: Redis, key: string): AsyncGenerator<string[]> {
  let cursor = '0';
  do {
    const [next, entries] = await withStoreErrors(() => redis.zscan(key, cursor, 'COUNT', PAGE), 'scan');
    cursor = next;
    const members = entries.filter((_, i) => i % 2 === 0);
    // Redis returns a compactly encoded set whole.
    for (let i = 0; i < members.length; i += 2 * PAGE) yield members.slice(i, i + 2 * PAGE);
  } while (cursor !== '0');
}
