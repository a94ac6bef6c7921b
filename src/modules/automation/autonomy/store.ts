// The records of autonomy: daily counts of finished tasks and runs, and of human interventions.
import type { HumanAction } from './contract.js';

/** The number that ended, the number that needed no intervention, and the count of each action. Absent means 0. */
export type Counts = Partial<Record<'ended' | 'alone' | HumanAction, number>>;

/** What is counted: all tasks, all runs, the tasks of a capability, or the runs with a label `workflow_type`. */
export type Series = 'tasks' | 'runs' | `task ${string}` | `run ${string}`;

export const DAY_MS = 86_400_000;
export const KEPT_DAYS = 30;

/**
 * The human actions on an unfinished task or run. 'counted': it ended before and is running again. 'uncounted': one of
 * its subtasks was replayed, and the task itself has not ended before.
 */
export type Marks = readonly (HumanAction | 'counted' | 'uncounted')[];

export interface CountedDay {
  /** Days since 1970, UTC. */
  readonly day: number;
  /** The counter's random id. Several counters may each count part of a day's events. */
  readonly counter: string;
  readonly counts: ReadonlyMap<Series, Counts>;
}
