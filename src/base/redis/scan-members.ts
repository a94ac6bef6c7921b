// Reads all members of a sorted set or hash in pages, so that a large one does not block Redis.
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

/** Includes every field that stays in the hash during the call. */
export async function scanHash(redis: Redis, key: string): Promise<Map<string, string>> {
  const fields = new Map<string, string>();
  let cursor = '0';
  do {
    const [next, entries] = await withStoreErrors(() => redis.hscan(key, cursor, 'COUNT', 1000), 'scan');
    cursor = next;
    for (let i = 0; i < entries.length; i += 2) fields.set(entries[i]!, entries[i + 1]!);
  } while (cursor !== '0');
  return fields;
}
