// The interface to what the overview reads besides the stores of other features: counts and ids, but no whole records.
import type { RedisServer } from './server-rules.js';

/** By capability. */
export type TaskCounts = ReadonlyMap<string, number>;

export interface LetterAt {
  readonly id: string;
  /** ms since 1970. */
  readonly diedAt: number;
}

export interface ReadyPage {
  /** How many tasks were read; fewer than the limit at the end. */
  readonly looked: number;
  readonly counts: TaskCounts;
  /** By capability: ms since when the oldest task that any agent may run is ready. */
  readonly oldest: ReadonlyMap<string, number>;
}

/** Only reads. Rejects with STORE_UNAVAILABLE. */
export interface OverviewStore {
  /** What Redis reports about itself. undefined in memory. */
  server(): Promise<RedisServer | undefined>;
  /** Counts ready tasks, P0 first: `limit` of them, after the first `skip`. */
  countReady(skip: number, limit: number): Promise<ReadyPage>;
  /** Counts the tasks that these instances run. */
  countRunning(instances: readonly string[]): Promise<TaskCounts>;
  /** By agent that offers this capability: its slots that only P0 tasks may use. No entry for an agent without such slots. */
  reservedSlots(capability: string): Promise<ReadonlyMap<string, number>>;
  /** How many tasks wait for a person to approve them. */
  countApprovals(): Promise<number>;
  /** The newest dead letters of the index. Some may not be valid any more. */
  newestLetters(limit: number): Promise<readonly LetterAt[]>;
}
