// Turns stored periods into charts. Pure functions.
import { percentileMs } from '../rules.js';
import type { ChartPoint, ChartRange, ChartSeries, Charts, Percentiles } from './contract.js';
import {
  addMeasures,
  LABEL,
  LABELS_OVERFLOW,
  MEASURE,
  type Measures,
  overflowOf,
  type Period,
  partsOf,
  RANGES,
  seriesName,
  TOTAL,
  withPrefix,
} from './measures.js';

/** More colours than this cannot be told apart. */
export const MAX_GROUPS = 6;

export interface ChartQuery {
  readonly range: ChartRange;
  /** A dimension. Without it, there are no groups. */
  readonly by?: string | undefined;
  /** The groups to show. Default: the largest. */
  readonly only?: readonly string[] | undefined;
}

/** `periods` are consecutive, starting with the period numbered `first`. */
export function chartsOf(first: number, periods: readonly Period[], { range, by, only }: ChartQuery): Charts {
  const { periodMs } = RANGES[range];
  const recorded = [...new Set(periods.flatMap((period) => [...period.keys()]))].map(partsOf);
  const names = recorded.flatMap(([dimension, value]) => (dimension === by && value !== undefined ? [value] : []));
  const labels = recorded.flatMap(([dimension]) =>
    dimension?.startsWith(LABEL) ? [dimension.slice(LABEL.length)] : [],
  );
  const totals = periods.map((period) => period.get(TOTAL));
  const columns = new Map(by === undefined ? [] : (only ?? names).map((name) => [name, columnOf(periods, by, name)]));
  const shown = only === undefined ? largest(columns, sumOf(totals)) : [...columns];
  const rest = totals.map((total, i) => {
    if (total === undefined) return undefined;
    // Agents offer several capabilities, so slots cannot be subtracted.
    const left = shown.reduce((sum, [, column]) => addMeasures(sum, column[i] ?? {}, -1), { ...total });
    return { ...left, [MEASURE.slots]: 0 };
  });
  const isSampled = by?.startsWith(LABEL) !== true;
  const samples = totals.map((total) => (isSampled ? (total?.[MEASURE.samples] ?? 0) : 0));
  const other = seriesOf(rest, samples);
  return {
    from: new Date(first * periodMs).toISOString(),
    period_ms: periodMs,
    total: seriesOf(
      totals,
      totals.map((total) => total?.[MEASURE.samples] ?? 0),
    ),
    groups: shown.map(([name, column]) => ({ name, ...seriesOf(column, samples) })),
    ...(by !== undefined && hasActivity(other.overall) && { other }),
    names: names.sort(),
    labels: [...new Set(labels)].sort(),
  };
}

/** A series in each period. undefined: unknown. */
type Column = readonly (Measures | undefined)[];

/** A series that a period does not list is 0, unless nothing was recorded or the period had no room for it. */
function columnOf(periods: readonly Period[], dimension: string, value: string): Column {
  const name = seriesName(dimension, value);
  const prefix = `${overflowOf(dimension).slice(0, -1)},`;
  const lacksRoom = (period: Period): boolean =>
    period.has(overflowOf(dimension)) ||
    (dimension.startsWith(LABEL) &&
      period.has(LABELS_OVERFLOW) &&
      ![...period.keys()].some((series) => series.startsWith(prefix)));
  return periods.map((period) => period.get(name) ?? (period.has(TOTAL) && !lacksRoom(period) ? {} : undefined));
}

const sumOf = (column: Column): Measures => column.reduce<Measures>((sum, more) => addMeasures(sum, more ?? {}), {});

/** Ranks by the largest share of any sum, so that a rare but expensive or failing group is shown. Sorted by name. */
function largest(columns: ReadonlyMap<string, Column>, total: Measures): [string, Column][] {
  const ranked = [MEASURE.completed, MEASURE.dead, MEASURE.retried, MEASURE.queued, MEASURE.busy] as string[];
  ranked.push(...Object.keys(total).filter((name) => name.startsWith(MEASURE.cost)));
  const shareOf = (sum: Measures): number => Math.max(...ranked.map((name) => (sum[name] ?? 0) / (total[name] || 1)));
  return [...columns]
    .map((entry) => ({ entry, share: shareOf(sumOf(entry[1])) }))
    .sort((a, b) => b.share - a.share || byName(a.entry, b.entry))
    .slice(0, MAX_GROUPS)
    .map(({ entry }) => entry)
    .sort(byName);
}

const byName = ([a]: [string, Column], [b]: [string, Column]): number => (a < b ? -1 : 1);

function seriesOf(column: Column, samples: readonly number[]): ChartSeries {
  const known = samples.reduce((sum, count, i) => (column[i] === undefined ? sum : sum + count), 0);
  return {
    points: column.map((measures, i) => (measures === undefined ? null : pointOf(measures, samples[i]!))),
    overall: pointOf(sumOf(column), known),
  };
}

function pointOf(measures: Measures, samples: number): ChartPoint {
  const sum = (name: string): number => measures[name] ?? 0;
  const slots = sum(MEASURE.slots);
  const costs = withPrefix(measures, MEASURE.cost).map(
    ([unit, amount]) => [unit, rounded(amount - sum(MEASURE.replaced + unit), 9)] as const,
  );
  return {
    completed: sum(MEASURE.completed),
    dead: sum(MEASURE.dead),
    retried: sum(MEASURE.retried),
    queue_ms: percentilesOf(measures, MEASURE.queueTime),
    run_ms: percentilesOf(measures, MEASURE.runTime),
    queued: samples === 0 ? null : rounded(sum(MEASURE.queued) / samples, 2),
    utilization: slots === 0 ? null : rounded(Math.min(1, sum(MEASURE.busy) / slots), 3),
    cost: Object.fromEntries(costs.filter(([, amount]) => amount > 0)),
  };
}

const rounded = (value: number, digits: number): number => Number(value.toFixed(digits));

function percentilesOf(measures: Measures, prefix: string): Percentiles | null {
  const buckets = withPrefix(measures, prefix).flatMap(([bucket, count]) =>
    count > 0 ? [[Number(bucket), count] as const] : [],
  );
  if (buckets.length === 0) return null;
  return { p50: percentileMs(buckets, 50)!, p95: percentileMs(buckets, 95)!, p99: percentileMs(buckets, 99)! };
}

const hasActivity = ({ completed, dead, retried, queue_ms, queued, cost }: ChartPoint): boolean =>
  completed + dead + retried + (queued ?? 0) + Object.keys(cost).length > 0 || queue_ms !== null;
