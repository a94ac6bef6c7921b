// The bars of a row, in positions of the viewport. Pure functions.
import type { Segment } from '../../../modules/views/executions/contract.js';
import type { Mark } from '../format.js';
import { type Fold, isFold } from './folds.js';
import { union } from './scale.js';
import { hasEnded, segmentText, statusOf } from './status.js';
import { type Item, isMark, type Tree } from './tree.js';
import type { Viewport } from './viewport.js';

interface Span {
  readonly from: number;
  readonly to: number;
  /** CSS classes. */
  readonly style: string;
  readonly segment?: Segment;
}

export interface Bar {
  readonly left: number;
  readonly right: number;
  readonly style: string;
  readonly title: string | undefined;
}

const itemSpans = new WeakMap<Item, readonly Span[]>();

const spansOf = (item: Item): readonly Span[] => itemSpans.get(item) ?? itemSpans.set(item, newSpans(item)).get(item)!;

function newSpans({ node }: Item): Span[] {
  if (isMark(node)) return node.segments.map(({ from, to }) => ({ from, to, style: 'moment' }));
  const [mark] = statusOf(node);
  const last = node.segments.at(-1);
  // Waits split an attempt into several segments, and it fails in the last one.
  const endOf = ({ attempt }: Segment) =>
    node.segments.findLast((each) => each.kind === 'running' && each.attempt === attempt);
  const outcomeOf = (segment: Segment): Mark => {
    if (segment.failed && endOf(segment) === segment) return 'dead';
    if (segment === last && !hasEnded(node)) return 'run';
    return mark === 'off' || (mark === 'dead' && segment === last) ? mark : 'done';
  };
  return node.segments.flatMap((segment) => {
    const { kind, from, to, reason } = segment;
    // The wait for dependencies is the time of other rows.
    if (reason === 'dependencies') return [];
    const wait = reason === 'approval' || reason === 'tasks' ? `waiting for-${reason}` : 'waiting';
    const style = kind === 'running' ? `running ${outcomeOf(segment)}` : kind === 'queued' ? kind : wait;
    return { from, to, style, segment };
  });
}

const LEGEND = [
  ['queued', 'queued'],
  ['running run', 'running'],
  ['running done', 'ran'],
  ['running dead', 'failed'],
  ['running off', 'cancelled or undone'],
  ['waiting', 'waited'],
  ['waiting for-approval', 'waited for approval'],
  ['waiting for-tasks', 'waited for tasks'],
  ['moment', 'checkpoint or restore'],
] as const;

/** The styles of the bars in this tree, with their meanings. */
export function legendOf({ items }: Tree): readonly (readonly [style: string, label: string])[] {
  const styles = new Set<string>();
  for (const item of items) for (const { style } of spansOf(item)) styles.add(style);
  return LEGEND.filter(([style]) => styles.has(style));
}

/** Later layers cover earlier ones, so that a failure stays visible among thousands of successes. */
const layerOf = (style: string): number =>
  ['running off', 'running done', 'running run', 'running dead'].indexOf(style);

const foldSpans = new WeakMap<Fold, readonly Span[]>();

/** For each style, the time in which any member had it. */
function spansOfFold(fold: Fold): readonly Span[] {
  let spans = foldSpans.get(fold);
  if (spans === undefined) {
    spans = [...Map.groupBy(fold.members.flatMap(spansOf), ({ style }) => style)]
      .sort(([a], [b]) => layerOf(a) - layerOf(b))
      .flatMap(([style, all]) => union(all).map((period) => ({ ...period, style })));
    foldSpans.set(fold, spans);
  }
  return spans;
}

/** Clips bars to the viewport, and joins those less than a `pixel` apart, which bounds their number. */
export function barsOf(entry: Item | Fold, { x }: Viewport, pixel: number): readonly Bar[] {
  const bars: Bar[] = [];
  const lastOfStyle = new Map<string, number>();
  for (const { from, to, style, segment } of isFold(entry) ? spansOfFold(entry) : spansOf(entry)) {
    const [left, right] = [Math.max(0, x(from)), Math.min(1, x(to))];
    if (left > right) continue;
    const index = lastOfStyle.get(style) ?? -1;
    const last = bars[index];
    if (last !== undefined && left - last.right < pixel) bars[index] = { ...last, right, title: undefined };
    else lastOfStyle.set(style, bars.push({ left, right, style, title: segment && segmentText(segment) }) - 1);
  }
  return bars;
}
