// One chart: its plot, a legend with values, and the same figures as a table.
import { signal } from '@preact/signals';
import { useEffect, useRef, useState } from 'preact/hooks';
import { ErrorMessage, Table } from '../components.js';
import type { Chart } from './model.js';
import type { Periods, Plot } from './plot.js';

/** The period under the cursor, in all charts. */
export const pointed = signal<number | undefined>(undefined);

const DARK = matchMedia('(prefers-color-scheme: dark)');
const isDark = signal(DARK.matches);
DARK.addEventListener('change', () => {
  isDark.value = DARK.matches;
});

const point = (period: number | undefined): void => {
  pointed.value = period;
};

interface Props {
  readonly chart: Chart;
  readonly periods: Periods;
}

export function Figure({ chart, periods, asTable }: Props & { readonly asTable: boolean }) {
  const { title, note, headline, lines } = chart;
  return (
    <section class="chart" aria-label={title}>
      <div class="chart-head">
        <h2>{title}</h2>
        <strong>{headline}</strong>
      </div>
      <p class="soft">{note}</p>
      {lines.every(({ overall }) => overall === null || (overall === 0 && chart.kind === 'bars')) ? (
        <p class="nothing soft">None in this range</p>
      ) : asTable ? (
        <Figures chart={chart} periods={periods} />
      ) : (
        <>
          <Canvas chart={chart} periods={periods} />
          <Legend chart={chart} periods={periods} />
        </>
      )}
    </section>
  );
}

function Canvas({ chart, periods }: Props) {
  const element = useRef<HTMLDivElement>(null);
  const [library, setLibrary] = useState<typeof import('./plot.js') | 'failed'>();
  const [plot, setPlot] = useState<Plot>();
  const period = pointed.value;
  useEffect(() => {
    import('./plot.js').then(setLibrary, () => setLibrary('failed'));
  }, []);
  useEffect(() => {
    if (typeof library !== 'object') return;
    const drawn = library.draw(element.current!, chart, periods, point);
    setPlot(drawn);
    return drawn.destroy;
  }, [library, chart, periods, isDark.value]);
  useEffect(() => plot?.point(period), [plot, period]);
  if (library === 'failed') return <ErrorMessage>The chart could not be loaded. Reload the page.</ErrorMessage>;
  const last = periods.count - 1;
  const at = period ?? last;
  const move = (event: KeyboardEvent): void => {
    const to = { ArrowLeft: at - 1, ArrowDown: at - 1, ArrowRight: at + 1, ArrowUp: at + 1, Home: 0, End: last }[
      event.key
    ];
    if (to === undefined) return;
    event.preventDefault();
    point(Math.max(0, Math.min(last, to)));
  };
  const values = chart.lines.map((line) => `${line.name} ${textOf(chart, line.values[at])}`);
  return (
    <div
      ref={element}
      class="plot"
      role="slider"
      tabIndex={0}
      aria-label={`${chart.title} by period`}
      aria-valuemin={0}
      aria-valuemax={last}
      aria-valuenow={at}
      aria-valuetext={`${periodText(periods, at)}: ${values.join(', ')}`}
      onKeyDown={move}
      onBlur={() => point(undefined)}
    />
  );
}

function Legend({ chart, periods }: Props) {
  const period = pointed.value;
  return (
    <>
      <p class="legend-time soft">{period === undefined ? 'Whole range' : periodText(periods, period)}</p>
      <ul class={`legend ${chart.kind}`}>
        {chart.lines.map(({ name, colour, values, overall }) => (
          <li key={colour}>
            <svg class={colour} width="20" height="10" aria-hidden="true">
              <line x1="0" x2="20" y1="5" y2="5" />
            </svg>
            <span title={name}>{name}</span>
            <b>{textOf(chart, period === undefined ? overall : values[period])}</b>
          </li>
        ))}
      </ul>
    </>
  );
}

function Figures({ chart, periods }: Props) {
  const { title, lines } = chart;
  const newestFirst = Array.from({ length: periods.count }, (_, i) => periods.count - 1 - i);
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a box that scrolls must be reachable with the keyboard.
    <section class="figures" tabIndex={0} aria-label={`${title} as a table`}>
      <Table label={title} head={['Period', ...lines.map(({ name }) => [name, 'right'] as const)]}>
        {newestFirst.map((period) => (
          <tr key={period}>
            <th scope="row">{periodText(periods, period)}</th>
            {lines.map(({ colour, values }) => (
              <td key={colour} class="right">
                {textOf(chart, values[period])}
              </td>
            ))}
          </tr>
        ))}
      </Table>
    </section>
  );
}

const textOf = ({ format }: Chart, value: number | null | undefined): string =>
  value == null ? 'no data' : format(value);

const TIME = new Intl.DateTimeFormat('en', { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });
const DAY = new Intl.DateTimeFormat('en', { month: 'short', day: 'numeric' });

function periodText({ fromMs, periodMs, count }: Periods, period: number): string {
  const start = fromMs + period * periodMs;
  return `${DAY.format(start)}, ${TIME.format(start)} to ${period === count - 1 ? 'now' : TIME.format(start + periodMs)}`;
}
