// Gives each tenant its own entries in the cache of a graph's nodes, whose keys depend only on a node's input.
import { BaseCache, type CacheFullKey, type CacheNamespace } from '@langchain/langgraph-checkpoint';
import { currentWork } from '../../core/context/running-work.js';

/** No tenant's name has a slash. */
function currentPrefix(): string {
  const tenant = currentWork()?.tenant;
  return tenant === undefined ? '' : `${tenant}/`;
}

/** Wraps a cache for a graph that you invoke yourself, so that a task finds only the entries of its own tenant. */
export class TenantCache extends BaseCache {
  readonly #shared: BaseCache;

  constructor(shared: BaseCache) {
    super(shared.serde);
    this.#shared = shared;
  }

  /** Called by LangGraph before a cached node runs. */
  async get(keys: CacheFullKey[]): ReturnType<BaseCache['get']> {
    const prefix = currentPrefix();
    const found = await this.#shared.get(keys.map(([namespace, key]) => [namespace, prefix + key]));
    return found.map(({ key: [namespace, key], value }) => ({ key: [namespace, key.slice(prefix.length)], value }));
  }

  /** Called by LangGraph after a cached node has run. */
  set(pairs: Parameters<BaseCache['set']>[0]): Promise<void> {
    const prefix = currentPrefix();
    return this.#shared.set(pairs.map((pair) => ({ ...pair, key: [pair.key[0], prefix + pair.key[1]] })));
  }

  /** Clears these namespaces for all tenants. */
  clear(namespaces: CacheNamespace[]): Promise<void> {
    return this.#shared.clear(namespaces);
  }
}
