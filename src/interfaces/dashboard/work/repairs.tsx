// The buttons that cancel, move or start all tasks of the filtered list, after a preview.
import { useRef, useState } from 'preact/hooks';
import type { RepairReport } from '../../../modules/backlog/contract.js';
import { reportLines } from '../../../modules/backlog/text.js';
import { call, mayOperate } from '../api.js';
import { Action, ask } from '../components.js';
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

export function Repairs({ filters }: { readonly filters: readonly Filter[] }) {
  const [outcome, setOutcome] = useState('');
  const [progress, setProgress] = useState<{ readonly value?: number; readonly max?: number }>();
  const isStopped = useRef(false);
  if (!mayOperate() || valuesOf(filters, 'state').some((state) => FINAL_STATES.includes(state))) return null;

  const confirmAndRun = async (path: string, ok: string, done: string, to?: string): Promise<string> => {
    const send = (body: object) => call<RepairReport>('POST', `/api/v1/backlog/${path}`, { ...body, to });
    const select = selectionOf(filters);
    const preview = await send({ select, dry_run: true });
    const forecast = reportLines(preview, done).join('\n');
    if (preview.changed === 0) return forecast;
    if ((await ask(forecast, { kind: 'sure', ok, dismiss: 'Back' })) === undefined) return '';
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
  const repair = async (...how: Parameters<typeof confirmAndRun>): Promise<void> => {
    isStopped.current = false;
    setOutcome('');
    setProgress({});
    setOutcome(await confirmAndRun(...how).finally(() => setProgress(undefined)));
  };
  const move = async (): Promise<void> => {
    const to = await ask('Move the tasks to this capability', { ok: 'Preview' });
    if (to !== undefined) await repair('move', 'Move the tasks', `moved to '${to}'`, to);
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
      {outcome !== '' && <p role="status">{outcome}</p>}
    </section>
  );
}
