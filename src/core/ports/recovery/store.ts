// The interfaces of the recovery, of the partition of Redis that it works on, and of the installation's database.

import type { ErrorRecord } from '../../../base/errors/record.js';
import type { Postgres } from '../../../base/postgres/client.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { ValueRef } from '../../data/values/contract.js';
import type { CoreInstance } from '../../instance.js';
import type { TaskOutcome, TaskState } from '../../tasks/contract.js';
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
  /** The request for a reply that it keeps. */
  readonly reply: string | undefined;
}

/** The position of an entry in a history, and a digest of that entry. */
export interface HistoryMark {
  readonly length: number;
  readonly digest: string;
}

/** A graph's thread or a conversation. */
export interface Marked {
  /** Names it, in messages too. */
  readonly subject: string;
  /** Whether PostgreSQL has the record that a mark names. */
  has(mark: string): Promise<boolean>;
}

/** See modules/storage/recovery/commit-marks.ts. */
export interface CommitMarks {
  /** Rejects with COMMITS_LOST. `isNewTry`: the caller starts again, and so accepts a loss that has been reported. */
  verify(marked: Marked, isNewTry: boolean): Promise<void>;
  /** Call it after the commit. `keptMs`: the record's retention period. */
  set(subject: string, mark: string, keptMs: number): Promise<void>;
  /** Call it before deleting the records. */
  forget(subject: string): Promise<void>;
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
  /** PostgreSQL may no longer know of work that ended until this time. 0: it has deleted nothing. */
  forgottenUntil(): Promise<number>;
  /** Call before deleting work that ended until this time. */
  forget(until: number): Promise<void>;
  /** Adds a tenant to RecoveryState.unerased. */
  markUnerased(tenant: string): Promise<void>;
  /** Removes it again. `at`: the time of the journal entry that completes its erasure. */
  markErased(tenant: string, at: number): Promise<void>;
  /** The latest entry that is known to have been added to the history of a task. */
  historyMark(id: string): Promise<HistoryMark | undefined>;
  /** Does nothing if the task has a later mark, or is not stored. Resolves to the mark that it had. */
  markHistory(id: string, mark: HistoryMark): Promise<HistoryMark | undefined>;
  unmarkHistory(id: string): Promise<void>;
  /** undefined: Redis does not have the task. */
  facts(id: string): Promise<TaskFacts | undefined>;
  /** Ends a task in any unfinished state. */
  conclude(id: string, conclusion: Conclusion): Promise<void>;
}

/** Relates one partition of Redis to the installation's database. It exists in processes without PostgreSQL too. */
export interface Database {
  readonly postgres: Postgres | undefined;
  /** The error of this process's latest use of PostgreSQL, if that failed. */
  readonly failure: Error | undefined;
  /** Why this process cannot use the installation's database. Connects only if that is in doubt. */
  problem(): Promise<Error | undefined>;
  /** The same, from a new query. */
  probe(): Promise<Error | undefined>;
  /** Commits a counter and copies it to Redis. If the copy was ahead, it sets RecoveryState.databaseLostAt. */
  beat(): Promise<void>;
  /** Tells operators that this process takes no workflows, or that it does again. Repeat it while the problem lasts. */
  announce(problem: string | undefined): Promise<void>;
  /** The latest such problem of any process. */
  announced(): Promise<string | undefined>;
}

export interface Recovery {
  /** Lets passes use the services of an instance. */
  attach(instance: CoreInstance): Cancel;
  /** For managers: checks for a loss, and continues its recovery in the background until `signal` aborts. */
  lead(manager: CoreInstance, signal: AbortSignal): Promise<void>;
  /** Waits until Redis has the configuration. Rejects with STORE_UNAVAILABLE. */
  configured(): Promise<RecoveryState>;
  /** Resolves once Redis has what PostgreSQL knows about these ids. Rejects with STORE_UNAVAILABLE. */
  recall(ids: readonly string[]): Promise<void>;
  /** Whether all stages have ended, so that what Redis lacks does not exist. Ask after reading Redis. */
  isComplete(options?: { readonly exceptLetters?: boolean }): Promise<boolean>;
  /** Waits for all stages after a loss. Rejects with STORE_UNAVAILABLE if they take long. */
  completed(): Promise<void>;
}
