// An execution's time axis. Long idle periods, such as a night spent waiting for an approval, are compressed.

export interface Period {
  readonly from: number;
  readonly to: number;
}

export interface Scale {
  /** The position of a time, from 0 (left) to 1 (right). */
  readonly at: (ms: number) => number;
  /** The inverse of `at`. */
  readonly timeAt: (position: number) => number;
  readonly totalMs: number;
  /** The compressed periods. */
  readonly idle: readonly Period[];
}

/** The width of a compressed period, whatever its length. Together they take at most half of the axis. */
const IDLE_WIDTH = 1 / 8;
/** Shorter gaps are the latency of queues, which is worth seeing to scale. */
const MIN_IDLE_MS = 2000;

/** `busy`: the periods in which something ran, in any order. */
export function scaleOf(busy: readonly Period[], totalMs: number): Scale {
  const total = Math.max(totalMs, 1);
  // If nothing has run yet, there is nothing to make room for.
  const idle = busy.length === 0 ? [] : longGaps(gapsBetween(busy, total), total);
  const width = Math.min(IDLE_WIDTH, 0.5 / idle.length);
  const shown = total - idle.reduce((sum, each) => sum + length(each), 0);
  // The scale is linear between these points. If nothing but idle time remains, that fills the axis.
  const perMs = shown === 0 ? 0 : (1 - idle.length * width) / shown;
  const times = [0];
  const positions = [0];
  for (const { from, to } of idle) {
    const start = positions.at(-1)! + (from - times.at(-1)!) * perMs;
    times.push(from, to);
    positions.push(start, start + (shown === 0 ? 1 / idle.length : width));
  }
  times.push(total);
  positions.push(1);
  return {
    at: (ms) => interpolate(ms, times, positions),
    timeAt: (position) => interpolate(position, positions, times),
    totalMs: total,
    idle,
  };
}

function interpolate(value: number, from: readonly number[], to: readonly number[]): number {
  const next = from.findIndex((each) => each > value);
  if (next <= 0) return to.at(next)!;
  const share = (value - from[next - 1]!) / (from[next]! - from[next - 1]!);
  return to[next - 1]! + share * (to[next]! - to[next - 1]!);
}

export const length = ({ from, to }: Period): number => to - from;

/** The time that the periods cover, as disjoint periods in chronological order. */
export function union(periods: readonly Period[]): Period[] {
  const merged: { from: number; to: number }[] = [];
  for (const { from, to } of periods.toSorted((a, b) => a.from - b.from)) {
    const last = merged.at(-1);
    if (last !== undefined && from <= last.to) last.to = Math.max(last.to, to);
    else merged.push({ from, to });
  }
  return merged;
}

function gapsBetween(busy: readonly Period[], total: number): Period[] {
  const merged = union(busy);
  return [...merged, { from: total }].map(({ from: to }, i) => ({ from: merged[i - 1]?.to ?? 0, to }));
}

/** The gaps that would otherwise be wider than a compressed period, in chronological order. */
function longGaps(gaps: readonly Period[], total: number): Period[] {
  const long: Period[] = [];
  let rest = total;
  for (const gap of [...gaps].sort((a, b) => length(b) - length(a))) {
    if (length(gap) <= Math.max(rest * IDLE_WIDTH, MIN_IDLE_MS)) break;
    long.push(gap);
    rest -= length(gap);
  }
  return long.sort((a, b) => a.from - b.from);
}
