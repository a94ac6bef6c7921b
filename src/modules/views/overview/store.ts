// The store interface for the counts and ids that the overview needs and that other features' stores do not provide.
import type { Deferred } from './deferred.js';
import type { Fields, NodeMemory, RedisServer } from './server-rules.js';

export interface LetterAt {
  readonly id: string;
  /** ms since 1970. */
  readonly diedAt: number;
}

/** An attempt without a timeout that has reported nothing, and waited for nothing, `since` that time in ms. */
export interface QuietAttempt {
  readonly id: string;
  readonly capability: string;
  readonly instance: string;
  readonly since: number;
  /** Instead, it has started at that time and timed out, and its handler has not returned. */
  readonly isOverrun?: true;
}

/** An unfinished task that probably crashes its agents. */
export interface CrashingTask {
  readonly id: string;
  readonly capability: string;
  /** The attempts whose agent was lost, and those of them in which it was the only suspect of its process. */
  readonly lost: number;
  readonly lostAlone: number;
}

export interface Running {
  /** By capability. */
  readonly counts: ReadonlyMap<string, number>;
  /** By instance. Unlike the `in_flight` of an agent, it excludes slots that are only reserved. */
  readonly held: ReadonlyMap<string, number>;
  readonly quiet: readonly QuietAttempt[];
}

/** Read-only, except for recordMemory() and refuseNewWork(). Methods reject with STORE_UNAVAILABLE. */
export interface OverviewStore {
  /** The status that Redis reports. undefined for an embedded server. */
  server(): Promise<RedisServer | undefined>;
  /** The fields of INFO, for the Redis of each partition that is available. */
  nodes(): Promise<Fields[]>;
  /** Closes the watermark for this time. */
  refuseNewWork(cause: string, ms: number): Promise<void>;
  /** The memory of the Redis that holds a partition. Default: the fullest one. undefined for an embedded server. */
  memory(partition?: number): Promise<NodeMemory | undefined>;
  /**
   * Stores the used memory and its limit for the watermark, if scripts cannot read them. `limit` applies if Redis
   * reports none. Resolves to whether it stored them.
   */
  recordMemory(limit: number | undefined): Promise<boolean>;
  /** When a manager last found that Redis was emptied or had older data, in Unix ms. 0: never. */
  lastLoss(): Promise<number>;
  /** Counts the tasks that wait for another attempt after one of CHANGED_CODE_ERRORS. */
  countDeferred(): Promise<Deferred>;
  /** Counts the tasks that these instances run, and lists those that have been quiet since `before` or longer. */
  running(instances: readonly string[], before: number): Promise<Running>;
  /** Whether a manager has recorded a PostgreSQL database for the installation. */
  hasDatabase(): Promise<boolean>;
  /** The tasks that were lost at least `minLostAlone` times as the only suspect, and run or wait for a process. */
  crashing(minLostAlone: number): Promise<readonly CrashingTask[]>;
  /** The slots reserved for P0 tasks, by agent that offers the capability. Agents without such slots are omitted. */
  reservedSlots(capability: string): Promise<ReadonlyMap<string, number>>;
  /** The label of an API key. undefined if there is no such key, or if this Redis user may not read keys. */
  keyLabel(id: string): Promise<string | undefined>;
  /** Counts the tasks that are waiting for approval. */
  countApprovals(): Promise<number>;
  /** The newest entries of the dead-letter index. Some may no longer be valid. */
  newestLetters(limit: number): Promise<readonly LetterAt[]>;
}
