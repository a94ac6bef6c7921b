// The interface of the store that a recovery works on: one partition of Redis.
import type { ErrorRecord } from '../../base/errors/record.js';
import type { TaskOutcome, TaskState } from '../tasks/contract.js';
import type { ValueRef } from '../values/contract.js';
import type { RecoveryState } from './contract.js';

/** How far a task has come according to Redis. */
export interface TaskFacts {
  readonly state: TaskState;
  /** Of its latest attempt. 0: it has had none. */
  readonly token: number;
  readonly deaths: number;
  readonly submittedAt: number;
  readonly orderPosition: number;
  /** JSON of its mark. */
  readonly untrusted: string | undefined;
}

/** An outcome that PostgreSQL has recorded. `death`: which death of the task it is, from 1. */
export interface Conclusion extends Pick<TaskOutcome, 'status' | 'reason' | 'untrusted'> {
  readonly output?: unknown;
  readonly output_blob?: ValueRef;
  readonly error?: ErrorRecord;
  readonly death?: number | undefined;
}

export type PassProgress = Pick<RecoveryState, 'stage' | 'cursor' | 'checked'>;

/** Methods reject with STORE_UNAVAILABLE. */
export interface RecoveryStore {
  readonly isConnected: boolean;
  /** The result of the latest check, unless the connection has broken since. */
  readonly known: RecoveryState | undefined;
  /** Reads the state, and begins a pass if Redis may have lost data. */
  check(): Promise<RecoveryState>;
  /**
   * Like check(), but first asks PostgreSQL whether a Redis that names no database is new or emptied. A manager then
   * names the database.
   */
  checkWithDatabase(isManager: boolean): Promise<RecoveryState>;
  /** Whether Redis names the installation's database. */
  readonly namesDatabase: boolean;
  /** Takes or renews the lease on a pass; 0 ms releases it. false: another process has it, or the pass is outdated. */
  hold(pass: string, holder: string, ms: number, progress?: PassProgress): Promise<boolean>;
  /** A page of the runs and standalone tasks in Redis, oldest first. */
  runsAfter(
    cursor: string,
  ): Promise<{ readonly ids: readonly string[]; readonly cursor: string; readonly isLast: boolean }>;
  /** undefined: Redis does not have the task. */
  facts(id: string): Promise<TaskFacts | undefined>;
  /** Ends a task in any unfinished state. */
  conclude(id: string, conclusion: Conclusion): Promise<void>;
}
