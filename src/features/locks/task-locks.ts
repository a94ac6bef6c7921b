// What tasks need of locks: they take all of theirs or none before they are sent to an agent.
import type { PriorityClass } from '../../base/priority.js';
import type { LuaModule } from '../../base/redis/script.js';

/** @internal For the scripts of tasks, after common.lua. Left out of the types of the package, which do not need those of ioredis. */
export const TASK_LOCKS: LuaModule = {
  loads: 'load_task_locks',
  files: ['features/locks/locks', 'features/locks/task-locks'],
};

/** What the locks need of tasks. */
export interface LockOwners {
  /** Whether the attempt with this token has ended. false for a task in another partition. */
  isStale(task: string, token: number): boolean;
  /** Has a manager check whether a suspended task can resume. */
  wake(task: string, now: number): void;
}

export type LockPlace = 'waits' | 'none' | 'kept' | 'part';

export interface TaskLocks {
  serve(owners: LockOwners): void;
  /** Takes all locks of a task, or puts it into their lines. What it held before is free, and goes to those who wait already, unless it keeps its locks. */
  take(task: { readonly id: string; readonly locks: readonly string[]; readonly priority: PriorityClass }): boolean;
  /** An attempt ends, but its task does not. `keeps`: from now on the task keeps its locks until it ends. */
  endAttempt(task: string, locks: readonly string[], keeps: boolean): void;
  /** Frees everything that a task holds or waits for. */
  leaveAll(task: string, locks: readonly string[]): void;
  isWaiting(ticket: string): boolean;
  /** Whether a task that is to run still has all its locks. After the store may have forgotten something, it may run already. */
  hasAll(task: string): boolean;
  /**
   * Where a task stands: in the lines of all its locks, or with all of them and about to be made ready (waits); without any place or lock
   * (none); with only tickets that outlast its attempts (kept); or none of these (part).
   */
  placeOf(task: string, locks: readonly string[]): LockPlace;
  /** An agent begins to run the task. Returns the token, which is at least `token`. */
  hold(task: string, holder: string, token: number): number;
  /** A command on the tasks begins. */
  begin(): void;
  /** Whether a task has got its locks since then. */
  readonly hasUnlocked: boolean;
  /** How many tasks have got their locks, and are to be made ready. */
  readonly left: number;
  /** Takes such tasks, at most so many. */
  unlocked(most: number): readonly string[];
  /** Tasks that wait for locks, the first one first. */
  waiting(): readonly string[];
}
