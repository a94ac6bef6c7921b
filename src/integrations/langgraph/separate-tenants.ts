// Keeps the tenants of a graph capability apart in what LangGraph shares between all runs of a graph.
import type { BaseCache, BaseStore } from '@langchain/langgraph-checkpoint';
import { TenantCache } from './node-cache.js';
import { GraphStore, TenantStore } from './tenant-store.js';

interface Sharing {
  cache?: BaseCache | undefined;
  store?: BaseStore | undefined;
  getSubgraphs?(namespace: undefined, recurse: true): Iterable<readonly [string, Sharing]>;
}

/** Replaces the `cache` and the `store` of a graph and its subgraphs, or of a config. */
export function separateTenants(owner: object): void {
  const subgraphs = [...((owner as Sharing).getSubgraphs?.(undefined, true) ?? [])].map(([, graph]) => graph);
  for (const each of [owner as Sharing, ...subgraphs]) {
    if (each.cache && !(each.cache instanceof TenantCache)) each.cache = new TenantCache(each.cache);
    if (each.store && !(each.store instanceof TenantStore)) each.store = new GraphStore(each.store);
  }
}
