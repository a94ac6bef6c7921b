// The run screen: a timeline of its tasks, with the selected task on the right.
import type { Run as RunRecord } from '../features/tasks/contract.js';
import type { RunSummary, Waterfall, WaterfallRow, WhyAnswer } from '../features/tasks/views/contract.js';
import type { WorkflowState } from '../features/workflows/contract.js';
import { get, save } from './api.js';
import { Action, Ago, Elapsed, Mark, post, Table, WithData } from './components.js';
import { criticalPath } from './critical-path.js';
import { count, isUndo, markOf } from './format.js';
import { useLoad } from './load.js';
import { Panel } from './panel/panel.js';
import { address, at, setQuery } from './router.js';
import { saved } from './saved.js';
import { Rows } from './waterfall.js';
import { nameOf, Steps, useWorkflow } from './workflow.js';

/** Larger runs are grouped by capability, and a capability's tasks are loaded on demand. */
const MAX_ROWS = 300;

export function Run() {
  const id = address.value.path[1] ?? '';
  const [run = '', key] = id.split(/\.(.*)/s);
  const capability = address.value.query.get('capability') ?? undefined;
  const step = Number(address.value.query.get('step')) || undefined;
  const path = `/api/v1/runs/${encodeURIComponent(run)}`;
  const record = useLoad<RunRecord>(path);
  const isLarge = (record.data?.total ?? 0) > MAX_ROWS;
  const isEnded = record.data !== undefined && (record.data.status === 'completed' || record.data.status === 'failed');
  const filter = isLarge && capability !== undefined ? `&capability=${encodeURIComponent(capability)}` : '';
  const rows = useLoad<Waterfall>(
    record.data === undefined || (isLarge && capability === undefined)
      ? undefined
      : `${path}/waterfall?limit=${MAX_ROWS}${filter}`,
    readRows,
  );
  // If no task is selected, show the one that is blocking the run.
  const why = useLoad<WhyAnswer>(
    key !== undefined || record.data === undefined || (isEnded && record.data.failed === 0)
      ? undefined
      : `/api/v1/tasks/${encodeURIComponent(run)}/why`,
  );
  // A standalone task has the same id as its run.
  const workflows = useWorkflow(run);
  const [workflow] = workflows.data?.items ?? [];
  const isKnown = workflows.data !== undefined || workflows.problem !== undefined;
  const single = workflow === undefined && record.data?.total !== 1 ? undefined : run;
  const chosen = key === undefined ? ((workflow === undefined ? why.data?.id : undefined) ?? single) : id;
  const others = rows.data?.rows.filter((row) => row.id !== run && !isUndo(row)) ?? [];
  return (
    <WithData of={record} title={id}>
      {(found) => (
        <>
          <h1>{workflow === undefined ? titleOf(found, rows.data) : nameOf(workflow)}</h1>
          <p class="soft">
            {workflow === undefined ? <Progress run={found} /> : <Lifetime workflow={workflow} />}
            {rows.data !== undefined && filter === '' && <CriticalPath rows={rows.data.rows} />}
          </p>
          <Labels run={found} />
          <p class="actions left">
            {!isEnded && found.total > 1 && workflow === undefined && (
              <Action label="Cancel the run" confirm run={() => post(`${path}/cancel`).then(record.reload)} />
            )}
            {saved === undefined && (
              <Action label="Save as a file" forAll run={() => save(`${path}/export`, `${run}.html`)} />
            )}
          </p>
          <div class="split">
            <div>
              {workflow !== undefined && (
                <>
                  <Steps workflow={workflow} reload={workflows.reload} />
                  <Undos rows={rows.data?.rows ?? []} />
                </>
              )}
              {isLarge && <Summary path={path} chosen={capability} />}
              {isKnown && (workflow === undefined || others.length > 0) && (
                <WithData of={rows}>{(waterfall) => <Rows waterfall={waterfall} run={run} chosen={chosen} />}</WithData>
              )}
            </div>
            {chosen !== undefined && <Panel key={`${chosen} ${step}`} task={chosen} step={step} />}
          </div>
        </>
      )}
    </WithData>
  );
}

/** The API scans a limited number of tasks per page, so a filtered page can be short even though more rows follow. */
async function readRows(path: string): Promise<Waterfall> {
  let found = await get<Waterfall>(path);
  while (found.next !== undefined && found.rows.length < MAX_ROWS) {
    const more = await get<Waterfall>(`${path}&cursor=${encodeURIComponent(found.next)}`);
    found = { ...more, rows: [...found.rows, ...more.rows] };
  }
  return found;
}

