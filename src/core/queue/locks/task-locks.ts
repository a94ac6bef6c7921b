// The interface between tasks and locks. A task acquires all its locks or none.
import type { PriorityClass } from '../../../base/priority.js';

/** What the lock store needs from the task store. */
export interface LockOwners {
  /** Whether the attempt with this token has ended. false for a task in another partition. */
  isStale(task: string, token: number): boolean;
  /** A ticket was granted or ended at `at`. Logs that, and has a manager check whether a suspended task can resume. */
  wake(task: string, ticket: string, at: number, now: number): void;
}

export type LockPlace = 'waits' | 'none' | 'kept' | 'part';

export interface LockNeeds {
  readonly id: string;
  readonly locks: readonly string[];
  readonly priority: PriorityClass;
  /** Its class and the queue of its message. */
  readonly route: string;
  /** How many of its claims were refused. */
  readonly refusals: number;
  /** For started work that keeps its age: when it was submitted, in ms. */
  readonly since?: number | undefined;
}

export interface TaskLocks {
  serve(owners: LockOwners): void;
  /**
   * Acquires all locks of a task, or queues it for them. Unless the task keeps its locks, those it held before go to
   * the existing waiters.
   */
  take(task: LockNeeds): boolean;
  /** From now until the task starts, others may take its locks: see locks.lua. */
  invite(task: string, locks: readonly string[]): void;
  /** Moves the tickets of a task to its new class. They keep their age. */
  changeClass(task: LockNeeds): void;
  /**
   * Ends an attempt of an unfinished task. `keeps`: from now on, the task keeps its locks until it ends.
   * `keepsAddress`: its instance still gets the notices, because it will not ask for each ticket again.
   */
  endAttempt(task: string, locks: readonly string[], keeps: boolean, keepsAddress?: boolean): void;
  /** Frees everything that a task holds or waits for. */
  leaveAll(task: string, locks: readonly string[]): void;
  /** The same for a task whose record may be gone. */
  leaveRemaining(task: string): void;
  isWaiting(ticket: string): boolean;
  /** When a ticket that the task owns was granted or ended. */
  waitEnd(ticket: string): number | 'pending' | 'unknown';
  /**
   * Whether a task about to run still has all its locks. False during a recovery, when the task may already be running.
   */
  hasAll(task: string): boolean;
  /**
   * A task's lock state. waits: queued for all its locks, or holding all and about to be made ready. none: no tickets.
   * kept: only tickets that outlast its attempts. part: anything else.
   */
  placeOf(task: string, locks: readonly string[]): LockPlace;
  /** Called when an agent claims the task. Returns the fencing token, which is at least `token`. `isSame`: see holdsUnder(). */
  hold(task: string, holder: string, token: number, isSame?: boolean): number;
  /** Whether the task has held all its locks under this token without interruption. */
  holdsUnder(task: string, token: number): boolean;
  /** Called at the start of each task command. */
  begin(): void;
  /** Whether a task has acquired its locks since begin(). */
  readonly hasUnlocked: boolean;
  /** The number of tasks that have acquired their locks and are waiting to be made ready. */
  readonly left: number;
  /** Removes and returns up to `limit` of those tasks. */
  unlocked(limit: number): readonly string[];
  /** Tasks waiting for locks, oldest first. */
  waiting(): readonly string[];
}
