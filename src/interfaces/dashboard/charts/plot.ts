// Draws a chart with uPlot. Loaded on demand.
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { type Chart, stacked } from './model.js';

export interface Periods {
  readonly fromMs: number;
  readonly periodMs: number;
  readonly count: number;
  /** See gapsOf(). */
  readonly gaps: readonly (readonly [number, number])[];
}

export interface Plot {
  /** Moves the cursor to a period, or hides it. */
  point(period: number | undefined): void;
  destroy(): void;
}

const FONT = '12px "Atkinson Hyperlegible Next", system-ui, sans-serif';
/** Lines differ in more than colour. */
const DASHES: Readonly<Record<string, number[]>> = { c1: [7, 3], c2: [2, 3], c4: [9, 3, 2, 3], c5: [4, 4] };
const SECONDS = [1, 2, 5, 10, 15, 30].map((each) => each * 1000);
const STEPS: Readonly<Record<Chart['scale'], number[] | undefined>> = {
  count: Array.from({ length: 10 }, (_, power) => [1, 2, 5].map((each) => each * 10 ** power)).flat(),
  amount: undefined,
  time: [
    1,
    2,
    5,
    10,
    20,
    50,
    100,
    200,
    500,
    ...[1, 60, 3600, 86_400].flatMap((unit) => SECONDS.map((ms) => ms * unit)),
  ],
  share: [0.25, 0.5],
};

export function draw(
  element: HTMLElement,
  chart: Chart,
  { fromMs, periodMs, count, gaps }: Periods,
  onPoint: (period: number | undefined) => void,
): Plot {
  const colour = (name: string): string => colourOf(element, name);
  const isBars = chart.kind === 'bars';
  // The highest bar is drawn first, and the lower ones over it.
  const lines = isBars ? chart.lines.toReversed() : chart.lines;
  const values = isBars ? stacked(chart.lines).reverse() : lines.map((line) => [...line.values]);
  const middles = Array.from({ length: count }, (_, i) => fromMs + (i + 0.5) * periodMs);
  const axis = { font: FONT, stroke: colour('soft'), ticks: { show: false } };
  const [gapColour, sheet] = [colour('gap'), colour('sheet')];
  const plot = new uPlot(
    {
      width: element.clientWidth,
      height: element.clientHeight,
      ms: 1,
      padding: [10, 20, 0, 0],
      legend: { show: false },
      cursor: { show: false },
      scales: {
        x: { range: [fromMs, fromMs + count * periodMs] },
        y: { range: (_, _min, max) => [0, chart.scale === 'share' ? 1 : max > 0 ? max * 1.08 : 1] },
      },
      axes: [
        { ...axis, size: 28, space: 64, grid: { show: false }, values: (_, times) => times.map(tickOf) },
        {
          ...axis,
          size: 56,
          space: 32,
          incrs: STEPS[chart.scale],
          grid: { stroke: colour('line'), width: 1 },
          values: (_, ticks) => ticks.map((tick) => valueTickOf(chart, tick)),
        },
      ],
      series: [
        {},
        ...lines.map((line): uPlot.Series => {
          const own = colour(line.colour);
          if (isBars)
            return { fill: own, width: 0, points: { show: false }, paths: uPlot.paths.bars!({ size: [0.8, 40] }) };
          // A value between two gaps has no line, so it needs a dot.
          const alone = line.values.flatMap((value, i, all) =>
            value !== null && all[i - 1] == null && all[i + 1] == null ? [i] : [],
          );
          return {
            stroke: own,
            width: 1.75,
            dash: DASHES[line.colour]?.map((length) => length * devicePixelRatio),
            points: { show: alone.length > 0, filter: alone, size: 6, fill: own, stroke: sheet },
          };
        }),
      ],
      hooks: {
        drawClear: [
          ({ ctx, bbox }) => {
            const each = bbox.width / count;
            ctx.save();
            ctx.fillStyle = gapColour;
            for (const [from, to] of gaps)
              ctx.fillRect(bbox.left + from * each, bbox.top, (to - from) * each, bbox.height);
            ctx.restore();
          },
        ],
      },
    },
    [middles, ...values],
    element,
  );
  // The cursor is shared by all charts and snaps to periods, so uPlot does not follow the pointer itself.
  const follow = ({ clientX }: PointerEvent): void => {
    const { left, width } = plot.over.getBoundingClientRect();
    onPoint(Math.max(0, Math.min(count - 1, Math.floor(((clientX - left) / width) * count))));
  };
  plot.over.addEventListener('pointermove', follow);
  plot.over.addEventListener('pointerdown', follow);
  plot.over.addEventListener('pointerleave', ({ pointerType }) => pointerType === 'touch' || onPoint(undefined));
  const cursor = plot.over.appendChild(document.createElement('div'));
  cursor.className = 'period-cursor';
  const resizes = new ResizeObserver(() => plot.setSize({ width: element.clientWidth, height: element.clientHeight }));
  resizes.observe(element);
  return {
    point(period) {
      cursor.hidden = period === undefined;
      cursor.style.left = `${(((period ?? 0) + 0.5) * 100) / count}%`;
    },
    destroy() {
      resizes.disconnect();
      plot.destroy();
    },
  };
}

/** A canvas does not understand light-dark(), so an element resolves the colour. */
function colourOf(element: HTMLElement, name: string): string {
  element.style.color = `var(--${name})`;
  return getComputedStyle(element).color;
}

const TIME_UNITS = Object.entries({ d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000, ms: 1 });

/** Shorter than the legend's format, to fit beside the plot. */
function valueTickOf({ scale, format }: Chart, value: number): string {
  if (value === 0) return '0';
  if (scale !== 'time')
    return value >= 10_000 ? value.toLocaleString('en', { notation: 'compact' }) : format(value).replace(/\.00$/, '');
  const [unit, ms] = TIME_UNITS.find(([, each]) => value >= each && (value * 2) % each === 0) ?? ['ms', 1];
  return `${value / ms} ${unit}`;
}

/** Midnight is shown as its day. */
function tickOf(ms: number): string {
  const date = new Date(ms);
  return date.getHours() + date.getMinutes() === 0
    ? date.toLocaleDateString('en', { month: 'short', day: 'numeric' })
    : date.toLocaleTimeString('en', { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });
}
