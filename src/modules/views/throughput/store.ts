// The records of per-minute throughput statistics, and of the periods of charts.
import type { ChartRange } from './charts/contract.js';
import type { Period } from './charts/measures.js';

/** The counts of one capability in one minute. */
export interface Counts {
  completed: number;
  dead: number;
  /** The number of dead tasks that never ran because a dependency failed. */
  fallen: number;
  retried: number;
  /** The number of tool calls that failed. */
  toolErrors: number;
  /** A histogram of attempt durations, by bucket number (see rules.ts). */
  readonly durations: Map<number, number>;
}

/** The key of the total over all capabilities. It is not a valid capability name. */
export const ALL = '*';

export const MINUTE_MS = 60_000;
/** The retention of each minute's counts. */
export const KEPT_MS = 6 * 3_600_000;

export interface CountedMinute {
  /** Minutes since 1970. */
  readonly minute: number;
  /** The counter's random id. Each process has its own. */
  readonly counter: string;
  readonly counts: ReadonlyMap<string, Counts>;
}

export interface CountedPeriod {
  readonly range: ChartRange;
  /** Periods of this range since 1970. */
  readonly period: number;
  /** As in CountedMinute. */
  readonly counter: string;
  readonly series: Period;
}
