// The part of the task store that lists and counts tasks and runs.

import type { PriorityClass } from '../../../base/priority.js';
import type { RunCursor, TaskCursor } from '../../queue/task/lookup.js';
import type { Run, Task, TaskState } from '../contract.js';

/** A task that is waiting only for an approval. */
export interface WaitingForApproval {
  readonly id: string;
  readonly tenant?: string;
  readonly capability: string;
  /** Unix ms. */
  readonly since: number;
  /** Labels of its run. */
  readonly labels: Readonly<Record<string, string>>;
  /** The keys of the approvals that the handler is waiting for. Empty if the task needs approval to start. */
  readonly approvals: readonly string[];
  /** The risk of each approval from 0 to 1, if known. The key '' denotes the approval required to start. */
  readonly risks?: Readonly<Record<string, number>>;
  /** The handler's questions for the approver, by key. */
  readonly questions?: Readonly<Record<string, string>>;
}

export interface QueuedTask {
  readonly id: string;
  readonly capability: string;
  readonly priority: PriorityClass;
  /** The broker has confirmed its message. */
  readonly dispatched: boolean;
  readonly readyAt: number;
}

export interface TaskFilter {
  /** The tasks in one of these states. */
  readonly states?: readonly string[];
  /** The tasks of this capability. */
  readonly capability?: string;
  /** The tasks of this run. */
  readonly run?: string;
  /** The maximum number of tasks. */
  readonly limit: number;
}

export interface PageFilter extends TaskFilter {
  /** If true, returns the tasks in the form of outlines(). */
  readonly outline?: boolean;
  /** With `outline`: adds the fields of PagedTask. */
  readonly forRepair?: boolean;
  /** Inclusive bounds on the submission time, in Unix ms. Tasks added to an older run are not found. */
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  /** The agent or instance that runs the task, or ran it last. */
  readonly agent?: string | undefined;
  /** The agent that the task is addressed to. */
  readonly assignedTo?: string | undefined;
  /** The task is one of these. Has no index. */
  readonly ids?: readonly string[] | undefined;
  /** With `capability`: the page may omit tasks that have neither died nor had an approval decided. */
  readonly withOutcomes?: boolean;
  /** See source-id.ts. */
  readonly sourceId?: string | undefined;
  /** The release that the task is pinned to. */
  readonly pinnedTo?: string | undefined;
  /** Tags that the task requires, possibly among others. */
  readonly requires?: readonly string[] | undefined;
  /** A case-insensitive substring of the id, capability, step name, label values or error message. */
  readonly text?: string | undefined;
  /** If true, excludes the tasks that handlers submitted. */
  readonly roots?: boolean;
  /** The root of the task. The tasks of the root run itself also match. */
  readonly root?: string | undefined;
  /** Has no index: also set `root`, if it is known. */
  readonly parent?: string | undefined;
  /** `text` does not search errors, tool errors and warnings. */
  readonly omitsErrors?: boolean | undefined;
  /** The task must have all of these labels. null matches any value, and has no index. */
  readonly labels?: Readonly<Record<string, string | null>> | undefined;
  /** Only the tasks of this tenant. The cursor then names only runs that have such a task. */
  readonly tenant?: string | undefined;
  /** The tenant does not see the cursor, so the search may stop at the run of another tenant. */
  readonly hidesCursor?: boolean;
  /** Only tasks of another tenant or of none. Has no index: also set `root` or `run`. */
  readonly exceptTenant?: string | undefined;
}

export interface RunFilter {
  /** All tasks of the run must have this tenant. The cursor then names only runs that have a task of the tenant. */
  readonly tenant?: string | undefined;
  readonly states?: readonly string[];
  /** The run must have all of these labels. null matches any value. */
  readonly labels?: Readonly<Record<string, string | null>>;
  /** If false, excludes standalone tasks. By default each is listed as a run of one task. */
  readonly alone?: boolean;
  /** If true, excludes the runs and tasks that handlers submitted. */
  readonly roots?: boolean;
  /** Inclusive bounds on the submission time, in Unix ms. */
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  readonly limit: number;
}

export interface ListedRun {
  readonly run: Run;
  /** Set only for a standalone task. */
  readonly capability?: string;
  /** Set if all its tasks have this tenant. */
  readonly tenant?: string;
}

export interface RunPage {
  readonly runs: readonly ListedRun[];
  /** Unset on the last page. If few runs matched, a page with `next` may be short or empty. */
  readonly next?: RunCursor;
}

/** How many tasks of a run have this capability and state. */
export interface TaskCount {
  readonly capability: string;
  readonly status: TaskState;
  readonly tasks: number;
}

/**
 * The maximum total size of the parameters, results and errors in a page. 1,000 large tasks would not fit in memory.
 */
export const PAGE_BYTES = 4_194_304;

export interface PagedTask extends Task {
  /** Orders the standalone tasks of one ms. Unset if their ids do that, or if they were stored before 0.6. */
  readonly arrival?: number | undefined;
  /** See NewTask. */
  readonly isHeld?: boolean | undefined;
  /** The size of its body and outcome. */
  readonly bytes?: number;
}

export interface TaskPage {
  readonly tasks: readonly PagedTask[];
  /** Unset on the last page. A page with `next` may be short or empty, if its tasks were large or few matched. */
  readonly next?: TaskCursor;
}

/** Lists and counts tasks and runs. */
export interface TaskListing {
  list(filter: TaskFilter): Promise<readonly Task[]>;
  /** Like list(), but without parameters, results, errors and schedules, which may be large. */
  outlines(filter: TaskFilter): Promise<readonly Task[]>;
  /**
   * A page of tasks, newest run first. The order is independent of the filter and of task states, so paging neither
   * skips nor repeats tasks while they change. A page ends early at PAGE_BYTES.
   */
  page(filter: PageFilter, from?: TaskCursor): Promise<TaskPage>;
  /**
   * The tasks awaiting a person's approval, longest waiting first. `from` is the previous page's `next`. A page with
   * `next` may have fewer than `limit` tasks. With `tenant`, the tasks and `next` are those of that tenant.
   */
  approvals(
    limit: number,
    from?: string,
    tenant?: string,
  ): Promise<{ readonly tasks: readonly WaitingForApproval[]; readonly next?: string }>;
  /**
   * Runs, newest first. The order is independent of the filter and of run states. `from` is the previous page's `next`.
   */
  runs(filter: RunFilter, from?: RunCursor): Promise<RunPage>;
  /** Counts the tasks of a run, in small batches. */
  countTasks(run: string): Promise<readonly TaskCount[]>;
  /** Ready tasks, P0 first. Within a priority, the longest waiting task comes first. */
  readyTasks(limit: number): Promise<readonly QueuedTask[]>;
  counts(): Promise<{
    readonly ready: readonly [number, number, number, number];
    readonly timers: number;
    readonly running: number;
  }>;
  /** The number of unfinished runs per `workflow_type` label; '' for runs without one. */
  underway(): Promise<ReadonlyMap<string, number>>;
}
