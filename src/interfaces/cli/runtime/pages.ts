// Reads the paged lists of operations for commands, which print one list.
import type { Page } from '../../../base/paging.js';

/** For a list that its operation reads whole, and pages in memory. */
export const WHOLE_LIST = { limit: Number.POSITIVE_INFINITY };

/** Reads up to `limit` items. A page may end early, for example if few items match. */
export async function collectPages<T>(
  limit: number,
  read: (at: { limit: number; cursor: string | undefined }) => Promise<Page<T>>,
): Promise<{ items: T[]; hasMore: boolean }> {
  const items: T[] = [];
  let cursor: string | undefined;
  do {
    const page = await read({ limit: limit - items.length, cursor });
    items.push(...page.items);
    cursor = page.next;
  } while (cursor !== undefined && items.length < limit);
  return { items, hasMore: cursor !== undefined };
}
