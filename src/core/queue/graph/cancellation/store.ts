// The part of the task store that records cancelled trees.
//
// A mark names a task or a run, the top. It covers the top and its descendants, down to but excluding detached tasks and
// compensation tasks. From the moment a mark is stored, the store refuses new children of a covered task, and grants no
// attempt to a covered descendant or task of a run. A sweep (sweep.ts) then ends them.
//
// The script that cancels a task, or ends it at its deadline, also stores its mark. A task that has never run gets
// none, unless a caller has named it as a parent.
//
// A redrive exempts the tasks that it revives, and their descendants, from the marks that cover them. An exemption is
// stored and copied like a mark (rules.ts), under the root of its task. It does not apply to a later mark.

import type { Decision } from '../../../journal/decisions.js';
import type { TaskReason } from '../../../tasks/contract.js';
import type { Act } from '../../task/acts.js';
import type { StoredState } from '../../task/rules/states.js';
import type { SettleAnswer } from '../../task/store-types.js';

export interface CancelMark {
  /** The task id, or `#run:<id>`, that the caller named. */
  readonly top: string;
  /**
   * When it was cancelled, in ms. Increases with each mark of one top. A task that is stored later under the same id is
   * another task.
   */
  readonly at: number;
  /** For a run, the number of tasks that it had. Tasks that are added later are new work. */
  readonly size: number;
  /** The requester, or ''. */
  readonly by: string;
}

export interface MarkRequest {
  readonly id: string;
  /** `id` names a run. The mark covers the tasks that the run has now, including detached ones. */
  readonly isRun: boolean;
  readonly by: string;
}

export interface Marked {
  readonly root: string;
  readonly mark: CancelMark;
}

export type MarkAnswer = ({ readonly outcome: 'marked' } & Marked) | { readonly outcome: 'unknown' };

export interface CoveredTask {
  readonly id: string;
  readonly mark: CancelMark;
  readonly state: StoredState;
  readonly root: string;
  readonly hops: number;
}

/** A sweep that is reserved for the caller until `until`. */
export interface Sweep {
  readonly root: string;
  readonly partition?: number;
  readonly until: number;
}

/** Work that has lost its unique key to a newer submission, and may still be running. */
export interface ReplacedTree {
  readonly top: string;
  readonly root: string;
}

export interface CancellationStore {
  /** By digest of a unique key with replaced work: a task of that work that had not stopped at the last check, or ''. */
  replacements(): Promise<Readonly<Record<string, string>>>;
  replacedTrees(digest: string): Promise<readonly ReplacedTree[]>;
  /**
   * Records that the trees with these tops have stopped, and that `awaited` has not. If no tree is left, releases the
   * tasks that wait for them. With `more`, call it again.
   */
  releaseSuccessors(digest: string, stopped: readonly string[], awaited?: string): Promise<SettleAnswer>;
  cancel(id: string, how: CancelOptions): Promise<CancelAnswer>;
  /** Call before a child is submitted for a task that has never run. */
  expectChildren(id: string): Promise<void>;
  /** Stores a mark in the partition of its top, and schedules a sweep by a manager. Idempotent. */
  markCancelled(request: MarkRequest): Promise<MarkAnswer>;
  /**
   * Stores marks under this root in every partition, unless it has the same or a later one for their tops. Schedules a
   * sweep wherever it stores one.
   */
  copyMarks(root: string, marks: readonly CancelMark[]): Promise<void>;
  /** Includes exemptions. */
  marks(root: string): Promise<readonly CancelMark[]>;
  /** The stored tasks among `ids` that a mark of this root covers, in the same order. */
  covered(root: string, ids: readonly string[]): Promise<readonly CoveredTask[]>;
  /** Reports that the caller is still sweeping, so that managers do not join in. */
  postponeSweep(root: string): Promise<void>;
  /** Reserves up to `limit` sweeps that are due. */
  dueSweeps(limit: number): Promise<readonly Sweep[]>;
  /**
   * Ends a sweep, unless another one was requested in the meantime. With `keepsMarks`, the tree is checked again after
   * the retention period. Otherwise its marks are deleted.
   */
  finishSweep(sweep: Sweep, keepsMarks: boolean): Promise<void>;
}

/** The fields by which a repair has selected a task, and that can change. */
export interface SeenFields {
  readonly capability: string;
  readonly assignedTo: string | undefined;
  /** The instance that runs the task or ran it last. undefined: any. */
  readonly holder: string | undefined;
}

/** The conditions of a change by filter. The store checks them atomically, so the caller need not read the task again. */
export interface AsSelected {
  /** Only in these stored states. A cancelled task's message then stays void beyond its retention. */
  readonly backlogStates?: readonly string[] | undefined;
  /** Only if the task still has these fields. Requires `backlogStates`. */
  readonly seen?: SeenFields | undefined;
}

/**
 * `code` is the error code and defaults to the reason. With `onlyReady`, a task in any other state is unchanged and the
 * result is 'already_final'.
 */
export type CancelOptions = AsSelected & {
  readonly state: 'cancelled' | 'dead';
  readonly reason: TaskReason;
  readonly code?: string;
  readonly note?: string;
  /** The caller, for the event. */
  readonly by?: string | undefined;
  readonly onlyReady?: boolean;
  /** Like `onlyReady`, for the state 'limited'. */
  readonly onlyLimited?: boolean;
  /** Like `onlyReady`, for a task with `startBy` that has neither started nor been replayed. */
  readonly onlyExpiring?: boolean;
  /** With `onlyExpiring`: the task must also have been stored from this message. */
  readonly fingerprint?: string | undefined;
  /** Unless the task needs an approval in order to start, it is unchanged and the result is 'already_final'. */
  readonly onlyUnapproved?: boolean;
  /** Recorded for the journal if this call ends the task. */
  readonly decision?: Decision | undefined;
  /** Recorded in its history if this call ends the task. Default: the act of `decision`. */
  readonly act?: Act | undefined;
  /** Also stores a mark for its descendants, unless the task has never run. */
  readonly descendants?: { readonly by: string };
};

export type CancelAnswer = {
  /** Set if a mark was stored. The caller should sweep it. */
  readonly marked?: Marked;
  readonly outcome: 'cancelled' | 'already_final' | 'unknown';
  readonly state: string;
  /** The instance that was running the task. It is notified. */
  readonly holder?: string;
  readonly capability?: string;
  readonly released: SettleAnswer;
};
