// The interface of the store of autonomy: how many tasks and runs ended each day, and what people had to do for them.
import type { Deed } from './contract.js';

/** How many ended, how many of these needed nobody, and how often people did what. Missing: 0. */
export type Counts = Partial<Record<'ended' | 'alone' | Deed, number>>;

/** What is counted: all tasks, all runs, the tasks of a capability, or the runs with a label `workflow_type`. */
export type Series = 'tasks' | 'runs' | `task ${string}` | `run ${string}`;

export const DAY_MS = 86_400_000;
export const KEPT_DAYS = 30;

/**
 * What people did for a task or run that has not ended. 'counted': it has ended before, and runs again. 'uncounted': what was replayed is
 * one of its subtasks, so the task itself has not ended before.
 */
export type Marks = readonly (Deed | 'counted' | 'uncounted')[];

export interface CountedDay {
  /** Days since 1970, UTC. */
  readonly day: number;
  /** A random name of who counted. Several may count the same day, each a part of the events. */
  readonly counter: string;
  readonly counts: ReadonlyMap<Series, Counts>;
}

/** Rejects with STORE_UNAVAILABLE; every call can be repeated. */
export interface AutonomyStore {
  /** Stores counts in place of earlier ones of the same day, counter and series. */
  put(counted: CountedDay): Promise<void>;
  /** The sums of all counters, for each day from `first` to `last`. */
  read(first: number, last: number): Promise<readonly ReadonlyMap<Series, Counts>[]>;
  /** By id of a task or run; those without marks are missing. */
  marks(ids: readonly string[]): Promise<ReadonlyMap<string, Marks>>;
  /** Replaces marks. They are forgotten 30 days later; empty ones at once. */
  mark(marks: ReadonlyMap<string, Marks>): Promise<void>;
}
