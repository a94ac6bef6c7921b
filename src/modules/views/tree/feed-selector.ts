// Applies a reader's filter, including its tree, to entries of the event feed.

import type { FeedEntry } from '../../../core/messaging/events/redis-store.js';
import { type FeedFilter, GAP, matchesFilter } from '../../../core/messaging/events/rules.js';
import { TreeFilter, type TreeFilterDeps } from '../../../core/tasks/tree-filter.js';

export interface TreeFeedFilter extends FeedFilter {
  /** Any task or run of the tree. */
  readonly root?: string | undefined;
}

/** Resolves to the wanted entries, in order. Once `signal` has aborted, it may omit some. */
export type FeedSelector = (entries: readonly FeedEntry[], signal: AbortSignal) => Promise<readonly FeedEntry[]>;

/** Rejects with STORE_UNAVAILABLE. Without `root`, the selector never reads the store. */
export async function feedSelector(deps: TreeFilterDeps, { root, ...filter }: TreeFeedFilter): Promise<FeedSelector> {
  const tree = root === undefined ? undefined : await TreeFilter.of(deps, root);
  return async (entries, signal) => {
    const matching = entries.filter(({ event, text }) => matchesFilter(filter, event, text));
    if (tree === undefined) return matching;
    try {
      const wanted = await tree.test(
        matching.map(({ text }) => JSON.parse(text)),
        () => signal.aborted,
      );
      return matching.filter(({ event }, i) => event === GAP || wanted[i]);
    } catch (error) {
      if (signal.aborted) return [];
      throw error;
    }
  };
}
