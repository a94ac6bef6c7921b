// The interface to the PostgreSQL backup of workflow tasks. Methods that take a capability are no-ops for plain tasks.

import type { RootTerms } from '../../tasks/contract.js';
import type { NewTask } from '../submit/store.js';
import type { ApprovalAnswer } from './store-types.js';

/** The submission data that the task store keeps with a task. */
export interface SubmittedWith extends RootTerms {
  readonly traceparent: string;
  readonly root: string;
  readonly hops: number;
  /** The digest of the task or its run, used to detect a repeated submission. */
  readonly digest: string;
  /** Set if, and only if, the task was submitted as part of a run. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
}

export interface TaskBackup {
  /** undefined: no agent is known to offer the capability. */
  readonly types: { isWorkflow(capability: string): Promise<boolean | undefined> };
  /**
   * Call before storing a task. Recovers the workflow that holds its unique key and, with `mayBeKnown`, the workflow
   * with its id.
   */
  prepare(task: NewTask, mayBeKnown: boolean): Promise<void>;
  /** Call after storing a task and before acknowledging it. `isRepeat`: an earlier call stored it. */
  save(task: NewTask, how: SubmittedWith, isRepeat: boolean): Promise<void>;
  /** Call after a debounced submission has replaced the input of a task, and before acknowledging it. */
  inputReplaced(id: string, capability: string): Promise<void>;
  /** Call after a repeated message has requested a reply, and before acknowledging it. */
  replyOwed(id: string, capability: string, request: string): Promise<void>;
  /** Restores a workflow's task if Redis has lost it. Resolves to whether the task is now stored. */
  recover(id: string): Promise<boolean>;
  /** Recovers the workflows of a run that are unfinished or have steps to undo. */
  recoverUnfinished(run: string): Promise<void>;
  /**
   * Call before a workflow is completed in Redis, or without a token after an operator has completed it. `output`: JSON of
   * the result or, with `isBlob`, of its reference.
   */
  saveResult(
    id: string,
    token: number | undefined,
    result: { readonly output: string; readonly isBlob?: boolean },
  ): Promise<void>;
  /** While PostgreSQL is known to be unavailable: the error that defers a task. */
  deferral(): Error | undefined;
  /** Whether the history with this id shows that its workflow completed. */
  hasCompleted(id: string): Promise<boolean>;
  /** Records that the approval required to start the task was granted. */
  approved(id: string, capability: string): Promise<void>;
  /**
   * Answers an approval that a recovered workflow is waiting for but has not yet requested again. Returns false if
   * there is none.
   */
  answer(id: string, capability: string, how: ApprovalAnswer): Promise<boolean>;
  /** Records that the task ended because of a dependency. */
  ended(id: string, capability: string): void;
  /** Records that a dead task was replayed. Never rejects. */
  replayed(id: string, capability: string): Promise<void>;
}
