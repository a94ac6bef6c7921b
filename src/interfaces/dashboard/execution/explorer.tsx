// The toolbar and the timeline of an execution. The filter is in the URL; the zoom and the open rows are not.
import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { Mark } from '../components.js';
import { count } from '../format.js';
import { address, setQuery } from '../router.js';
import { criticalPath } from './critical-path.js';
import { mainUnit, usdFormat } from './highlights.js';
import { select } from './links.js';
import { hasText, type RowOptions, revealing, rowsOf } from './rows.js';
import { type Period, scaleOf } from './scale.js';
import { Timeline } from './timeline.js';
import { type Item, isFailure, isMark } from './tree.js';
import type { LoadedExecution } from './use-execution.js';
import { centreOf, viewportOf, zoomed } from './viewport.js';

export function Explorer({ execution, tree, selected }: LoadedExecution & { readonly selected: Item | undefined }) {
  const { query } = address.value;
  const text = query.get('filter') ?? '';
  const only = query.get('only');
  const [toggled, setToggled] = useState<RowOptions['toggled']>(new Map());
  const [period, setPeriod] = useState<Period>();

  const { failures, critical, scale, usd } = useMemo(() => {
    const running = tree.items.flatMap(({ node }) => node.segments.filter(({ kind }) => kind === 'running'));
    return {
      failures: tree.items.filter(isFailure),
      critical: criticalPath(tree),
      usd: usdFormat(tree),
      scale: scaleOf(running, execution.total.duration_ms),
    };
  }, [tree]);
  const matches = useMemo(() => {
    const items = only === 'failed' ? failures : only === 'critical' ? [...critical] : undefined;
    return text.trim() === '' ? items : (items ?? tree.items).filter((item) => hasText(item, text.trim()));
  }, [tree, text, only]);
  const rows = useMemo(() => rowsOf(tree, { toggled, selected, matches }), [tree, toggled, selected, matches]);
  const viewport = useMemo(() => viewportOf(scale, period), [scale, period]);

  // A new filter must not have its matches hidden in rows that were closed before.
  useLayoutEffect(() => setToggled((old) => new Map([...old].filter(([, isOpen]) => isOpen))), [text, only]);
  useLayoutEffect(() => {
    if (selected !== undefined) setToggled((old) => revealing(old, selected));
  }, [selected?.node.id]);

  const nextFailure = (): void => {
    const next = failures.find(({ index }) => index > (selected?.index ?? -1)) ?? failures[0];
    if (next === undefined) return;
    if (matches?.includes(next) === false) setQuery({ filter: undefined, only: undefined });
    select(next.node);
  };
  // A single root stays open.
  const branches = rows.filter(({ isOpen, level }) => isOpen !== undefined && (level > 1 || tree.roots.length > 1));
  const isCollapsed = branches.every(({ isOpen }) => !isOpen);
  const toggleAll = (): void => setToggled(new Map(branches.map(({ id }) => [id, isCollapsed])));
  const place = selected === undefined ? -1 : failures.indexOf(selected);
  // Without concurrency everything is on the critical path, and marking it would say nothing.
  const isCriticalShown = critical.size > 1 && tree.items.some((item) => !critical.has(item) && !isMark(item.node));
  const toggle = (value: string, label: string) => (
    <button
      type="button"
      class="small"
      aria-pressed={only === value}
      onClick={() => setQuery({ only: only === value ? undefined : value })}
    >
      {label}
    </button>
  );
  return (
    <div class="explorer">
      <div class="explorer-tools">
        <input
          type="search"
          placeholder="Filter steps"
          aria-label="Filter steps"
          value={text}
          onInput={({ currentTarget }) => setQuery({ filter: currentTarget.value || undefined })}
        />
        {(failures.length > 0 || only === 'failed') && toggle('failed', 'Failed only')}
        {(isCriticalShown || only === 'critical') && toggle('critical', 'Critical path')}
        {failures.length > 0 && tree.items.length > 1 && (
          <button type="button" class="small" onClick={nextFailure}>
            <Mark kind="dead" /> Next failure{' '}
            <span class="soft">
              {place >= 0 && `${(place + 1).toLocaleString('en')} of `}
              {failures.length.toLocaleString('en')}
            </span>
          </button>
        )}
        <span class="soft" role="status">
          {matches !== undefined && count(matches.length, 'match', 'matches')}
        </span>
        <span class="explorer-zoom">
          {branches.length > 0 && (
            <button type="button" class="small" onClick={toggleAll}>
              {isCollapsed ? 'Expand' : 'Collapse'}
            </button>
          )}
          <button type="button" class="small" aria-label="Zoom out" onClick={() => setPeriod(zoomed(viewport, 1 / 2))}>
            −
          </button>
          <button
            type="button"
            class="small"
            aria-label="Zoom in"
            onClick={() => setPeriod(zoomed(viewport, 2, centreOf(viewport, selected)))}
          >
            +
          </button>
          <button type="button" class="small" aria-disabled={period === undefined} onClick={() => setPeriod(undefined)}>
            Fit
          </button>
        </span>
      </div>
      <Timeline
        tree={tree}
        rows={rows}
        selected={selected}
        viewport={viewport}
        critical={isCriticalShown ? critical : undefined}
        unit={mainUnit(execution.total.cost)}
        usd={usd}
        onToggle={({ id, isOpen }) => setToggled(new Map(toggled).set(id, !isOpen))}
        onZoom={setPeriod}
        onNextFailure={nextFailure}
      />
    </div>
  );
}
