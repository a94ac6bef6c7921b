// The tree of an execution beside its time axis. Only the rows in view are rendered.
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Axis, Grid, Legend } from './axis.js';
import { isFold } from './folds.js';
import { select } from './links.js';
import { ROW_HEIGHT, type RowContext, TimelineRow } from './row.js';
import type { Row } from './rows.js';
import type { Period } from './scale.js';
import './timeline.css';
import type { Item } from './tree.js';
import { useSize } from './use-size.js';
import { useZoomGestures } from './use-zoom-gestures.js';
import { centreOf, fitted, panned, ticksOf, zoomed } from './viewport.js';

interface TimelineProps extends RowContext {
  readonly rows: readonly Row[];
  readonly selected: Item | undefined;
  readonly onToggle: (row: Row) => void;
  readonly onZoom: (period: Period | undefined) => void;
  readonly onNextFailure: () => void;
}

const OVERSCAN_ROWS = 8;
const TICK_SPACING_PX = 76;
/** The selection follows the keyboard after this pause, so that a held key does not load a panel for every row. */
const SELECT_DELAY_MS = 120;

export function Timeline({ rows, selected, onToggle, onZoom, onNextFailure, ...context }: TimelineProps) {
  const { viewport, unit, critical } = context;
  const scroller = useRef<HTMLDivElement>(null);
  const axis = useRef<HTMLDivElement>(null);
  const { height } = useSize(scroller);
  const { width } = useSize(axis);
  const [top, setTop] = useState(0);
  const brush = useZoomGestures(scroller, axis, viewport, onZoom);

  // The cursor is the row that keys act on. Unlike the selection, it can be on a fold.
  const [cursorId, setCursorId] = useState(selected?.node.id);
  const cursor = rows.findIndex(({ id }) => id === cursorId);
  const wantsScroll = useRef(true);
  const pendingSelect = useRef<ReturnType<typeof setTimeout> | undefined>(undefined);
  useEffect(() => () => clearTimeout(pendingSelect.current), []);
  useLayoutEffect(() => {
    wantsScroll.current = true;
    setCursorId(selected?.node.id);
    return () => clearTimeout(pendingSelect.current);
  }, [selected?.node.id]);
  // Scrolls only after the cursor was moved, so that a live update leaves the scroll position alone.
  useEffect(() => {
    if (!wantsScroll.current || cursor === -1 || scroller.current === null) return;
    wantsScroll.current = false;
    scrollToRow(scroller.current, cursor);
  });

  // Rows that appear or disappear above the view must not move what the user is reading.
  const previousRows = useRef(rows);
  useLayoutEffect(() => {
    const before = Math.floor(top / ROW_HEIGHT);
    const anchor = previousRows.current[before]?.id;
    const after = rows.findIndex(({ id }) => id === anchor);
    previousRows.current = rows;
    if (top === 0 || after === -1 || after === before) return;
    scroller.current!.scrollTop = top + (after - before) * ROW_HEIGHT;
    setTop(scroller.current!.scrollTop);
  }, [rows]);

  const moveTo = (row: Row | undefined, delayMs = SELECT_DELAY_MS): void => {
    if (row === undefined) return;
    const { id, entry } = row;
    wantsScroll.current = true;
    setCursorId(id);
    clearTimeout(pendingSelect.current);
    if (isFold(entry)) return;
    if (delayMs === 0) select(entry.node);
    else pendingSelect.current = setTimeout(select, delayMs, entry.node);
  };
  const activate = (row: Row): void => {
    moveTo(row, 0);
    if (isFold(row.entry)) onToggle(row);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const row = rows[cursor];
    const by = (step: number) => () => moveTo(rows[Math.min(Math.max(cursor + step, 0), rows.length - 1)]);
    const zoom = (factor: number) => () => onZoom(zoomed(viewport, factor, centreOf(viewport, row?.entry)));
    const page = Math.floor(height / ROW_HEIGHT) - 1;
    const actions: Readonly<Record<string, () => unknown>> = {
      ArrowDown: by(1),
      ArrowUp: by(-1),
      j: by(1),
      k: by(-1),
      PageDown: by(page),
      PageUp: by(-page),
      Home: by(-rows.length),
      End: by(rows.length),
      ArrowRight: () =>
        event.shiftKey
          ? onZoom(panned(viewport, 0.25))
          : row?.isOpen === false
            ? onToggle(row)
            : row?.isOpen && by(1)(),
      ArrowLeft: () =>
        event.shiftKey ? onZoom(panned(viewport, -0.25)) : row?.isOpen ? onToggle(row) : moveTo(row?.parent),
      Enter: () => row && activate(row),
      '+': zoom(2),
      '=': zoom(2),
      '-': zoom(1 / 2),
      0: () => onZoom(undefined),
      z: () => row && onZoom(fitted(viewport.scale, row.entry)),
      f: onNextFailure,
    };
    const action = actions[event.key];
    if (action === undefined || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    event.stopPropagation();
    action();
  };

  const first = Math.max(0, Math.floor(Math.min(top, rows.length * ROW_HEIGHT - height) / ROW_HEIGHT) - OVERSCAN_ROWS);
  const end = Math.min(rows.length, first + Math.ceil(height / ROW_HEIGHT) + 2 * OVERSCAN_ROWS);
  const shown = Array.from({ length: end - first }, (_, i) => first + i);
  // `aria-activedescendant` must name an element that exists.
  if (cursor >= end) shown.push(cursor);
  else if (cursor !== -1 && cursor < first) shown.unshift(cursor);
  const ticks = ticksOf(viewport, TICK_SPACING_PX / Math.max(width, 1));

  return (
    <div class={`timeline ${unit === undefined ? '' : 'has-cost'} ${viewport.period === undefined ? '' : 'is-zoomed'}`}>
      <div class="timeline-head" aria-hidden="true">
        <span>Step</span>
        <div class="lane" ref={axis}>
          <Axis viewport={viewport} ticks={ticks} />
        </div>
        <span class="figure">Duration</span>
        {unit !== undefined && <span class="figure">{unit === 'usd' ? 'Cost' : unit}</span>}
      </div>
      <div class="timeline-body">
        <Grid viewport={viewport} ticks={ticks} brush={brush} />
        <div
          class="timeline-rows"
          ref={scroller}
          role="tree"
          aria-label="Tasks and steps"
          aria-activedescendant={cursor === -1 ? undefined : `row-${cursor}`}
          tabIndex={0}
          data-row
          onKeyDown={onKeyDown}
          onScroll={({ currentTarget }) => setTop(currentTarget.scrollTop)}
        >
          <div role="none" style={{ height: `${rows.length * ROW_HEIGHT}px` }}>
            {shown.map((index) => {
              const row = rows[index]!;
              return (
                <TimelineRow
                  key={row.id}
                  {...context}
                  row={row}
                  index={index}
                  laneWidth={width}
                  isSelected={row.entry === selected}
                  isCursor={index === cursor}
                  onActivate={() => activate(row)}
                  onToggle={() => onToggle(row)}
                  onFit={() => onZoom(fitted(viewport.scale, row.entry))}
                />
              );
            })}
          </div>
        </div>
        {rows.length === 0 && <p class="timeline-empty soft">No step matches.</p>}
      </div>
      <Legend tree={context.tree} hasIdle={viewport.scale.idle.length > 0} hasCriticalPath={critical !== undefined} />
    </div>
  );
}

/** A nearby row moves just into view, and a distant one to the middle. */
function scrollToRow(scroller: HTMLElement, index: number): void {
  const { scrollTop, clientHeight } = scroller;
  const top = index * ROW_HEIGHT;
  const nearest = Math.min(Math.max(scrollTop, top + ROW_HEIGHT - clientHeight), top);
  scroller.scrollTop = Math.abs(nearest - scrollTop) > 2 * ROW_HEIGHT ? top - clientHeight / 2 : nearest;
}
