// The interface through which the audit reads tasks and runs. It never writes: repairs go through the TaskStore.
import type { TaskState } from '../tasks/contract.js';

type StoredState = Exclude<TaskState, 'dispatched'>;

/** The fields of a task's record that the audit checks. Times in ms. */
export interface RecordSnapshot {
  readonly state: StoredState;
  readonly priority: number;
  readonly holder?: string;
  /** For a running task: when its attempt started, and the token of that attempt. */
  readonly began?: { readonly at: number; readonly token: number };
  readonly timeoutMs?: number;
  readonly deadlineAt?: number;
  readonly notBefore?: number;
  /** The agent that reserved a slot for it. */
  readonly reserved?: string;
  /** The unique key that it holds until it starts or finishes. */
  readonly unique?: { readonly digest: string; readonly until: 'started' | 'finished' };
  /** The limit that it names, and its tenant there. */
  readonly limit?: string;
  readonly tenant?: string;
  /** It ended because a task it waited for did. It comes back if that one is redriven. */
  readonly fell: boolean;
  /** For a task that died itself: the number of this death, and its time in ms. */
  readonly death?: { readonly number: number; readonly at: number };
  /** Whether it belongs to a run with several tasks. */
  readonly inRun: boolean;
}

export interface DependencySnapshot {
  readonly key: string;
  /** undefined: the dependency is not stored. */
  readonly state: StoredState | undefined;
  /** Whether the dependency has this task in its list of dependents. */
  readonly listed: boolean;
}

/** Everything that is stored for one task id, read in one step. */
export interface TaskSnapshot {
  readonly id: string;
  /** Time of the store, ms. */
  readonly now: number;
  /** undefined: no record, but some index or set names the id. */
  readonly record: RecordSnapshot | undefined;
  readonly body: boolean;
  readonly outcome: boolean;
  /** Parts of the task that are stored although its record is not. */
  readonly left: readonly string[];
  /** State of its run. undefined: it has none, or the run is not stored. */
  readonly run: string | undefined;
  /** The first tasks of its run are still being released. */
  readonly runReleasing: boolean;
  /** A run with several tasks has the same id. Then the list of runs and the retention concern that run. */
  readonly isRun: boolean;
  /** By priority class, the time at which it is to be dispatched; see the outbox. */
  readonly ready: readonly (number | undefined)[];
  readonly timer: number | undefined;
  readonly suspended: boolean;
  readonly deadline: number | undefined;
  readonly releasing: boolean;
  readonly retained: boolean;
  readonly listed: boolean;
  /** Its dead letter is about to be published. */
  readonly burying: boolean;
  readonly heldBy: readonly string[];
  readonly reservedAt: readonly string[];
  /** Digests of the unique keys that it holds, except those held for a fixed time. */
  readonly uniques: readonly string[];
  /** Limits where it has a slot. */
  readonly slots: readonly string[];
  /** Lines in which it waits, as `p<class>:{<limit>}:<tenant>`, and whether that tenant has a turn there. */
  readonly lines: readonly { readonly line: string; readonly turn: boolean }[];
  /** Its place in the lines of its locks, see TaskLocks. */
  readonly locks: 'waits' | 'none' | 'kept' | 'part';
  /** Its limit has room, but no manager is going to check it. */
  readonly unseen: boolean;
  /** Managers watch the lease of the instance that holds it. The lease may have lapsed, if its tasks are about to be rescued. */
  readonly leased: boolean;
  /** Number of dependencies that it waits for, including the approval. */
  readonly open: number;
  /** The dependencies that were read. */
  readonly edges: readonly DependencySnapshot[];
  /** Number of dependents that still wait for it. */
  readonly dependents: number;
}

export interface RunSnapshot {
  readonly run: string;
  readonly now: number;
  readonly status: string | undefined;
  readonly total: number;
  readonly done: number;
  readonly failed: number;
  /** Counted from its members: how many there are, are stored, have ended, and have ended without completing. */
  readonly members: number;
  readonly stored: number;
  readonly over: number;
  readonly overFailed: number;
  readonly retention: number | undefined;
  readonly listed: boolean;
  /** One of its tasks has the same id as the run. */
  readonly ownTask: boolean;
  /** First tasks that were not released yet. */
  readonly untold: number;
  readonly releasing: boolean;
}

/** Something to check: a run, or a task id with the set that named it. */
export type AuditSubject = TaskSubject | { readonly run: string };
export interface TaskSubject {
  readonly task: string;
  readonly holder?: string;
  readonly agent?: string;
  /** Digest of a unique key that names it. */
  readonly unique?: string;
  /** A limit where it may have a slot, and a line in which it may wait. */
  readonly slot?: string;
  readonly line?: string;
}

/** A task whose message the broker confirmed and that no agent has claimed yet. */
export interface UnclaimedTask {
  readonly id: string;
  /** The agent whose inbox has its message. undefined: the message is in the queue of its capability and class. */
  readonly agent?: string;
  readonly capability: string;
  readonly priority: 0 | 1 | 2 | 3;
  /** Time in ms (of the store) when the broker last had its message for certain. */
  readonly confirmedAt: number;
}

/**
 * Each single answer is read in one step, but not all of them together. What is stored during the whole audit is returned at least once.
 */
export interface AuditStore {
  /** Everything there is to check, or one run, in pages of some hundred. Some subjects come twice. */
  subjects(run?: string): AsyncIterable<readonly AuditSubject[]>;
  /** Reads each task in one step, with all dependencies of a blocked one. `again`: use no list that was read before. */
  readTasks(subjects: readonly TaskSubject[], again?: 'again'): Promise<readonly TaskSnapshot[]>;
  /** undefined: the run changed during the count, five times in a row. */
  readRun(run: string): Promise<RunSnapshot | undefined>;
  /** Tasks whose messages were confirmed and that no agent has claimed, in pages. */
  unclaimed(): AsyncIterable<readonly UnclaimedTask[]>;
  /** Time of the store, ms. */
  now(): Promise<number>;
}
