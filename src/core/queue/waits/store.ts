// The part of the task store that ends the waits for tasks.

import type { Cancel } from '../../../base/time/clock.js';
import type { TaskOutcome } from '../../tasks/contract.js';
import type { ReadyTask } from '../task/store-types.js';

/**
 * What a blocked or suspended task waits for. The targets are those of the verdict 'suspend', in alphabetical order.
 */
export interface TaskWait {
  readonly targets: readonly string[];
  /** One of the targets is enough. */
  readonly any: boolean;
}

/** A task that waits for others, and the instance that runs it. */
export interface TaskReader {
  readonly id: string;
  readonly instance: string;
}

/** Times are Unix ms on the store's clock. */
export interface TaskTimes {
  readonly submittedAt: number;
  readonly finishedAt?: number;
}

/** A notice to an instance about its tasks. Notices may be lost, so their receivers also poll. */
export type StoreNotice =
  /** `fetch`: the output was omitted because of its size; read it from the store. */
  | ({ readonly kind: 'ended'; readonly fetch?: true } & TaskOutcome)
  | { readonly kind: 'run_ended'; readonly run: string; readonly status: 'completed' | 'failed' }
  /** A pick list that the instance fits has tasks without a message. */
  | { readonly kind: 'picks' }
  | { readonly kind: 'cancel'; readonly id: string; readonly reason: string }
  /** A task running in the instance has a new history entry or an answered approval. */
  | { readonly kind: 'wake'; readonly id: string }
  /** A task that the instance has cached can resume, or is no longer cached. */
  | { readonly kind: 'recall'; readonly id: string };

export interface RunOutcome {
  /** The id of the run. */
  readonly run: string;
  /** How the run ended. */
  readonly status: 'completed' | 'failed';
}

/** Lets handlers and clients wait for tasks, and wakes them. */
export interface TaskWaitStore {
  /** Resumes the tasks suspended on a finished target other than a task, such as `#vote:<id>`. */
  resumeFor(target: string): Promise<readonly ReadyTask[]>;
  /**
   * Notifies a task's handler of a new history entry. A task suspended on `target` (default: any target) resumes. A
   * running attempt receives a notice, and cannot be suspended until it has called observe() again.
   */
  wake(id: string, target?: string): Promise<readonly ReadyTask[]>;
  /**
   * The submission and finish times of tasks; undefined for unknown tasks. With `reader`, these tasks are retained as
   * long as the reader, even if they are submitted later, and the reader's instance is notified when one finishes.
   */
  taskTimes(ids: readonly string[], reader?: TaskReader): Promise<readonly (TaskTimes | undefined)[]>;
  /**
   * Returns undefined if the task is neither blocked nor suspended, its wait has a timeout, or it has more than
   * `maxTargets` targets.
   */
  waitOf(id: string, maxTargets: number): Promise<TaskWait | undefined>;
  /**
   * The outcome of a finished task or run. If it is unfinished, the instance `watcher` is notified when it finishes.
   */
  watch(id: string, watcher: string): Promise<TaskOutcome | RunOutcome | 'pending' | 'unknown'>;
  /** The readers for which taskTimes() retains a run or a standalone task. */
  readers(run: string): Promise<readonly string[]>;
  /** True if it is known that no task of the run starts after one of its dependencies has failed. */
  neverContinues(run: string): Promise<boolean>;
  /** Calls the listener with each notice for the instance. Notices may be lost, so callers must also poll. */
  onNotice(instance: string, listener: (notice: StoreNotice) => void): Promise<Cancel>;
}
