// The part of the task store that operators' repairs and decisions use.

import type { PriorityClass } from '../../../base/priority.js';
import type { AsSelected } from '../../queue/graph/cancellation/store.js';
import type { ApprovalAnswer, ReadyTask } from '../../queue/task/store-types.js';

export interface TaskMove extends AsSelected {
  readonly id: string;
  /** The task moves only if it still has this body. */
  readonly judgedBody: string;
  readonly capability: string;
  readonly body: string;
}

export interface BacklogAnswer {
  /**
   * changed: the task is no longer as the caller saw it. expiring: its published message has an expiry.
   */
  readonly outcome: 'done' | 'changed' | 'expiring';
  /** The caller must dispatch these. */
  readonly ready: readonly ReadyTask[];
}

export type PriorityAnswer =
  /** The caller must dispatch `ready`. */
  | {
      readonly outcome: 'set';
      readonly previous: PriorityClass;
      readonly capability: string;
      readonly ready: readonly ReadyTask[];
    }
  /** The id is that of a run. Its stored tasks are unchanged, and those that are added get the priority. */
  | { readonly outcome: 'run'; readonly previous: PriorityClass | undefined }
  /** The task is running or has ended. */
  | { readonly outcome: 'refused'; readonly state: string }
  | { readonly outcome: 'unknown' };

export interface ApprovalAnswered {
  /** The handler's approvals that were answered, each with its stored JSON. */
  readonly answers?: readonly { readonly key: string; readonly text: string }[];
  /** For 'ambiguous': the approvals that the decision could mean. */
  readonly open?: readonly { readonly key: string; readonly question?: string | undefined }[];
  readonly outcome: 'approved' | 'refused' | 'ambiguous' | 'not_waiting' | 'unknown';
  readonly ready: readonly ReadyTask[];
  /** The task's capability, or '' if the task is unknown. */
  readonly capability: string;
}

/** Changes an unfinished task from outside its handler. */
export interface TaskControlStore {
  /** Moves a waiting task to another class. It keeps its age, and its earlier messages become obsolete. */
  setPriority(id: string, priority: PriorityClass): Promise<PriorityAnswer>;
  /** Moves a task that has never started to a capability, for any agent. Its earlier messages become obsolete. */
  move(request: TaskMove): Promise<BacklogAnswer>;
  /** Ends the delay of a scheduled or retrying task. */
  runNow(id: string, conditions?: AsSelected): Promise<BacklogAnswer>;
  approve(id: string, answer?: ApprovalAnswer): Promise<ApprovalAnswered>;
}
