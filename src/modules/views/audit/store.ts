// The interface through which the audit reads tasks and runs. It never writes: repairs go through the TaskStore.

import type { OrderFault } from '../../../core/queue/submit/rules/order.js';
import type { TaskState } from '../../../core/tasks/contract.js';
import type { RepairRequest } from '../../../core/tasks/recovery/repair-store.js';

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
  /** The pause or breaker for which a ready task has no message. */
  readonly withheldBy?: string;
  /** The pick list in which it should wait, and that has no entry for it. */
  readonly lackingList?: string;
  /** The unique key that it holds until it starts or finishes. */
  readonly unique?: { readonly digest: string; readonly until: 'started' | 'finished' };
  /** The limits that it names (limits/uses.ts), and its tenant there. */
  readonly limit?: string;
  readonly tenant?: string;
  /** The task ended because a dependency failed. Redriving that dependency revives it. */
  readonly fell: boolean;
  /** Unless a dependency caused the death: its number, and its time in ms. */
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

/** An atomic snapshot of everything stored for one task id. */
export interface TaskSnapshot {
  readonly id: string;
  /** Time of the store, ms. */
  readonly now: number;
  /** Undefined if the task has no record, but an index or set references its id. */
  readonly record: RecordSnapshot | undefined;
  readonly body: boolean;
  readonly outcome: boolean;
  /** Parts of the task that are stored although its record is not. */
  readonly left: readonly string[];
  /** State of its run. undefined: it has none, or the run is not stored. */
  readonly run: string | undefined;
  /** The first tasks of its run are still being released. */
  readonly runReleasing: boolean;
  /** A multi-task run has the same id. The run list and retention entries then refer to that run. */
  readonly isRun: boolean;
  /** By priority class, the time at which it is to be dispatched; see the outbox. */
  readonly ready: readonly (number | undefined)[];
  readonly timer: number | undefined;
  readonly suspended: boolean;
  readonly deadline: number | undefined;
  readonly releasing: boolean;
  readonly retained: boolean;
  readonly listed: boolean;
  /** It is missing from the index of its root or of a label. */
  readonly unindexed?: boolean;
  /** The backlog index does not have it in the group that its record calls for. */
  readonly miscounted?: boolean;
  /** Its dead letter is about to be published. */
  readonly burying: boolean;
  readonly heldBy: readonly string[];
  /** Digests of the unique keys that it holds, except those held for a fixed time. */
  readonly uniques: readonly string[];
  /** Limits at which it holds a slot. */
  readonly slots: readonly string[];
  /** The wait queues that it is in, as `p<class>:{<limit>}:<tenant>`, and whether that tenant is in the round-robin. */
  readonly lines: readonly { readonly line: string; readonly turn: boolean }[];
  /** Whether it waits for its locks, or has none, all or a part of them. */
  readonly locks: 'waits' | 'none' | 'kept' | 'part';
  /** Only for a task that needs a lane: where it waits if it is the head, and whether it is in an intact lane. */
  readonly lane?: { readonly waitsAt?: string; readonly isIn: boolean };
  /** How it is inconsistent with the queue of its order key, if it is. */
  readonly orderFault?: OrderFault | undefined;
  /** Its limit has free capacity, but no admission check is scheduled. */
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
  /** Counted from its members: the total, the stored, the finished, and those that finished without completing. */
  readonly members: number;
  readonly stored: number;
  readonly over: number;
  readonly finishedFailed: number;
  readonly retention: number | undefined;
  readonly listed: boolean;
  /** One of its tasks has the same id as the run. */
  readonly ownTask: boolean;
  /** Root tasks that have not been released yet. */
  readonly unreleased: number;
  readonly releasing: boolean;
}

/** Something to check: a run, or a task id with the set that referenced it. */
export type AuditSubject = TaskSubject | { readonly run: string };
export interface TaskSubject extends Pick<RepairRequest, 'holder' | 'unique' | 'slot' | 'line'> {
  readonly task: string;
}

/** A task whose message the broker confirmed and that no agent has claimed yet. */
export interface UnclaimedTask {
  readonly id: string;
  /** The agent whose inbox has its message. undefined: the message is in the queue of its capability and class. */
  readonly agent?: string;
  readonly capability: string;
  readonly priority: 0 | 1 | 2 | 3;
  /** When the broker last confirmed having its message, in ms on the store's clock. */
  readonly confirmedAt: number;
}

/**
 * Each read is atomic, but the audit as a whole is not a snapshot. Anything stored throughout the audit is returned at
 * least once.
 */
export interface AuditStore {
  /** Everything to check, or one run, in pages of a few hundred. A subject may appear twice. */
  subjects(run?: string): AsyncIterable<readonly AuditSubject[]>;
  /** Reads each task atomically, with all dependencies of a blocked task. `again`: bypass the cached lists. */
  readTasks(subjects: readonly TaskSubject[], again?: 'again'): Promise<readonly TaskSnapshot[]>;
  /** undefined: the run changed during the count, five times in a row. */
  readRun(run: string): Promise<RunSnapshot | undefined>;
  /** Tasks whose messages were confirmed and that no agent has claimed, in pages. */
  unclaimed(): AsyncIterable<readonly UnclaimedTask[]>;
  /** Time of the store, ms. */
  now(): Promise<number>;
}
