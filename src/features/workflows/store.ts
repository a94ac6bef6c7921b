// The interface of the store of workflows. The tasks that run them are stored with all others, in Redis.
import type { TaskReason } from '../tasks/contract.js';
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
  /** The same for each workflow to which the task was handed over. */
  readonly laterVersions?: readonly (readonly [capability: string, version: string])[];
  /** How and when its task ended. Unset again if the task is replayed. */
  readonly ended?: {
    readonly as: 'completed' | 'failed' | 'cancelled';
    readonly at: number;
    readonly reason?: TaskReason;
    /** Which death of its task this is, from 1. */
    readonly death?: number;
    readonly error?: { readonly code: string; readonly message: string };
  };
  /** What the steps in `doing` wait for. */
  readonly waits?: Readonly<Record<string, ShownWait>>;
  /** A caller has added an entry that no attempt may have read yet. */
  readonly isUnread?: true;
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
  'isSaved',
  'isApproved',
  'isHeld',
  'initialState',
] as const;

/** Times are ms since 1970, by the clock of the store. */
export interface StoredWorkflow extends Details {
  readonly id: string;
  readonly type: string;
  /** The history of a plain handler, or of a workflow that has not started. It is in no list. */
  readonly isHidden?: true;
  /** A task runs it, and its status follows from that task. */
  readonly hasTask: boolean;
  /** Without a task: its status. */
  readonly status: Status;
  /** The attempt that writes its log. */
  readonly token: number;
  /** Steps under way -> since when, ms by the clock of the agent. If there are none: the last ones. At most 100. */
  readonly doing: Readonly<Record<string, number>>;
  readonly state: StateData;
  /** Grows with each change of `state`. */
  readonly version: number;
  readonly agents: readonly string[];
  /** How many entries its log has, and how many bytes. */
  readonly entries: number;
  readonly bytes: number;
  /** How often it was paused. */
  readonly pauses: number;
  readonly isPaused: boolean;
  /** The task that undoes its steps if it fails. */
  readonly undo?: string;
  readonly startedAt: number;
  readonly updatedAt: number;
}

/** What one call writes: all of it or nothing. */
export interface Change {
  /** Creates the workflow if there is none. `exists`: what then happens if there is one. Without it, there must be one. */
  readonly creates?: {
    readonly type: string;
    readonly hasTask: boolean;
    readonly ifExists: 'write' | 'refuse';
    /** Without it, a hidden workflow is listed from now on, with this type, and starts now. */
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
  readonly lookInMs?: number;
  /** The attempt that writes. It is refused ('stale') once another one has written with a higher token. */
  readonly token?: number;
  /** With `token`, from 1: the same batch is written once, so that it can be sent again after a lost answer. */
  readonly batch?: number;
  /** Makes the present attempt stale. */
  readonly isFence?: boolean;
  /** Only if the state has this version. */
  readonly version?: number;
  /** JSON of each, see history.ts. */
  readonly entries?: readonly string[];
  /** What is needed to store its task again, see backup.ts. Only for a store that has `submissions`. */
  readonly submission?: { readonly text: string; readonly unique?: string | undefined };
  /** null removes a detail. */
  readonly set?: {
    readonly doing?: Readonly<Record<string, number>>;
    readonly state?: StateData;
    readonly status?: Status;
    readonly agents?: readonly string[];
    readonly isPaused?: boolean;
    /** '': nothing is to be undone any more. */
    readonly undo?: string;
  } & { readonly [Name in keyof Details]?: Details[Name] | null };
}

export type Written =
  | { readonly outcome: 'written'; readonly workflow: StoredWorkflow }
  /** Nothing was written. changed: the state has another version. full: the log may not grow further. */
  | { readonly outcome: 'stale' | 'changed' | 'exists' | 'unknown' | 'full' | 'foreign' | 'repeated' | 'completed' };

export interface StoredEntry {
  /** From 1. */
  readonly number: number;
  readonly at: number;
  readonly text: string;
}

export interface WorkflowQuery {
  readonly type?: string;
  /** Only those that come after this one in the list. */
  readonly after?: { readonly id: string; readonly openedAt: number };
  readonly limit: number;
}

/** Limits of the history of a workflow. A wait takes two entries and an event three, in which its data is stored twice. */
export const MAX_ENTRIES = 300_000;
export const MAX_BYTES = 128 * 1024 * 1024;
export const MAX_HISTORY = `${MAX_ENTRIES} entries, or ${MAX_BYTES / 1024 / 1024} MiB`;
/** When a manager first checks a new workflow. */
export const FIRST_LOOK_MS = 60_000;

/** Reads what is needed after Redis has lost the tasks of workflows. */
export interface SubmissionStore {
  /** The text of `Change.submission`. */
  find(id: string): Promise<string | undefined>;
  /** The latest workflow that was submitted with this digest of a unique key. */
  holder(unique: string): Promise<string | undefined>;
  /** Ids in order, including all hidden and listed workflows that have not ended or may have steps to undo. */
  unfinished(after: string, limit: number, prefix?: string): Promise<readonly string[]>;
}

/** Each method is atomic. Rejects with STORE_UNAVAILABLE if the outcome is unknown; repeating the call is safe. */
export interface WorkflowStore {
  /** Only a store that survives the loss of Redis has it. */
  readonly submissions?: SubmissionStore;
  write(id: string, change: Change): Promise<Written>;
  find(id: string): Promise<StoredWorkflow | undefined>;
  /** A part of the log, in order: up to `limit` entries after that number. It ends early at about 1 MiB; empty: there are no more. */
  log(id: string, after: number, limit: number): Promise<readonly StoredEntry[]>;
  /** The newest first. A page may have fewer than `limit`, since the type is compared after reading. */
  list(
    query: WorkflowQuery,
  ): Promise<{ readonly found: readonly StoredWorkflow[]; readonly next?: WorkflowQuery['after'] }>;
  /** How many workflows are running or paused, by type. */
  underway(): Promise<ReadonlyMap<string, number>>;
  /** Workflows at which a manager has to look, whether they can be deleted. Each is returned to one caller for a minute. */
  due(limit: number): Promise<readonly StoredWorkflow[]>;
  /** A manager looks at it again then. */
  lookAgain(id: string, at: number): Promise<void>;
  /** With `startedAt`: only if the workflow has that value, and is not a newer one with the same id. */
  delete(id: string, startedAt?: number): Promise<void>;
}
