// What charts record about one series in one period. Every measure is a sum, so that periods and processes can be
// merged, and series subtracted from the total. Pure functions.
import type { ChartRange } from './contract.js';

/** Each range has its own periods, which are kept only for as long as the range shows them. */
export const RANGES: Readonly<Record<ChartRange, { readonly periodMs: number; readonly periods: number }>> = {
  hour: { periodMs: 60_000, periods: 60 },
  day: { periodMs: 15 * 60_000, periods: 96 },
  week: { periodMs: 120 * 60_000, periods: 84 },
};

/** When a period leaves its range, in ms since 1970. */
export const expiryOf = (range: ChartRange, period: number): number =>
  (period + RANGES[range].periods + 1) * RANGES[range].periodMs;

/** Sums by the names in MEASURE. An absent measure is 0. */
export type Measures = Record<string, number>;

/** The stored names of the measures. */
export const MEASURE = {
  completed: 'c',
  dead: 'd',
  retried: 'r',
  /** The number of samples of the load. Only the total has it. */
  samples: 'n',
  /** These three are summed over the samples. */
  queued: 'q',
  busy: 'b',
  slots: 's',
  /** Prefixes, followed by a histogram bucket (see ../rules.ts) or a unit. */
  queueTime: 'W',
  runTime: 'R',
  cost: '$',
  /** Estimates in `cost` that a late report has replaced. */
  replaced: '~',
  /** Followed by a tenant, in the series of a label that has counted only that tenant's work. For its erasure. */
  owner: '@',
} as const;

/** The series of the whole fleet. */
export const TOTAL = '*';
export const CAPABILITY = 'capability';
/** The prefix of a label's dimension. */
export const LABEL = 'label:';
/** The name of a series. `dimension`: CAPABILITY, or LABEL and a label name. */
export const seriesName = (dimension: string, value: string): string => JSON.stringify([dimension, value]);
/** An empty series of this name records that a period had more values of a dimension than it could list. */
export const overflowOf = (dimension: string): string => JSON.stringify([dimension]);
/** Likewise for label names. */
export const LABELS_OVERFLOW = '[]';
/** The inverse of seriesName(). The value is undefined for the total and for overflow marks. */
export const partsOf = (series: string): readonly (string | undefined)[] =>
  series === TOTAL ? [] : (JSON.parse(series) as string[]);

/** The series of one period, by name. */
export type Period = ReadonlyMap<string, Measures>;

export function addMeasures(sum: Measures, more: Measures, sign: 1 | -1 = 1): Measures {
  for (const name in more) sum[name] = (sum[name] ?? 0) + sign * more[name]!;
  return sum;
}

/** The measures that start with `prefix`, without it. */
export const withPrefix = (measures: Measures, prefix: string): [string, number][] =>
  Object.entries(measures).flatMap(([name, sum]) => (name.startsWith(prefix) ? [[name.slice(1), sum]] : []));
