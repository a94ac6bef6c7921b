// The interface of the store of schedules.

import type { NameRange } from '../../base/name-range.js';
import type { BudgetTerms } from '../policies/budgets/contract.js';
import type { NewTask, Refused, SubmitContext } from '../queue/submit/store.js';
import type { ReadyTask } from '../queue/task/store-types.js';
import type { ScheduleSpec } from './contract.js';

export interface StoredSchedule {
  readonly spec: ScheduleSpec;
  /** Incremented on every change by a user. A step based on an older revision is refused as stale. */
  readonly revision: number;
  /** Intervals are counted from this time, ms. */
  readonly anchorAt: number;
  readonly createdAt: number;
  readonly updatedAt: number;
  readonly paused: boolean;
  /** The next occurrence in ms. undefined if the schedule is paused or has no further occurrence. */
  readonly nextAt?: number;
  /** The occurrences that wait for an earlier task to end, or for room under a cap or an order key. Oldest first. */
  readonly held: readonly number[];
  readonly lastAt?: number;
  readonly lastTask?: string;
  /** Other tasks whose trees may be unfinished. Cleared when an occurrence passes the overlap policy. */
  readonly earlierTasks?: readonly string[];
  readonly fired: number;
  readonly skipped: number;
}

/** One step of a schedule, decided from its stored state. */
export interface ScheduleStep {
  readonly name: string;
  readonly revision: number;
  /** due: the next occurrence has arrived. queued: retry the oldest held occurrence. by_hand: a manual run. */
  readonly kind: 'due' | 'queued' | 'by_hand';
  /** The next or held occurrence on which this step is based. If another manager has changed it, the step is stale. */
  readonly decidedOn?: number;
  /** The overlap rule of the schedule at this revision. */
  readonly overlap: NonNullable<ScheduleSpec['overlap']>;
  /** An earlier task whose tree the caller found unfinished. The store itself checks only the roots. */
  readonly busy?: string | undefined;
  /** The occurrence to submit a task for. */
  readonly moment: number;
  /** When it is due next. Only for 'due'. */
  readonly nextAt?: number;
  /** The number of occurrences that this step skips. */
  readonly skipped: number;
}

export type FireAnswer =
  | { readonly outcome: 'fired'; readonly ready?: ReadyTask }
  /** The occurrence already has a task, or another task has its id. Nothing was submitted. */
  | { readonly outcome: 'fired_before' }
  /** The order key of the task has too many unfinished tasks. The occurrence is held. */
  | { readonly outcome: 'order_full' }
  | Refused
  /**
   * The tree of the earlier task `by` is unfinished. Depending on the overlap policy, the occurrence is skipped, is queued,
   * keeps waiting, or requires that tree to be cancelled first.
   */
  | { readonly outcome: 'skipped' | 'queued' | 'waits' | 'overlaps'; readonly by: string }
  /** The schedule was changed, fired by another manager, paused or removed, or is not due yet by the store's clock. */
  | { readonly outcome: 'stale' };

/**
 * Each method is atomic. Times are on the store's clock. Methods reject with STORE_UNAVAILABLE if the outcome is
 * unknown. fire() also does so while Redis is above its watermark, and the occurrence then stays due.
 */
export interface ScheduleStore {
  /**
   * Stores a schedule. `nextAt` is computed from `anchorAt`. A replaced schedule keeps its counters, last task, held
   * occurrences and paused state.
   */
  put(
    spec: ScheduleSpec,
    times: { readonly anchorAt: number; readonly nextAt: number },
    replace: boolean,
  ): Promise<'stored' | 'exists'>;
  find(name: string): Promise<StoredSchedule | undefined>;
  /** Sorted by name. */
  list(range?: NameRange & { readonly tenant?: string | undefined }): Promise<readonly StoredSchedule[]>;
  /** Resolves to false if the schedule does not exist. Its tasks are kept. */
  remove(name: string): Promise<boolean>;
  pause(name: string): Promise<boolean>;
  /** Occurrences missed during the pause are skipped. */
  resume(name: string, nextAt: number | undefined): Promise<boolean>;
  /** The due schedules, most overdue first, and the store's current time. */
  due(limit: number): Promise<{ readonly now: number; readonly schedules: readonly StoredSchedule[] }>;
  /** Hides a schedule from due() for `ms`, after which it follows the schedules that are already due. */
  postpone(name: string, ms: number): Promise<void>;
  /** Adds the root of a replayed task to `earlierTasks`. No effect if the schedule does not exist. */
  track(name: string, id: string): Promise<void>;
  /** Advances the schedule without submitting a task. `held`: the occurrences that it passes and does not skip. */
  skip(step: Omit<ScheduleStep, 'moment'>, held?: readonly number[]): Promise<'skipped' | 'stale'>;
  /**
   * Atomically submits the task of an occurrence and advances the schedule, so that concurrent managers create only one
   * task. `digest` is as in TaskStore.submit. `budget` is opened in the same step, and only if the task is stored.
   */
  fire(
    step: ScheduleStep,
    task: NewTask,
    context: SubmitContext,
    digest: string,
    budget?: BudgetTerms,
  ): Promise<FireAnswer>;
  /** The clock of the store, ms. */
  now(): Promise<number>;
}
