// Places the boxes of a graph, and routes its edges. Pure functions.
import { Graph as Digraph, layout } from '@dagrejs/dagre';
import type { Graph } from './graph-model.js';

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface Size {
  readonly width: number;
  readonly height: number;
}

export interface Layout extends Size {
  /** By box: its top left corner. */
  readonly places: ReadonlyMap<string, Point>;
  /** The SVG path of each edge of the graph. */
  readonly paths: readonly string[];
}

/** In px. */
export const BOX: Size = { width: 208, height: 52 };
const MARGIN = 20;
const ARROW = 6;

/** The CSS for a size. */
export const sized = ({ width, height }: Size, scale = 1) => ({
  width: `${width * scale}px`,
  height: `${height * scale}px`,
});

/** The scale at which the whole layout is visible, at most 1. */
export const fitting = (laid: Size, room: Size): number =>
  Math.min(1, room.width / laid.width, room.height / laid.height);

/** From left to right, or from top to bottom if that needs less shrinking. */
export function layoutOf(graph: Graph, room: Size): Layout {
  const across = layoutTowards(graph, 'LR');
  if (fitting(across, room) === 1) return across;
  const down = layoutTowards(graph, 'TB');
  return fitting(down, room) > fitting(across, room) ? down : across;
}

function layoutTowards({ boxes, edges }: Graph, rankdir: 'LR' | 'TB'): Layout {
  const isAcross = rankdir === 'LR';
  const graph = new Digraph();
  graph.setGraph({ rankdir, nodesep: 14, edgesep: 8, ranksep: isAcross ? 48 : 32, marginx: MARGIN, marginy: MARGIN });
  // The library keeps nodes in plain objects, so users' names are not safe as keys.
  const keys = new Map(boxes.map(({ id }, i) => [id, `n${i}`]));
  // The library places later nodes and edges first.
  for (const key of [...keys.values()].reverse()) graph.setNode(key, { ...BOX });
  for (const [from, to] of edges.toReversed()) graph.setEdge(keys.get(from)!, keys.get(to)!, {});
  layout(graph);
  const centreOf = (id: string): Point => graph.node(keys.get(id)!) as Point;
  const shifted = ({ x, y }: Point, side: number, gap: number): Point =>
    isAcross ? { x: x + side * (BOX.width / 2 + gap), y } : { x, y: y + side * (BOX.height / 2 + gap) };
  const paths = edges.map(([from, to]) => {
    // The points alternate between the gaps and the ranks. Those in the ranks lead around other boxes.
    const points: Point[] = graph.edge(keys.get(from)!, keys.get(to)!).points.slice(1, -1);
    const around = points.flatMap((point, i) => (i % 2 === 1 ? [shifted(point, -1, 0), shifted(point, 1, 0)] : []));
    return curveThrough([shifted(centreOf(from), 1, 0), ...around, shifted(centreOf(to), -1, ARROW)], isAcross);
  });
  const places = new Map(
    boxes.map(({ id }) => [id, { x: centreOf(id).x - BOX.width / 2, y: centreOf(id).y - BOX.height / 2 }]),
  );
  const { width, height } = graph.graph() as Size;
  return { width, height, places, paths };
}

function curveThrough(points: readonly Point[], isAcross: boolean): string {
  const parts = points.map(({ x, y }, i) => {
    const last = points[i - 1];
    if (last === undefined) return `M${x} ${y}`;
    const [middleX, middleY] = [(last.x + x) / 2, (last.y + y) / 2];
    return isAcross
      ? `C${middleX} ${last.y} ${middleX} ${y} ${x} ${y}`
      : `C${last.x} ${middleY} ${x} ${middleY} ${x} ${y}`;
  });
  return parts.join('');
}

/** The nearest box in a direction, preferring those straight ahead. */
export function neighbourOf({ places }: Layout, id: string, direction: Point): string | undefined {
  const from = places.get(id)!;
  let best: { readonly id: string; readonly distance: number } | undefined;
  for (const [other, { x, y }] of places) {
    const ahead = (x - from.x) * direction.x + (y - from.y) * direction.y;
    const distance = ahead + 2 * Math.abs((x - from.x) * direction.y + (y - from.y) * direction.x);
    if (ahead > 1 && distance < (best?.distance ?? Number.POSITIVE_INFINITY)) best = { id: other, distance };
  }
  return best?.id;
}
