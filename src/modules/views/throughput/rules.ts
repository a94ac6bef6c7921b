// Counts ended tasks, and finds the median of their durations without keeping each. Pure functions.
import type { Series, Throughput } from './contract.js';
import { ALL, type Counts, MINUTE_MS } from './store.js';

/** Durations are counted in buckets that grow by a factor of 2^(1/4) = 1.19, so a median is off by at most 9%. */
const BUCKETS_PER_DOUBLING = 4;
const MAX_CAPABILITIES = 200;

export const bucketOf = (ms: number): number => Math.round(BUCKETS_PER_DOUBLING * Math.log2(Math.max(1, ms)));

export const nothing = (): Counts => ({
  completed: 0,
  dead: 0,
  fallen: 0,
  retried: 0,
  toolErrors: 0,
  durations: new Map(),
});

export function addTo(sum: Counts, { completed, dead, fallen, retried, toolErrors, durations }: Counts): void {
  sum.completed += completed;
  sum.dead += dead;
  sum.fallen += fallen;
  sum.retried += retried;
  sum.toolErrors += toolErrors;
  for (const [bucket, count] of durations) sum.durations.set(bucket, (sum.durations.get(bucket) ?? 0) + count);
}

/** Adds to a capability's counts, creating them if needed. */
export function addCounts(sums: Map<string, Counts>, capability: string, counts: Counts): void {
  addTo(sums.getOrInsertComputed(capability, nothing), counts);
}

/** The median duration in ms, or undefined if nothing completed. */
export const typicalMs = ({ durations }: Pick<Counts, 'durations'>): number | undefined => percentileMs(durations, 50);

/** A percentile of a histogram of buckets and their counts, or undefined if it is empty. */
export function percentileMs(histogram: Iterable<readonly [number, number]>, percent: number): number | undefined {
  const buckets = [...histogram].sort(([a], [b]) => a - b);
  let left = (buckets.reduce((sum, [, count]) => sum + count, 0) * percent) / 100;
  for (const [bucket, count] of buckets) {
    left -= count;
    if (left <= 0) return Math.round(2 ** (bucket / BUCKETS_PER_DOUBLING));
  }
  return undefined;
}

/**
 * The stored format: '12 3 1 28:7 29:5 -4:0 f2:0'. The last parts are `toolErrors` (since 0.2) and
 * `fallen`, in the form of empty buckets.
 */
export function toText({ completed, dead, fallen, retried, toolErrors, durations }: Counts): string {
  const buckets = [...durations].map(([bucket, count]) => `${bucket}:${count}`);
  if (toolErrors > 0) buckets.push(`-${toolErrors}:0`);
  return [completed, dead, retried, ...buckets, ...(fallen > 0 ? [`f${fallen}:0`] : [])].join(' ');
}

export function fromText(text: string): Counts {
  const [completed, dead, retried, ...others] = text.split(' ');
  const marked = (mark: string): number => Number(others.find((part) => part.startsWith(mark))?.slice(1, -2) ?? 0);
  const buckets = others.filter((part) => /^\d/.test(part));
  return {
    completed: Number(completed),
    dead: Number(dead),
    fallen: marked('f'),
    retried: Number(retried),
    toolErrors: marked('-'),
    durations: new Map(buckets.map((pair) => pair.split(':').map(Number) as [number, number])),
  };
}

/** `minutes` holds the counts of consecutive minutes, starting at `first`. `only` filters the capabilities. */
export function throughputOf(
  first: number,
  minutes: readonly ReadonlyMap<string, Counts>[],
  only?: readonly string[],
): Throughput {
  const busy = new Map<string, number>();
  for (const counts of minutes)
    for (const [capability, { completed, dead, retried }] of counts)
      if (capability !== ALL) busy.set(capability, (busy.get(capability) ?? 0) + completed + dead + retried);
  const capabilities = [...busy]
    .filter(([capability]) => only === undefined || only.includes(capability))
    .sort(([a, many], [b, more]) => more - many || (a < b ? -1 : 1))
    .slice(0, MAX_CAPABILITIES)
    .map(([capability]) => ({ capability, ...seriesOf(minutes, capability) }));
  return {
    from: iso(first),
    to: iso(first + minutes.length),
    total: seriesOf(minutes, ALL),
    capabilities,
  };
}

function seriesOf(minutes: readonly ReadonlyMap<string, Counts>[], capability: string): Series {
  const counts = minutes.map((of) => of.get(capability) ?? nothing());
  return {
    completed: counts.map(({ completed }) => completed),
    dead: counts.map(({ dead }) => dead),
    retried: counts.map(({ retried }) => retried),
    typical_ms: counts.map((of) => typicalMs(of) ?? null),
  };
}

const iso = (minute: number): string => new Date(minute * MINUTE_MS).toISOString();
