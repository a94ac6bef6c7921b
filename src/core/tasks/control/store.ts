// The part of the task store that operators' repairs and decisions use.

import type { PriorityClass } from '../../../base/priority.js';
import type { Decision } from '../../journal/decisions.js';
import type { AsSelected, Marked } from '../../queue/graph/cancellation/store.js';
import type { ApprovalAnswer, ReadyTask, SettleAnswer } from '../../queue/task/store-types.js';

export interface TaskMove extends AsSelected {
  readonly id: string;
  /** The task moves only if it still has this body. */
  readonly judgedBody: string;
  readonly capability: string;
  readonly body: string;
  readonly by?: string;
}

export interface BacklogAnswer {
  /** changed: the task is no longer as the caller saw it. */
  readonly outcome: 'done' | 'changed';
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
  /** The task is running or has ended, or the run has completed or was replaced. */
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

/** Skips or completes a task for an operator. */
export interface Resolution {
  readonly id: string;
  /** See graph/fixed-outcome.lua. `error` and `output` are JSON. */
  readonly outcome: {
    readonly state: 'completed' | 'cancelled';
    readonly reason: string;
    readonly error?: string;
    readonly output?: string;
    readonly is_blob?: true;
  };
  readonly by: string;
  /** Recorded for the journal if the call takes effect. */
  readonly decision?: Decision;
}

export type ResolveAnswer =
  /** `state` is the previous one. The caller should sweep `marked`. `released.ended` has the task, if it has ended. */
  | { readonly outcome: 'resolved'; readonly state: string; readonly marked?: Marked; readonly released: SettleAnswer }
  /** It has another outcome, or will have. */
  | { readonly outcome: 'ended'; readonly state: string; readonly reason: string }
  /** As for a redrive. */
  | { readonly outcome: 'deduplicated'; readonly run: string }
  | { readonly outcome: 'more' }
  | { readonly outcome: 'fell' | 'stopping' | 'unknown' };

/** Changes an unfinished task from outside its handler. */
export interface TaskControlStore {
  /** Moves a waiting task to another class. It keeps its age, and its earlier messages become obsolete. */
  setPriority(id: string, priority: PriorityClass, by?: string): Promise<PriorityAnswer>;
  /** Moves a task that has never started to a capability, for any agent. Its earlier messages become obsolete. */
  move(request: TaskMove): Promise<BacklogAnswer>;
  /** Ends the delay of a scheduled or retrying task. */
  runNow(id: string, conditions?: AsSelected, by?: string): Promise<BacklogAnswer>;
  /**
   * Ends an unfinished or dead task so that its dependents start, and revives those that failed with it. A task that
   * waits for dependencies ends once they let it pass.
   */
  resolve(resolution: Resolution): Promise<ResolveAnswer>;
  approve(id: string, answer?: ApprovalAnswer): Promise<ApprovalAnswered>;
}
