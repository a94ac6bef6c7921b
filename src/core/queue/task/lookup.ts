// How the kernel reads tasks. A task's public record also shows the fields of the policies, so core/tasks/queries/
// implements this.

import type { PastAttempt, Run, Task, TaskOutcome, TaskState } from '../../tasks/contract.js';
import type { TaskLog } from './acts.js';

/** A task's place among the unfinished tasks of its order key. */
export interface OrderPlace {
  /** The task whose turn it is. */
  readonly head: string;
  readonly ahead: number;
}

/** What the span of a finished task or run refers to. */
export interface TracedEnd {
  /** The end whose span was exported before, in Unix ms. */
  readonly previous: number | undefined;
  /** The first task of the run, unless that began as a standalone task. */
  readonly first: { readonly id: string; readonly traceparent: string } | undefined;
  /** The first 128. */
  readonly dependencies: readonly { readonly id: string; readonly traceparent: string }[];
}

/** The request and answer are JSON text. */
export interface StoredHandoff {
  readonly request: string;
  readonly answer?: string;
  /** The handoff was not answered, and the task is no longer waiting for it. */
  readonly isExpired?: true;
}

/** A member of a tree. Times are Unix ms. */
export interface TreeTask {
  readonly id: string;
  readonly capability: string;
  /** A dispatched task counts as 'ready'. */
  readonly status: TaskState;
  /** The ids from the top of the tree down to its parent, including deleted tasks. Empty if it has no parent. */
  readonly path: readonly string[];
  readonly parent?: string;
  readonly step?: string;
  readonly tenant?: string;
  readonly detached?: boolean;
  /** The nearest detached task in `path`. */
  readonly detachedAncestor?: string;
  readonly attempt: number;
  readonly suspensions?: number;
  readonly reason?: string;
  readonly submittedAt: number;
  /** The start of its latest attempt. */
  readonly startedAt?: number;
  readonly finishedAt?: number;
  /** Set if the query has `withDetails`. */
  readonly details?: TreeTaskDetails;
}

/** What places a task on a timeline. */
export interface TreeTaskDetails {
  /** When it last became ready. */
  readonly readyAt: number | undefined;
  readonly suspendedAt: number | undefined;
  /** What may delay its first attempt, besides its dependencies. */
  readonly gate: 'approval' | 'schedule' | 'lock' | 'limit' | undefined;
  readonly awaitsBudget: boolean;
  /** The keys of its first 1,000 dependencies. */
  readonly after: readonly string[];
  /** The number of its attempts; see attemptsBegun(). */
  readonly attempts: number;
  /** How often it has died, except with a dependency. */
  readonly deaths: number;
  /** The last 20 that failed or were lost. */
  readonly past: readonly PastAttemptTimes[];
  /** Set if it is dead, cancelled or retrying. */
  readonly error: Task['error'];
}

export interface PastAttemptTimes {
  readonly attempt: number;
  /** See PastAttempt. */
  readonly number?: number | undefined;
  readonly began?: number | undefined;
  readonly at: number;
}

export interface TreeQuery {
  readonly limit: number;
  readonly withDetails?: boolean | undefined;
  /** The previous page's `next`. */
  readonly from?: TreeCursor | undefined;
}

export type TreeCursor = TaskCursor & { readonly partition?: number };

export interface TreePage {
  readonly tasks: readonly TreeTask[];
  /** Unset on the last page. */
  readonly next?: TreeCursor;
}

/** The position of a run in the list of all runs. */
export interface RunCursor {
  /** The submission time, in Unix ms. */
  readonly at: string;
  readonly run: string;
}

/** The start of the next page of tasks. Stays valid while tasks are added, changed and deleted. */
export interface TaskCursor {
  /** The run's submission time in Unix ms, or '' when paging through a single run. */
  readonly at: string;
  readonly run: string;
  /** The position of the next task within the run. */
  readonly offset: number;
}

/** Reads tasks and runs by their ids. */
export interface TaskLookup {
  /** The handoffs of a task, oldest first. */
  handoffs(id: string): Promise<readonly StoredHandoff[]>;
  runTasks(run: string): Promise<readonly string[]>;
  /**
   * A page of all stored tasks with this root, including those of the root run. Paging returns each task that is stored
   * throughout exactly once, in no particular order. The cost depends only on the size of the tree.
   */
  treeTasks(root: string, page: TreeQuery): Promise<TreePage>;
  /** Those of these runs, except the root run, that contain a stored descendant of the root. One read per call. */
  runsInTree(root: string, runs: readonly string[]): Promise<readonly string[]>;
  find(id: string): Promise<Task | undefined>;
  /** Like find(), for a caller that has the message body. A store may use that one instead of reading its own. */
  findWithBody(id: string, body: string): Promise<Task | undefined>;
  findRun(id: string): Promise<Run | undefined>;
  /** Those of these tasks that are stored, in any order and of any tree. */
  findTreeTasks(ids: readonly string[], withDetails?: boolean): Promise<readonly TreeTask[]>;
  /** The stored task into which the submission with this id was merged. See SubmitContext.mergeDigest. */
  survivorOf(id: string): Promise<string | undefined>;
  /** Whether this task or run was erased by its id or its labels. */
  wasErased(id: string): Promise<boolean>;
  /** Which of these tasks are not stored. */
  missing(ids: readonly string[]): Promise<readonly string[]>;
  /** The message body as stored. */
  body(id: string): Promise<string | undefined>;
  /** The last 20 failed or lost attempts, oldest first. */
  history(id: string): Promise<readonly PastAttempt[]>;
  /** Those attempts, and the acts on the task. */
  log(id: string): Promise<TaskLog>;
  /** The outcomes of the task's dependencies, by key. Only completed tasks have an output. */
  dependencies(id: string): Promise<Readonly<Record<string, TaskOutcome>>>;
  /** Records that the span for the end at `at` is exported. Without `at`, it only reads. */
  traceEnd(id: string, kind: 'task' | 'run', at?: number): Promise<TracedEnd>;
  /** Returns undefined if the task is not an unfinished task of this order key. */
  placeInOrder(id: string, orderKey: string): Promise<OrderPlace | undefined>;
}
