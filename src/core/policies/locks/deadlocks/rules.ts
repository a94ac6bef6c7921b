// Finds a deadlock in a wait-for graph whose nodes need all of their targets, or any one of them.

export interface WaitNode {
  readonly needs: readonly string[];
  /** One of `needs` is enough. */
  readonly any?: boolean;
}

/** The nodes that can never proceed. A name that is not in the graph is assumed able to proceed. */
export function stuckNodes(graph: ReadonlyMap<string, WaitNode>): Set<string> {
  const missing = new Map<string, number>();
  const waiters = new Map<string, string[]>();
  for (const [name, { needs, any }] of graph) {
    missing.set(name, any === true ? Math.min(1, needs.length) : needs.length);
    for (const need of needs) waiters.getOrInsert(need, []).push(name);
  }
  const free = [...waiters.keys()].filter((name) => (missing.get(name) ?? 0) === 0);
  // The loop also visits what it appends.
  for (const name of free) {
    for (const waiter of waiters.get(name) ?? []) {
      missing.set(waiter, missing.get(waiter)! - 1);
      if (missing.get(waiter) === 0) free.push(waiter);
    }
  }
  return new Set([...missing].filter(([, count]) => count > 0).map(([name]) => name));
}

/** The shortest cycle of stuck nodes through `start`, beginning with it. Each node needs the next one. */
export function cycleThrough(graph: ReadonlyMap<string, WaitNode>, start: string): string[] | undefined {
  const stuck = stuckNodes(graph);
  if (!stuck.has(start)) return undefined;
  const paths = new Map([[start, [start]]]);
  for (const [last, path] of paths) {
    for (const need of graph.get(last)!.needs) {
      if (need === start) return path;
      if (stuck.has(need) && !paths.has(need)) paths.set(need, [...path, need]);
    }
  }
  return undefined;
}