/** A standalone task is titled by its capability. */
function titleOf({ id, total }: RunRecord, waterfall: Waterfall | undefined): string {
  const [only] = waterfall?.rows ?? [];
  return total === 1 && only !== undefined ? only.capability : id;
}

function Lifetime({ workflow }: { readonly workflow: WorkflowState }) {
  const { workflow_id: id, pattern, started_at: from, completed_at: to } = workflow;
  return (
    <>
      {pattern === undefined ? 'Workflow' : 'Pattern, run as workflow'} <span class="mono">{id}</span>, started{' '}
      <Ago at={from} />
      {to !== undefined && (
        <>
          {' '}
          and took <Elapsed from={from} to={to} />
        </>
      )}
      .{' '}
    </>
  );
}

/** The state of the tasks that compensate a workflow's steps. */
function Undos({ rows }: { readonly rows: readonly WaterfallRow[] }) {
  const [undo] = rows.filter((row) => isUndo(row) && row.status !== 'cancelled').slice(-1);
  const [root] = rows;
  // After a success there is nothing to undo.
  if (undo === undefined || root?.status === 'completed') return null;
  const link = <a href={at(['runs', undo.id])}>a task</a>;
  return (
    <p class="soft">
      {undo.status === 'blocked' ? (
        <>If it fails or is cancelled, {link} undoes its steps.</>
      ) : undo.status === 'dead' ? (
        <>Its steps could not be undone: {link} is dead.</>
      ) : (
        <>
          {undo.status === 'completed' ? 'Its steps were undone' : 'Its steps are being undone'} by {link}.
        </>
      )}
    </p>
  );
}

function Progress({ run }: { readonly run: RunRecord }) {
  const { total, done, failed, submitted_at: from, finished_at: to } = run;
  const died = failed === 0 ? '' : `, ${failed.toLocaleString('en')} not completed`;
  return (
    <>
      {total === 1
        ? done === 1
          ? 'Done'
          : 'Not done'
        : `${done.toLocaleString('en')} of ${count(total, 'task')} done`}
      {died}, started <Ago at={from} />
      {to !== undefined && (
        <>
          {' '}
          and took <Elapsed from={from} to={to} />
        </>
      )}
      .{' '}
    </>
  );
}

function CriticalPath({ rows }: { readonly rows: readonly WaterfallRow[] }) {
  const way = criticalPath(rows);
  return way.length < 2 ? null : (
    <>
      Critical path: <span class="ink">{way.join(' → ')}</span>
    </>
  );
}

function Labels({ run: { labels } }: { readonly run: RunRecord }) {
  const all = Object.entries(labels);
  return all.length === 0 ? null : (
    <p class="soft">
      {all.map(([name, value]) => (
        <a key={name} class="chip" href={at(['work'], { list: 'runs', label: `${name}=${value}` })}>
          {name}: {value}
        </a>
      ))}
    </p>
  );
}

function Summary({ path, chosen }: { readonly path: string; readonly chosen: string | undefined }) {
  const summary = useLoad<RunSummary>(`${path}/summary`);
  return (
    <WithData of={summary}>
      {({ capabilities, other_capabilities: others }) => (
        <>
          <Table label="Tasks by capability" head={['Capability', ['Tasks', 'right'], 'States']}>
            {capabilities.map(({ capability, tasks, states }) => (
              <tr key={capability} class={capability === chosen ? 'chosen' : ''}>
                <th scope="row">
                  <button
                    type="button"
                    class="link"
                    aria-expanded={capability === chosen}
                    data-row
                    onClick={() => setQuery({ capability: capability === chosen ? undefined : capability })}
                  >
                    {capability}
                  </button>
                </th>
                <td class="right">{tasks.toLocaleString('en')}</td>
                <td>
                  {Object.entries(states).map(([state, number]) => {
                    const [mark, word] = markOf(state);
                    return (
                      <span key={state} class="counted">
                        <Mark kind={mark} /> {number?.toLocaleString('en')} {word}
                      </span>
                    );
                  })}
                </td>
              </tr>
            ))}
          </Table>
          {others > 0 && <p class="soft">and {count(others, 'other capability', 'other capabilities')}</p>}
          {chosen === undefined && <p class="soft">Choose a capability to see its tasks.</p>}
        </>
      )}
    </WithData>
  );
}
