// The store interface for per-minute throughput statistics, and for the periods of charts.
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
  /** The counter's random id. Several counters may each count part of a minute's events. */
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

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export interface ThroughputStore {
  /** Overwrites the counts of the same minute, counter and capability. */
  put(counted: CountedMinute): Promise<void>;
  /** The sums of all counters, by capability, for each minute from `first` to `last`. */
  read(first: number, last: number): Promise<readonly ReadonlyMap<string, Counts>[]>;
  /** Atomically overwrites the given series of the same period and counter. A period expires when it leaves its range. */
  putPeriod(counted: CountedPeriod): Promise<void>;
  /** The sums of all counters for each period from `first` to `last`. */
  readPeriods(range: ChartRange, first: number, last: number): Promise<readonly Period[]>;
}
