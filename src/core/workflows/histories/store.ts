// The interface of the workflow store. The tasks that run workflows are stored in Redis with all other tasks.

import type { StoredLevel } from '../../../base/defaults.js';
import type { Untrusted } from '../../queue/task/untrusted/contract.js';
import type { TaskReason } from '../../tasks/contract.js';
import type { StateData, Status, StepKind } from './contract.js';

export interface ShownWait {
  readonly kind: StepKind;
  readonly task?: string | undefined;
  readonly inbox?: string | undefined;
  readonly until?: number | undefined;
}

/** Fields of a workflow that the store keeps without interpreting them. Format 1 has none of them. */
export interface Details {
  /** When the task that this history belongs to was submitted. A later task with the same id has another value. */
  readonly owner?: number;
  /** The first `owner`. Set if the task was lost and stored again. */
  readonly firstOwner?: number;
  /** The version of the code that started the workflow. */
  readonly codeVersion?: string;
  /** The code version of each workflow to which the task was handed off. */
  readonly laterVersions?: readonly (readonly [capability: string, version: string])[];
  /** How and when its task ended. Unset again if the task is replayed. */
  readonly ended?: {
    readonly as: 'completed' | 'failed' | 'cancelled';
    readonly at: number;
    readonly reason?: TaskReason;
    /** Which death of its task this is, from 1. */
    readonly death?: number;
    /** Its descendants were cancelled too. Recorded only with PostgreSQL. */
    readonly withTree?: true;
    readonly error?: { readonly code: string; readonly message: string };
  };
  /** What the steps in `doing` wait for. */
  readonly waits?: Readonly<Record<string, ShownWait>>;
  /** A caller has added an entry that no attempt may have read yet. */
  readonly isUnread?: true;
  /** It has accepted an event, or a message for an inbox. */
  readonly hasMessages?: true;
  /** The unread messages up to this entry are stored as tasks; see unread-messages.ts. */
  readonly unreadKeptTo?: number;
  /** Its task has expired, and is being stored again from its dead letter. That task continues this history. */
  readonly isReplayed?: true;
  /** The store has the submission of its task. */
  readonly isSaved?: true;
  /** The approval that its task needs before it runs was given. */
  readonly isApproved?: true;
  /** A person paused it, so an agent cannot change its status. Only meaningful while it is paused. */
  readonly isHeld?: true;
  /** The state that createWorkflow() was given, unless it was empty. A restore to the beginning returns to it. */
  readonly initialState?: StateData;
  /** Untrusted work has written to its state or timeline. */
  readonly untrusted?: Untrusted;
  /** Only for a workflow without a task. */
  readonly tenant?: string;
  /** A copy of its task's field. */
  readonly defaults?: StoredLevel;
  /** A copy of the release that its task was pinned to in its latest attempt. */
  readonly release?: string;
  /** It began as a copy of the workflow `of`, up to position `to`. `request`: a digest of the request for it. */
  readonly fork?: { readonly of: string; readonly to: number; readonly name?: string; readonly request: string };
}
export const DETAILS = [
  'owner',
  'firstOwner',
  'codeVersion',
  'laterVersions',
  'isReplayed',
  'ended',
  'waits',
  'isUnread',
  'hasMessages',
  'unreadKeptTo',
  'isSaved',
  'isApproved',
  'isHeld',
  'initialState',
  'untrusted',
  'tenant',
  'defaults',
  'release',
  'fork',
] as const;

/** Times are Unix times in ms, by the clock of the store. */
export interface StoredWorkflow extends Details {
  readonly id: string;
  readonly type: string;
  /** The history of a plain handler, or of a workflow that has not started. It does not appear in lists. */
  readonly isHidden?: true;
  /** Whether a task runs the workflow. Its status is then derived from that task. */
  readonly hasTask: boolean;
  /** The status of a workflow without a task. */
  readonly status: Status;
  /** The token of the attempt that writes the history. */
  readonly token: number;
  /**
   * The start times of at most 100 steps in progress, in ms by the clock of the agent. If none is in progress, the most
   * recent steps.
   */
  readonly doing: Readonly<Record<string, number>>;
  readonly state: StateData;
  /** Increases with each change of `state`. */
  readonly version: number;
  readonly agents: readonly string[];
  /** The size of the history, in entries and in bytes. */
  readonly entries: number;
  readonly bytes: number;
  /** The number of times that it was paused. */
  readonly pauses: number;
  readonly isPaused: boolean;
  /** The task that undoes its steps if it fails. */
  readonly undo?: string;
  readonly startedAt: number;
  readonly updatedAt: number;
}

