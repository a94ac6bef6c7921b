// The visible part of the time axis: zoom, pan and tick marks. Pure functions.

import { DAY, HOUR, MINUTE, SECOND } from '../format.js';
import { length, type Period, type Scale } from './scale.js';

export interface Viewport {
  readonly scale: Scale;
  /** In ms, so that it stays in place while the execution grows. undefined: the whole execution. */
  readonly period: Period | undefined;
  /** The position of a time. Visible times are between 0 and 1. */
  readonly x: (ms: number) => number;
}

/** Times are whole milliseconds, so a closer zoom would show nothing new. */
const MIN_PERIOD_MS = 5;

function positionsOf(scale: Scale, period: Period | undefined): Period {
  return period === undefined ? { from: 0, to: 1 } : { from: scale.at(period.from), to: scale.at(period.to) };
}

export function viewportOf(scale: Scale, period: Period | undefined): Viewport {
  const shown = positionsOf(scale, period);
  if (length(shown) <= 0) return viewportOf(scale, undefined);
  return { scale, period, x: (ms) => (scale.at(ms) - shown.from) / length(shown) };
}

/** The period between two positions of the viewport. It is shifted as needed to stay within the execution. */
export function periodBetween({ scale, period }: Viewport, left: number, right: number): Period | undefined {
  const shown = positionsOf(scale, period);
  const width = (right - left) * length(shown);
  if (width >= 1 - 1e-9) return undefined;
  const start = Math.min(Math.max(shown.from + left * length(shown), 0), 1 - width);
  const next = { from: scale.timeAt(start), to: scale.timeAt(start + width) };
  return length(next) < MIN_PERIOD_MS && right - left < 1 ? period : next;
}

/** Magnifies by `factor`. The time at position `around` stays in place. */
export const zoomed = (viewport: Viewport, factor: number, around = 0.5): Period | undefined =>
  periodBetween(viewport, around - around / factor, around + (1 - around) / factor);

/** The position to zoom around: the middle of what is visible of a period, or else of the viewport. */
export function centreOf({ x }: Viewport, period: Period | undefined): number {
  const [left, right] = period === undefined ? [0, 1] : [Math.max(0, x(period.from)), Math.min(1, x(period.to))];
  return left > right ? 0.5 : (left + right) / 2;
}

/** Moves later by a share of the viewport's width. */
export const panned = (viewport: Viewport, by: number): Period | undefined => periodBetween(viewport, by, 1 + by);

/** The period with a margin on each side. */
export function fitted(scale: Scale, { from, to }: Period): Period | undefined {
  const [left, right] = [scale.at(from - MIN_PERIOD_MS), scale.at(to + MIN_PERIOD_MS)];
  const margin = (right - left) / 10;
  return periodBetween(viewportOf(scale, undefined), left - margin, right + margin);
}

export interface Tick {
  readonly x: number;
  readonly label: string;
}

const STEPS = [
  ...[1, 2, 5, 10, 20, 50, 100, 200, 500],
  ...[SECOND, MINUTE].flatMap((unit) => [1, 2, 5, 10, 15, 30].map((each) => each * unit)),
  ...[1, 2, 3, 6, 12].map((each) => each * HOUR),
  ...[1, 2, 7, 30, 365].map((each) => each * DAY),
];

/** Ticks at least `spacing` apart. After a compressed period they count from its end, as in '+200 ms'. */
export function ticksOf({ scale, period, x }: Viewport, spacing: number): readonly Tick[] {
  const { idle, totalMs } = scale;
  return [...idle, { from: totalMs }].flatMap(({ from: end }, i) => {
    const origin = idle[i - 1]?.to ?? 0;
    const from = Math.max(origin, period?.from ?? 0);
    const to = Math.min(end, period?.to ?? totalMs);
    if (to <= from) return [];
    const perMs = (x(to) - x(from)) / (to - from);
    const step = STEPS.find((each) => each * perMs >= spacing) ?? Number.POSITIVE_INFINITY;
    const ticks: Tick[] = [];
    // The label is to the right of its tick, and needs room before the section ends.
    for (let n = Math.max(i === 0 ? 0 : 1, Math.ceil((from - origin) / step)); ; n += 1) {
      const ms = n === 0 ? 0 : n * step;
      if (origin + ms >= to || x(to) - x(origin + ms) < spacing * 0.6) return ticks;
      ticks.push({ x: x(origin + ms), label: `${i === 0 ? '' : '+'}${exactly(ms)}` });
    }
  });
}

/** A duration without rounding, so that neighbouring ticks differ: 61_250 -> '1 min 1.25 s'. */
function exactly(ms: number): string {
  if (ms < SECOND) return ms === 0 ? '0' : `${ms} ms`;
  const parts = [
    [Math.floor(ms / DAY), 'd'],
    [Math.floor((ms % DAY) / HOUR), 'h'],
    [Math.floor((ms % HOUR) / MINUTE), 'min'],
    [(ms % MINUTE) / SECOND, 's'],
  ];
  return parts.flatMap((part) => (part[0] === 0 ? [] : part)).join(' ');
}
