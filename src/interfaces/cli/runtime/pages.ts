// Reads the paged lists of operations for commands, which print one list.
import type { Page } from '../../../base/paging.js';
import type { Output } from '../output/output.js';

/** Reads up to `limit` items. A page may end early, for example if few items match. */
export async function collectPages<T>(
  limit: number,
  read: (at: { limit: number; cursor: string | undefined }) => Promise<Page<T>>,
): Promise<Page<T>> {
  const items: T[] = [];
  let cursor: string | undefined;
  do {
    const page = await read({ limit: limit - items.length, cursor });
    items.push(...page.items);
    cursor = page.next;
  } while (cursor !== undefined && items.length < limit);
  return cursor === undefined ? { items } : { items, next: cursor };
}

export function noteMore(output: Output, next: string | undefined): void {
  if (next !== undefined && !output.json) output.note(`There may be more: --cursor ${next}`);
}