/** The changes that one call writes atomically. */
export interface Change {
  /**
   * Creates the workflow if it does not exist. `ifExists`: what to do if it does. Without `creates`, the workflow must
   * exist.
   */
  readonly creates?: {
    readonly type: string;
    readonly hasTask: boolean;
    readonly ifExists: 'write' | 'refuse';
    /** Unless this is set, a hidden workflow becomes visible, with this type and the current time as its start. */
    readonly isHidden?: boolean;
  };
  /** Only if the workflow has this owner ('foreign' otherwise). A workflow that is created gets it. */
  readonly owner?: number;
  /** Only if no earlier change of this workflow had this key ('repeated' otherwise). Checked before `version`. */
  readonly once?: string;
  /** Only if the status is not 'completed' ('completed' otherwise). */
  readonly unlessCompleted?: boolean;
  /** Keys of `once` that may be used again. */
  readonly forgets?: readonly string[];
  /** A manager checks the workflow after this time at the latest. */
  readonly checkInMs?: number;
  /**
   * The token of the writing attempt. The write is rejected ('stale') once an attempt with a higher token has written.
   */
  readonly token?: number;
  /**
   * With `token`: an increasing number from 1. The last batch can be resent after a lost response, and is written once.
   * An earlier batch is stale.
   */
  readonly batch?: number;
  /** Makes the current attempt stale. */
  readonly isFence?: boolean;
  /** Only if the state has this version. */
  readonly version?: number;
  /** The entries to append, each as JSON; see history.ts. */
  readonly entries?: readonly string[];
  /** The data needed to recreate the task; see backup.ts. Only for a store that has `submissions`. */
  readonly submission?: { readonly text: string; readonly unique?: string | undefined };
  /** null removes a detail. */
  readonly set?: {
    readonly doing?: Readonly<Record<string, number>>;
    readonly state?: StateData;
    readonly status?: Status;
    readonly agents?: readonly string[];
    readonly isPaused?: boolean;
    /** '': nothing remains to be undone. */
    readonly undo?: string;
  } & { readonly [Name in keyof Details]?: Details[Name] | null };
}

export type Written =
  | { readonly outcome: 'written'; readonly workflow: StoredWorkflow }
  /** Nothing was written. 'changed': the state has a different version. 'full': the history has reached its limit. */
  | { readonly outcome: 'stale' | 'changed' | 'exists' | 'unknown' | 'full' | 'foreign' | 'repeated' | 'completed' };

export interface StoredEntry {
  /** From 1. */
  readonly number: number;
  readonly at: number;
  readonly text: string;
}

export interface ListPlace {
  readonly id: string;
  /** StoredWorkflow.startedAt. */
  readonly openedAt: number;
}

export interface WorkflowQuery {
  readonly type?: string;
  /** Only workflows that come after this one in the list. */
  readonly after?: ListPlace;
  readonly limit: number;
}

/**
 * Limits of the history of a workflow. A wait takes two entries and an event three, in which its data is stored twice.
 */
export const MAX_ENTRIES = 300_000;
export const MAX_BYTES = 128 * 1024 * 1024;
export const MAX_HISTORY = `${MAX_ENTRIES} entries, or ${MAX_BYTES / 1024 / 1024} MiB`;
/** When a manager first checks a new workflow. */
export const FIRST_CHECK_MS = 60_000;

export interface Scheduled {
  readonly workflow: StoredWorkflow;
  /** When a manager next checks it. */
  readonly checkAt: number;
}

/** Reads what is needed after Redis has lost the tasks of workflows. */
export interface SubmissionStore {
  /** The text of `Change.submission`. */
  find(id: string): Promise<string | undefined>;
  /** The latest workflow that was submitted with this digest of a unique key. */
  holder(unique: string): Promise<string | undefined>;
  /** Ids in order, including all hidden and listed workflows that have not ended or may have steps to undo. */
  unfinished(after: string, limit: number, prefix?: string): Promise<readonly string[]>;
  /** The ids of all hidden and listed workflows that have not ended. The cost does not depend on the others. */
  open(): Promise<readonly string[]>;
  /** The ids of the workflows that have ended, in order. */
  concluded(after: string, limit: number): Promise<readonly string[]>;
  /** The ids of the histories of these runs or standalone tasks. */
  inRuns(runs: readonly string[]): Promise<readonly string[]>;
  /** Includes the type of every history that has failed. */
  failedTypes(): Promise<readonly string[]>;
  /** Stores what the attempt with this token has returned, if the workflow has a history here. */
  saveResult(id: string, token: number, text: string): Promise<void>;
  result(id: string, token: number): Promise<string | undefined>;
}

/** Each method is atomic. Rejects with STORE_UNAVAILABLE if the outcome is unknown; repeating the call is safe. */
export interface WorkflowStore {
  /** Present only in a store that survives the loss of Redis. */
  readonly submissions?: SubmissionStore;
  write(id: string, change: Change): Promise<Written>;
  find(id: string): Promise<StoredWorkflow | undefined>;
  /** Those of these workflows that exist, in any order. It is quick for ids that do not, and not atomic. */
  findMany(ids: readonly string[]): Promise<readonly StoredWorkflow[]>;
  /**
   * Reads up to `limit` history entries after number `after`, in order. A page ends early at about 1 MiB, and is empty
   * at the end of the history.
   */
  log(id: string, after: number, limit: number): Promise<readonly StoredEntry[]>;
  /** Newest first. A page may have fewer than `limit` items, since the search for a type is bounded. */
  list(
    query: WorkflowQuery,
  ): Promise<{ readonly found: readonly StoredWorkflow[]; readonly next?: WorkflowQuery['after'] }>;
  /** How many workflows are running or paused, by type. */
  underway(): Promise<ReadonlyMap<string, number>>;
  /** The places in the list of those workflows, in no order. The cost does not depend on the finished ones. */
  unfinished(): Promise<readonly ListPlace[]>;
  /** Claims the workflows that are due for a manager's check. A claimed workflow is not returned again for a minute. */
  due(limit: number): Promise<readonly StoredWorkflow[]>;
  /** All workflows, including hidden ones, in pages and in no order. */
  scan(): AsyncIterable<readonly Scheduled[]>;
  /** Schedules the next check of a workflow. */
  scheduleCheck(id: string, at: number): Promise<void>;
  /** With `startedAt`: only if the workflow has that value, and is not a newer one with the same id. */
  delete(id: string, startedAt?: number): Promise<void>;
}
