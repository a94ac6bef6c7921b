// The Charts screen. The URL holds the range, the grouping and the percentile.
import { useEffect, useMemo } from 'preact/hooks';
import type { ChartRange, Charts as Figures } from '../../../modules/views/throughput/charts/contract.js';
import { WithData } from '../components.js';
import { useLoad } from '../load.js';
import { address, at, setQuery } from '../router.js';
import './charts.css';
import { Figure, pointed } from './figure.js';
import { chartsOf, gapsOf, PERCENTILES, type View } from './model.js';

const RANGES: Readonly<Record<ChartRange, string>> = { hour: 'Hour', day: 'Day', week: 'Week' };
/** The figures change without an event, as samples are taken. */
const RELOAD_MS = 10_000;
const NO_GROUPS = 'none';

export function Charts() {
  const { query } = address.value;
  const range = query.get('range') ?? 'hour';
  const grouping = query.get('by') ?? 'capability';
  const by = grouping === NO_GROUPS ? undefined : grouping;
  const only = (by && query.get('only')) ?? undefined;
  const percentile = PERCENTILES.find((each) => each === query.get('percentile')) ?? 'p95';
  const asTable = query.get('view') === 'table';
  const loaded = useLoad<Figures>(
    `/api/v1/charts?${new URLSearchParams({ range, ...(by && { by }), ...(only !== undefined && { only }) })}`,
  );
  useEffect(() => {
    pointed.value = undefined;
    const timer = setInterval(() => document.hidden || loaded.reload(), RELOAD_MS);
    return () => clearInterval(timer);
  }, [range]);
  const { labels = [], names = [] } = loaded.data ?? {};
  const groupings = new Set([NO_GROUPS, 'capability', ...labels.map((label) => `label:${label}`), grouping]);
  return (
    <>
      <h1>Charts</h1>
      <div class="filters chart-controls">
        <div class="ranges">
          {Object.entries(RANGES).map(([name, title]) => (
            <a
              key={name}
              href={at(['charts'], { ...Object.fromEntries(query), range: name })}
              aria-current={name === range ? 'true' : undefined}
            >
              {title}
            </a>
          ))}
        </div>
        <Choice
          label="Group by"
          value={grouping}
          options={[...groupings].map((each) => [each, groupingText(each)])}
          choose={(value) => setQuery({ by: value, only: undefined }, { replace: false })}
        />
        {by !== undefined && (
          <Choice
            label="Show"
            value={only === undefined ? '' : `=${only}`}
            options={[
              ['', 'All'],
              ...[...new Set(only === undefined ? names : [...names, only])].map((name) => [`=${name}`, name] as const),
            ]}
            choose={(value) => setQuery({ only: value === '' ? undefined : value.slice(1) }, { replace: false })}
          />
        )}
        <Choice
          label="Percentile"
          value={percentile}
          options={PERCENTILES.map((each) => [each, each])}
          choose={(value) => setQuery({ percentile: value })}
        />
        <button type="button" onClick={() => setQuery({ view: asTable ? undefined : 'table' })}>
          {asTable ? 'Show as charts' : 'Show as tables'}
        </button>
      </div>
      <WithData of={loaded}>
        {(figures) => <Grid figures={figures} by={by} only={only} percentile={percentile} asTable={asTable} />}
      </WithData>
    </>
  );
}

const groupingText = (grouping: string): string =>
  grouping === NO_GROUPS ? 'Nothing' : grouping === 'capability' ? 'Capability' : grouping.replace('label:', 'Label ');

function Choice(props: {
  readonly label: string;
  readonly value: string;
  readonly options: readonly (readonly [value: string, text: string])[];
  readonly choose: (value: string) => void;
}) {
  return (
    <label>
      {props.label}
      <select value={props.value} onChange={(event) => props.choose(event.currentTarget.value)}>
        {props.options.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}

function Grid({ figures, asTable, ...view }: View & { readonly figures: Figures; readonly asTable: boolean }) {
  const charts = useMemo(() => chartsOf(figures, view), [figures, view.by, view.only, view.percentile]);
  const periods = useMemo(
    () => ({
      fromMs: Date.parse(figures.from),
      periodMs: figures.period_ms,
      count: figures.total.points.length,
      gaps: gapsOf(figures.total),
    }),
    [figures],
  );
  if (figures.total.points.every((point) => point === null))
    return (
      <p>
        Nothing has been recorded yet. API servers record these figures while they run, unless{' '}
        <code>MUSTER_FEED_LENGTH</code> is 0.
      </p>
    );
  return (
    <>
      <div class={asTable ? 'charts as-tables' : 'charts'}>
        {charts.map((chart) => (
          <Figure key={chart.title} chart={chart} periods={periods} asTable={asTable} />
        ))}
      </div>
      {periods.gaps.length > 0 && !asTable && (
        <p class="gap-note soft">Shaded periods have no data, because no API server was recording.</p>
      )}
    </>
  );
}
