// The buttons that cancel, move or start all tasks of the filtered list, after a preview.
import { useRef, useState } from 'preact/hooks';
import type { RepairReport } from '../../../modules/backlog/contract.js';
import { reportLines } from '../../../modules/backlog/text.js';
import { call, mayOperate } from '../api.js';
import { Action, ask, confirmed } from '../components.js';
import { maySendTo } from '../known-capability.js';
import { currentTenant } from '../scope/scope.js';
import { apiQuery, type Filter, valuesOf } from './filters.js';

/** Each request searches again, so a large repair takes a fixed number of them. */
const REQUESTS = 20;
const MIN_PER_REQUEST = 1000;
const FINAL_STATES = ['completed', 'dead', 'cancelled'];

function selectionOf(filters: readonly Filter[]): object {
  const query = apiQuery(new URLSearchParams(filters.map((filter) => [...filter])), Date.now());
  const all = (name: string) => (query.has(name) ? query.getAll(name) : undefined);
  return {
    ...Object.fromEntries(query),
    id: all('id'),
    state: all('state'),
    label: all('label'),
    requires: all('requires'),
    tenant: currentTenant(),
  };
}

/** Each request meets the refused tasks again, so only the changes add up. */
function joinReports(earlier: RepairReport, latest: RepairReport): RepairReport {
  const states = { ...earlier.states };
  for (const [state, tasks] of Object.entries(latest.states)) states[state] = (states[state] ?? 0) + tasks;
  return { ...latest, selected: earlier.selected, changed: earlier.changed + latest.changed, states };
}

interface Props {
  readonly filters: readonly Filter[];
  /** Applies the filters that are only typed, and returns all. */
  readonly apply: () => readonly Filter[];
}

export function Repairs({ filters, apply }: Props) {
  const [outcome, setOutcome] = useState<{ readonly of: string; readonly text: string }>();
  const [progress, setProgress] = useState<{ readonly value?: number; readonly max?: number }>();
  const isStopped = useRef(false);
  if (!mayOperate() || valuesOf(filters, 'state').some((state) => FINAL_STATES.includes(state))) return null;

  const confirmAndRun = async (
    shown: readonly Filter[],
    path: string,
    ok: string,
    done: string,
    to?: string,
  ): Promise<string> => {
    const send = (body: object) => call<RepairReport>('POST', `/api/v1/backlog/${path}`, { ...body, to });
    const select = selectionOf(shown);
    const preview = await send({ select, dry_run: true });
    const forecast = reportLines(preview, done).join('\n');
    if (preview.changed === 0) return forecast;
    if (!(await confirmed(forecast, ok))) return '';
    // A retry that fails again would match the next request too, and lose another attempt.
    const limit = path === 'run-now' ? undefined : Math.max(MIN_PER_REQUEST, Math.ceil(preview.changed / REQUESTS));
    const next = () => send({ select: { ...select, until: preview.until }, limit });
    let report = await next();
    while (report.left > 0 && !isStopped.current) {
      setProgress({ value: report.changed, max: preview.changed });
      report = joinReports(report, await next());
    }
    return reportLines(report, done).join('\n');
  };
  const repair = async (path: string, ok: string, done: string, to?: string): Promise<void> => {
    const shown = apply();
    if (shown.length === 0) return;
    isStopped.current = false;
    setOutcome(undefined);
    setProgress({});
    const text = await confirmAndRun(shown, path, ok, done, to).finally(() => setProgress(undefined));
    setOutcome({ of: JSON.stringify(shown), text });
  };
  const move = async (): Promise<void> => {
    const to = await ask('Move the tasks to this capability', { ok: 'Preview' });
    if (to !== undefined && (await maySendTo(to))) await repair('move', 'Move the tasks', `moved to '${to}'`, to);
  };
  const stop = async (): Promise<void> => {
    isStopped.current = true;
  };
  return (
    <section class="repairs" aria-label="Repairs">
      <div class="actions left">
        <span class="soft">All unfinished tasks that match:</span>
        <Action label="Cancel…" run={() => repair('cancel', 'Cancel the tasks', 'cancelled')} />
        <Action label="Move…" run={move} />
        <Action label="Run now…" run={() => repair('run-now', 'Run the tasks now', 'made due')} />
        {progress !== undefined && <progress aria-label="Progress of the repair" {...progress} />}
        {progress?.max !== undefined && <Action label="Stop" run={stop} />}
      </div>
      {outcome?.of === JSON.stringify(filters) && outcome.text !== '' && <p role="status">{outcome.text}</p>}
    </section>
  );
}
