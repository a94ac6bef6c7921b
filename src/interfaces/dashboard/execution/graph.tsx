// The dependency graph of the selected task or step and its siblings. It is loaded on demand, with its layout library.
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { count } from '../format.js';
import './graph.css';
import { GraphBox } from './graph-box.js';
import { fitting, layoutOf, neighbourOf, type Point, sized } from './graph-layout.js';
import { type GraphOptions, graphOf, scopeOf } from './graph-model.js';
import { usePanZoom } from './graph-pan-zoom.js';
import { mainUnit } from './highlights.js';
import { linkTo } from './links.js';
import { type Item, pathTo } from './tree.js';
import type { LoadedExecution } from './use-execution.js';
import { useSize } from './use-size.js';

export interface GraphProps extends LoadedExecution {
  readonly selected: Item | undefined;
}

const UNFOLDED_PER_CLICK = 8;
const ZOOM_STEP = 1.25;
const DIRECTIONS: Readonly<Record<string, Point>> = {
  ArrowLeft: { x: -1, y: 0 },
  ArrowRight: { x: 1, y: 0 },
  ArrowUp: { x: 0, y: -1 },
  ArrowDown: { x: 0, y: 1 },
};

export function DependencyGraph({ execution, tree, selected }: GraphProps) {
  const scope = scopeOf(tree, selected);
  const [unfolded, setUnfolded] = useState<GraphOptions['unfolded']>(new Map());
  const graph = useMemo(
    () => graphOf(scope?.children ?? tree.roots, { selected, unfolded }),
    [tree, selected, unfolded],
  );
  const { boxes, edges, isInferred, hidden } = graph;
  const canvas = useRef<HTMLDivElement>(null);
  const { width, height } = useSize(canvas);
  const room = { width: width || 1, height: height || 1 };
  // A live execution changes every second, but its shape rarely does.
  const shape = JSON.stringify([boxes.map(({ id }) => id), edges]);
  const layout = useMemo(() => layoutOf(graph, room), [shape, width > 0]);
  const { scale, zoom, showAll, gestures } = usePanZoom(canvas, fitting(layout, room));

  const [focused, setFocused] = useState<string>();
  const tabStop = [focused, selected?.node.id].find((id) => id !== undefined && layout.places.has(id)) ?? boxes[0]!.id;
  const buttonOf = (id: string | undefined) =>
    [...canvas.current!.querySelectorAll<HTMLElement>('[data-box]')].find(({ dataset }) => dataset.box === id);
  const hadFocus = useRef(false);
  hadFocus.current = canvas.current?.contains(document.activeElement) ?? false;
  useLayoutEffect(() => {
    // The focused box was unfolded or opened.
    if (hadFocus.current && document.activeElement === document.body) buttonOf(tabStop)?.focus();
  }, [shape]);
  useLayoutEffect(() => reveal(canvas.current!, buttonOf(selected?.node.id)), [selected?.node.id, width > 0]);

  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (Object.hasOwn(DIRECTIONS, event.key)) buttonOf(neighbourOf(layout, tabStop, DIRECTIONS[event.key]!))?.focus();
    else if (event.key === '+' || event.key === '=') zoom(ZOOM_STEP);
    else if (event.key === '-') zoom(1 / ZOOM_STEP);
    else if (event.key === '0') showAll();
    else return;
    event.preventDefault();
  };
  const names = new Map(boxes.map(({ id, name }) => [id, name]));
  const isNear = (edge: readonly string[]): boolean => edge.includes(selected?.node.id ?? '');
  return (
    <div class="explorer">
      <div class="explorer-tools">
        <Path execution={execution} tree={tree} scope={scope} />
        <span class="soft">
          {edges.length > 0 && (isInferred ? 'Arrows show the order of execution.' : 'Arrows show dependencies.')}
          {hidden > 0 && ` ${count(hidden, 'more step')} in the timeline.`}
        </span>
        <span class="explorer-zoom">
          <button type="button" class="small" aria-label="Zoom out" onClick={() => zoom(1 / ZOOM_STEP)}>
            −
          </button>
          <button type="button" class="small" aria-label="Zoom in" onClick={() => zoom(ZOOM_STEP)}>
            +
          </button>
          <button type="button" class="small" onClick={showAll}>
            Fit
          </button>
        </span>
      </div>
      <div class="graph" ref={canvas} {...gestures}>
        <div class="graph-room">
          <div style={sized(layout, scale)}>
            <div class="graph-sheet" style={{ ...sized(layout), scale: `${scale}` }}>
              <svg
                class={isInferred ? 'inferred' : undefined}
                width={layout.width}
                height={layout.height}
                aria-hidden="true"
              >
                <marker
                  id="graph-arrow"
                  viewBox="0 0 6 6"
                  refY="3"
                  markerWidth="6"
                  markerHeight="6"
                  markerUnits="userSpaceOnUse"
                  orient="auto"
                >
                  <path d="M0 0L6 3 0 6z" />
                </marker>
                {edges.map((edge, i) => (
                  <path key={edge.join(' ')} class={isNear(edge) ? 'edge near' : 'edge'} d={layout.paths[i]} />
                ))}
              </svg>
              <ul
                aria-label="Dependency graph"
                onKeyDown={onKeyDown}
                onFocusIn={({ target }) => setFocused((old) => (target as HTMLElement).dataset.box ?? old)}
              >
                {boxes.map((box) => (
                  <GraphBox
                    key={box.id}
                    box={box}
                    place={layout.places.get(box.id)!}
                    after={edges.flatMap(([from, to]) => (to === box.id ? names.get(from)! : []))}
                    unit={mainUnit(execution.total.cost)}
                    isSelected={box.id === selected?.node.id}
                    isTabStop={box.id === tabStop}
                    onUnfold={() =>
                      setUnfolded(new Map(unfolded).set(box.id, (unfolded.get(box.id) ?? 0) + UNFOLDED_PER_CLICK))
                    }
                  />
                ))}
              </ul>
            </div>
          </div>
        </div>
      </div>
    </div>
  );
}

/** Centres a box that is out of view. Unlike scrollIntoView(), it does not scroll the page. */
function reveal(canvas: HTMLElement, box: HTMLElement | undefined): void {
  if (box === undefined) return;
  const [outer, inner] = [canvas.getBoundingClientRect(), box.getBoundingClientRect()];
  const offset = (start: 'left' | 'top', end: 'right' | 'bottom'): number =>
    inner[start] >= outer[start] && inner[end] <= outer[end]
      ? 0
      : (inner[start] + inner[end] - outer[start] - outer[end]) / 2;
  canvas.scrollBy(offset('left', 'right'), offset('top', 'bottom'));
}

/** The levels above the graph. Each links to the graph of its own children. */
function Path({ execution: { name }, tree, scope }: LoadedExecution & { readonly scope: Item | undefined }) {
  const isRun = tree.roots.length > 1;
  const path = scope === undefined ? [] : pathTo(scope);
  const names = [...(isRun || scope === undefined ? [name] : []), ...path.map(({ node }) => node.name)];
  const targets = isRun ? path : path.slice(1);
  return (
    <ol class="graph-path" aria-label="Levels">
      {names.map((each, i) => (
        <li key={i}>{targets[i] === undefined ? <b>{each}</b> : <a href={linkTo(targets[i].node)}>{each}</a>}</li>
      ))}
    </ol>
  );
}
