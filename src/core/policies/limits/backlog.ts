// Separates the limited tasks that wait for agents from those that wait for capacity. Pure functions.
import type { LimitBacklog, LimitedGroup, LimitRoom } from './store.js';

export interface LimitedCount {
  readonly tasks: number;
  /** Those that their limits would let start now, by priority P0 to P3. More agents would run them. */
  readonly forAgents: readonly number[];
}

/** A limit, or all keys under a pattern, that lets no task start. */
export interface BlockingLimit {
  readonly name: string;
  /** undefined: its concurrency is 0. */
  readonly pausedMs?: number | undefined;
  readonly tasks: number;
}

/** A rate that leaves half of its burst unused is not what slows tasks down. */
function roomOf({ pausedMs, concurrency = Number.POSITIVE_INFINITY, taken, hasSpareTokens }: LimitRoom): number {
  return pausedMs !== undefined || !hasSpareTokens ? 0 : Math.max(0, concurrency - taken);
}

/** By capability. A side line outlasts the room of its limit, so only as many of its tasks as fit wait for agents. */
export function countLimited({ groups, limits }: LimitBacklog): ReadonlyMap<string, LimitedCount> {
  const rooms = new Map(limits.map((limit) => [limit.key, roomOf(limit)]));
  const counts = new Map<string, { tasks: number; forAgents: number[] }>();
  for (const { capability, priority, keys, isAside, tasks } of groups.toSorted(byUrgency)) {
    const fitting = isAside ? Math.min(tasks, ...keys.map((key) => rooms.get(key)!)) : 0;
    for (const key of keys) rooms.set(key, rooms.get(key)! - fitting);
    const count = counts.getOrInsert(capability, { tasks: 0, forAgents: [0, 0, 0, 0] });
    count.tasks += tasks;
    count.forAgents[priority]! += fitting;
  }
  return counts;
}

const byUrgency = (a: LimitedGroup, b: LimitedGroup): number =>
  a.priority - b.priority || a.capability.localeCompare(b.capability);

export function blockingLimits({ groups, limits }: LimitBacklog): BlockingLimit[] {
  const states = new Map(limits.map((limit) => [limit.key, limit]));
  const found = new Map<string, BlockingLimit>();
  for (const { keys, tasks } of groups) {
    const blocking = keys.map((key) => states.get(key)!).find((one) => one.concurrency === 0 || one.pausedMs);
    if (blocking === undefined) continue;
    const { key, pattern = key, concurrency, pausedMs } = blocking;
    const limit = concurrency === 0 ? { name: pattern } : { name: key, pausedMs };
    found.set(limit.name, { ...limit, tasks: tasks + (found.get(limit.name)?.tasks ?? 0) });
  }
  return [...found.values()];
}
