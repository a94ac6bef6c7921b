// The part of the task store for dead tasks.

import type { UniqueClaim } from '../submit/store.js';
import type { Act } from '../task/acts.js';
import type { ReadyTask } from '../task/store-types.js';

/** A dead task to make ready again, with optional edits. */
export interface Redrive {
  readonly id: string;
  /** The death to redrive, starting at 1. Default: the last. If it was already redriven, the result is 'superseded'. */
  readonly death?: number;
  /** Replaces the message body. JSON with the same id. */
  readonly body?: string;
  readonly capability?: string;
  /** The task waits for an approval before it starts, and loses its risk. */
  readonly needsApproval?: boolean | undefined;
  /** The only agent that may run the task from now on, or null for any agent. */
  readonly assignedTo?: string | null;
  /** The unique key that the task must acquire. Default: the one that it held until it started or finished. */
  readonly unique?: Omit<UniqueClaim, 'debounce'>;
  /** The redrive takes place only if those of these tasks that are stored are still as described. */
  readonly premises?: readonly Premise[] | undefined;
  /** Who replays the task, and why. */
  readonly act?: Omit<Act, 'act'> | undefined;
}

/** What the decision to replay has assumed about a task above the dead one. */
export interface Premise {
  readonly id: string;
  readonly attempt: number;
  readonly isRetired: boolean;
  /** Values that are stored with the task, by key. '': none. */
  readonly values: Readonly<Record<string, string>>;
}

export type RedriveAnswer =
  /** A premise no longer holds. */
  | { readonly outcome: 'changed' }
  | { readonly outcome: 'redriven'; readonly ready: readonly ReadyTask[] }
  /** Some dependents that ended with the task are not yet revived: call redrive() again. */
  | { readonly outcome: 'more' }
  /** This death was already redriven. `state` is the task's current state. */
  | { readonly outcome: 'superseded'; readonly state: string; readonly deaths: number }
  /** This workflow has retried the step with a new task; see QueueStore.retire(). */
  | { readonly outcome: 'retired'; readonly workflow: string }
  /** The task ended because of a dependency. Redrive the dependency instead, which revives this task. */
  | { readonly outcome: 'fell' }
  /** The task `id` holds the unique key. */
  | { readonly outcome: 'deduplicated'; readonly id: string; readonly isRun?: true }
  /** The order key has too many unfinished tasks. */
  | { readonly outcome: 'order_full' }
  /** The task is in its grace period: it keeps slots, locks or its order key for a handler that may still be running. */
  | { readonly outcome: 'stopping' }
  | { readonly outcome: 'not_dead'; readonly state: string }
  | { readonly outcome: 'unknown' };

export type RetireAnswer =
  { readonly outcome: 'retired' | 'unknown' } | { readonly outcome: 'not_dead'; readonly state: string };

/** One death of a task, numbered from 1. Each death has a dead letter. */
export interface TaskDeath {
  readonly id: string;
  readonly death: number;
  /** The task is retired, so its dead letter must be settled instead of published. */
  readonly isRetired?: true;
}

/** Replays or retires dead tasks, and tracks the publication of their dead letters. */
export interface DeadTaskStore {
  /**
   * Makes a dead task ready again under the same id. Resets its failed attempts and removes an expired deadline.
   * Dependents that ended because of it are blocked on it again. Each death can be redriven only once across all
   * processes.
   */
  redrive(redrive: Redrive): Promise<RedriveAnswer>;
  /**
   * Prevents a dead task from being redriven and invalidates its dead letter, because `workflow` is retrying its step.
   * In a race with a redrive, exactly one succeeds. Idempotent. reserveDeadLetters() then returns the task once more.
   */
  retire(id: string, workflow: string): Promise<RetireAnswer>;
  /** Records an act on the dead letter of a task in its history. */
  addAct(id: string, act: Act): Promise<{ readonly outcome: 'added' | 'unknown' }>;
  /** Deletes a standalone task that is retired under its own id: a rejected row of the outbox. Resolves to whether it did. */
  deleteRejected(id: string): Promise<boolean>;
  /**
   * Dead tasks whose dead letter is not yet published, oldest first, each reserved for the caller for 2 s. `inHand`
   * lists tasks that the caller is still publishing; their reservations are extended by 2 s.
   */
  reserveDeadLetters(limit: number, inHand?: readonly string[]): Promise<readonly TaskDeath[]>;
  /** The ids of the dead tasks whose dead letter is not yet published, optionally restricted to `among`. */
  unpublishedDeadLetters(among?: readonly string[]): Promise<readonly string[]>;
  /** Records that RabbitMQ confirmed the dead letters of these deaths. */
  markDeadLettersPublished(deaths: readonly TaskDeath[]): Promise<void>;
}
