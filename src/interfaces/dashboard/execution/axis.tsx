// The time axis, the grid behind the rows, and the legend.
import { useMemo } from 'preact/hooks';
import { duration } from '../format.js';
import { legendOf } from './bars.js';
import { length, type Period } from './scale.js';
import type { Tree } from './tree.js';
import type { Tick, Viewport } from './viewport.js';

interface AxisProps {
  readonly viewport: Viewport;
  readonly ticks: readonly Tick[];
}

/** The style of an element between two positions of the viewport. */
export const between = (left: number, right: number) => ({ left: `${left * 100}%`, width: `${(right - left) * 100}%` });

const visibleIdle = ({ scale, x }: Viewport) =>
  scale.idle
    .filter(({ from, to }) => x(to) > 0 && x(from) < 1)
    .map((period) => ({ period, style: between(Math.max(0, x(period.from)), Math.min(1, x(period.to))) }));

export const Axis = ({ viewport, ticks }: AxisProps) => (
  <>
    {ticks.map(({ x, label }) => (
      <span key={x} class="tick" style={between(x, x)}>
        {label}
      </span>
    ))}
    {visibleIdle(viewport).map(({ period, style }) => (
      <span key={period.from} class="idle" style={style} title={`Nothing ran for ${duration(length(period))}`}>
        {duration(length(period))}
      </span>
    ))}
  </>
);

export const Grid = ({ viewport, ticks, brush }: AxisProps & { readonly brush: Period | undefined }) => (
  <div class="timeline-grid" aria-hidden="true">
    <div class="lane">
      {ticks.map(({ x }) => (
        <span key={x} class="tick" style={between(x, x)} />
      ))}
      {visibleIdle(viewport).map(({ period, style }) => (
        <span key={period.from} class="idle" style={style} />
      ))}
      {brush !== undefined && <span class="brush" style={between(brush.from, brush.to)} />}
    </div>
  </div>
);

interface LegendProps {
  readonly tree: Tree;
  readonly hasIdle: boolean;
  readonly hasCriticalPath: boolean;
}

export function Legend({ tree, hasIdle, hasCriticalPath }: LegendProps) {
  const bars = useMemo(() => legendOf(tree), [tree]);
  return (
    <p class="timeline-legend" aria-hidden="true">
      {[
        ...bars.map(([style, label]) => [`span ${style}`, label]),
        ...(hasIdle ? [['idle', 'idle, compressed']] : []),
        ...(hasCriticalPath ? [['span critical', 'critical path']] : []),
      ].map(([style, label]) => (
        <span key={label}>
          <i class={style} /> {label}
        </span>
      ))}
      <span class="hint">Drag or Ctrl + scroll to zoom</span>
    </p>
  );
}
