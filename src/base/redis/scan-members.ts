// Reads all members of a sorted set or hash in pages, so that a large one does not block Redis.
import type { Redis } from 'ioredis';
import { cursorPages } from '../cursor-pages.js';
import { inBatches } from '../in-batches.js';
import { pairs } from './fields.js';
import { withStoreErrors } from './store-errors.js';

const PAGE = 200;

/** Yields pages that are not empty. Every member that stays in the set is yielded, a few of them perhaps twice. */
export async function* scanMembers(redis: Redis, key: string): AsyncGenerator<string[]> {
  const scan = (cursor: string) => withStoreErrors(() => redis.zscan(key, cursor, 'COUNT', PAGE), 'scan');
  for await (const entries of cursorPages(scan)) {
    const members = entries.filter((_, i) => i % 2 === 0);
    // Redis returns a compactly encoded set whole.
    yield* inBatches(members, 2 * PAGE);
  }
}

/** Includes every field that stays in the hash during the call. */
export async function scanHash(redis: Redis, key: string): Promise<Map<string, string>> {
  const fields = new Map<string, string>();
  const scan = (cursor: string) => withStoreErrors(() => redis.hscan(key, cursor, 'COUNT', 1000), 'scan');
  for await (const entries of cursorPages(scan)) for (const [field, value] of pairs(entries)) fields.set(field, value);
  return fields;
}
