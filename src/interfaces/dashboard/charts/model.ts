// What each chart shows of the API's figures. Pure functions.
import type {
  ChartPoint,
  ChartSeries,
  Charts,
  Percentiles,
} from '../../../modules/views/throughput/charts/contract.js';
import { amountText, costText, duration } from '../format.js';

export type Percentile = keyof Percentiles;
export const PERCENTILES: readonly Percentile[] = ['p50', 'p95', 'p99'];

export interface Line {
  readonly name: string;
  /** Selects a colour of charts.css. */
  readonly colour: string;
  /** One per period. null is a gap. */
  readonly values: readonly (number | null)[];
  /** The figure for the whole range. */
  readonly overall: number | null;
}

export interface Chart {
  readonly title: string;
  readonly note: string;
  /** Sums are stacked bars; levels and percentiles are lines. */
  readonly kind: 'bars' | 'lines';
  readonly scale: 'count' | 'amount' | 'time' | 'share';
  readonly format: (value: number) => string;
  /** The figure for the whole range. */
  readonly headline: string;
  readonly lines: readonly Line[];
}

export interface View {
  readonly by: string | undefined;
  /** Show only this group. */
  readonly only: string | undefined;
  readonly percentile: Percentile;
}

type Read = (point: ChartPoint) => number | null;
type Named = readonly [name: string, colour: string, series: ChartSeries];

const number = (value: number): string => value.toLocaleString('en', { maximumFractionDigits: value < 10 ? 2 : 0 });
const percent = (share: number): string => `${Math.round(share * 100)}%`;

const lineOf = ([name, colour, { points, overall }]: Named, read: Read): Line => ({
  name,
  colour,
  values: points.map((point) => (point === null ? null : read(point))),
  overall: read(overall),
});

export function chartsOf({ total, groups, other, period_ms }: Charts, { by, only, percentile }: View): Chart[] {
  const subject = (only === undefined ? undefined : groups[0]) ?? total;
  const isGrouped = by !== undefined && only === undefined;
  const named = groups.map((group, i): Named => [group.name, `c${i}`, group]);
  if (other !== undefined) named.push([by === 'capability' ? 'Other' : 'Other or no label', 'other', other]);
  const per = period_ms === 60_000 ? 'per minute' : `per ${duration(period_ms)}`;

  /** A line per group that has something to show, or one line. */
  const linesOf = (name: string, read: Read, keepsZero = false): Line[] =>
    isGrouped
      ? named.map((each) => lineOf(each, read)).filter(({ overall }) => overall !== null && (keepsZero || overall > 0))
      : [lineOf([name, 'c0', subject], read)];
  const sum = (title: string, note: string, name: string, read: (point: ChartPoint) => number): Chart => ({
    title,
    note: `${note} ${per}`,
    kind: 'bars',
    scale: 'count',
    format: number,
    headline: `${number(read(subject.overall))} in total`,
    lines: linesOf(name, read),
  });
  const latency = (title: string, note: string, field: 'queue_ms' | 'run_ms'): Chart => {
    const overall = subject.overall[field]?.[percentile];
    return {
      title,
      note: isGrouped ? `${note}, ${percentile}` : note,
      kind: 'lines',
      scale: 'time',
      format: duration,
      headline: overall === undefined ? '' : `${percentile} ${duration(overall)}`,
      lines: isGrouped
        ? linesOf('', (point) => point[field]?.[percentile] ?? null)
        : PERCENTILES.map((each, i) => lineOf([each, `c${i}`, subject], (point) => point[field]?.[each] ?? null)),
    };
  };
  // Queues and slots belong to capabilities, not to labels.
  const isByLabel = by !== undefined && by !== 'capability';
  const level = (title: string, note: string, field: 'queued' | 'utilization'): Chart => {
    const format = field === 'queued' ? number : percent;
    const overall = (isByLabel ? total : subject).overall[field];
    const read: Read = (point) => point[field];
    return {
      title,
      note: isByLabel ? `${note}, in the whole fleet` : note,
      kind: 'lines',
      scale: field === 'queued' ? 'amount' : 'share',
      format,
      headline: overall === null ? '' : `mean ${format(overall)}`,
      lines: isByLabel ? [lineOf(['Whole fleet', 'other', total], read)] : linesOf(title, read, true),
    };
  };
  const cost = (unit: string): Chart => {
    const read = (point: ChartPoint): number => (Object.hasOwn(point.cost, unit) ? point.cost[unit]! : 0);
    const format = unit === 'usd' ? (usd: number) => costText({ usd }) : amountText;
    const chart = sum(unit === 'usd' ? 'Cost' : `Usage in ${unit}`, 'Reported by handlers,', unit, read);
    return { ...chart, scale: 'amount', format, headline: `${format(read(subject.overall))} in total` };
  };
  const units = Object.keys(subject.overall.cost).sort((a, b) => Number(b === 'usd') - Number(a === 'usd'));
  return [
    sum('Throughput', 'Completed tasks', 'Completed', (point) => point.completed),
    {
      ...sum('Failures', 'Failed attempts', '', (point) => point.dead + point.retried),
      headline: `${number(subject.overall.dead)} failed, ${number(subject.overall.retried)} retried`,
      ...(!isGrouped && {
        lines: [
          lineOf(['Failed', 'c3', subject], (point) => point.dead),
          lineOf(['Retried', 'c1', subject], (point) => point.retried),
        ],
      }),
    },
    latency('Queue time', 'From ready to started', 'queue_ms'),
    latency('Run time', 'Of completed attempts', 'run_ms'),
    level('Queue depth', 'Tasks waiting for an agent', 'queued'),
    level('Utilization', 'Share of slots in use', 'utilization'),
    ...(units.length === 0 ? ['usd'] : units).map(cost),
  ];
}

/** The top of each line's bar when the lines are stacked in order. A gap stays a gap. */
export function stacked(lines: readonly Line[]): (number | null)[][] {
  const tops: number[] = [];
  return lines.map(({ values }) =>
    values.map((value, i) => {
      if (value === null) return null;
      tops[i] = (tops[i] ?? 0) + value;
      return tops[i];
    }),
  );
}

/** The runs of periods in which nothing was recorded, each as its first index and the index after its last. */
export function gapsOf({ points }: ChartSeries): [number, number][] {
  const gaps: [number, number][] = [];
  for (const [i, point] of points.entries()) {
    if (point !== null) continue;
    const last = gaps.at(-1);
    if (last?.[1] === i) last[1] = i + 1;
    else gaps.push([i, i + 1]);
  }
  return gaps;
}
