// The section on releases in the fleet screen: their work, the comparison of a canary, promotion, rollback and moves.
import { useState } from 'preact/hooks';
import type { MoveReport, Release, ReleaseDetails, Side } from '../../modules/automation/releases/contract.js';
import {
  failuresText,
  moveText,
  type ReleaseRow,
  releaseText,
  rowsOf,
  stayGroups,
} from '../../modules/automation/releases/text.js';
import { call } from './api.js';
import { Action, Ago, ask, Count, post, Status, Table } from './components.js';
import { costText, count, duration, type Mark as MarkKind } from './format.js';
import { useLoad } from './load.js';
import { at } from './router.js';

const MARKS: Readonly<Record<Release['status'], MarkKind>> = {
  current: 'done',
  canary: 'run',
  standby: 'wait',
  draining: 'hold',
  stranded: 'alert',
  retired: 'off',
};
const MAX_GROUPS = 20;
const MAX_EXAMPLES = 3;

const pathOf = (name: string): string => `/api/v1/releases/${encodeURIComponent(name)}`;

const checkPercent = (text: string): string | undefined =>
  /^0*[1-9]\d? ?%?$/.test(text)
    ? undefined
    : 'Enter a whole number from 1 to 99. To give it all new work, use Promote.';

export function Releases() {
  const { data, reload } = useLoad<{ items: Release[] }>('/api/v1/releases');
  const [report, setReport] = useState<MoveReport | undefined>(undefined);
  const [showsUnused, setShowsUnused] = useState(false);
  if (data === undefined || data.items.length === 0) return null;
  const isUnused = ({ status, agents }: Release): boolean => status === 'retired' && agents === 0;
  const rows = data.items.flatMap(rowsOf);
  const unused = rows.filter(isUnused).length;
  const change = (name: string, what: string, text: string, body: object) =>
    post(`${pathOf(name)}/${what}`, { text }, body).then(reload);
  const move = async (name: string, isDryRun: boolean): Promise<void> => {
    setReport(await call<MoveReport>('POST', `${pathOf(name)}/move`, { dry_run: isDryRun }));
    reload();
  };
  const startCanary = async ({ name, capability, rollback_if }: ReleaseRow): Promise<void> => {
    const percent = await ask(`Percentage of new work for ${name}, from 1 to 99`, {
      ok: 'Start the canary',
      check: checkPercent,
    });
    if (percent !== undefined)
      await change(name, 'promote', `Started the canary of ${name}.`, {
        percent: Number.parseInt(percent, 10),
        capability,
        rollback_if,
      });
  };
  const rollBack = async ({ name, capability }: ReleaseRow): Promise<void> => {
    const reason = await ask(`Reason for rolling back ${name}`);
    if (reason !== undefined) await change(name, 'rollback', `Rolled back ${name}.`, { reason, capability });
  };
  const row = (release: ReleaseRow) => {
    const { name, label, capability, status, percent, agents, pinned, first_seen_at } = release;
    const isCurrent = status === 'current' && percent === 100;
    const takesWork = percent > 0 && (status === 'current' || status === 'canary' || status === 'standby');
    return (
      <tr key={label}>
        <th scope="row">{label}</th>
        <td class="release-state">
          <Status state={[MARKS[status], status]} /> <span class="soft">{releaseText(release)}</span>
        </td>
        <td class="right">{agents}</td>
        <td class="right">{pinned.toLocaleString('en')}</td>
        <td>
          <Ago at={first_seen_at} />
        </td>
        <td class="right">
          {!takesWork && pinned > 0 && <Action label="Move…" run={() => move(name, true)} />}{' '}
          {!isCurrent && agents > 0 && (
            <>
              <Action label="Canary…" run={() => startCanary(release)} />{' '}
              <Action
                label="Promote…"
                confirm={`Give all new work${capability ? ` of ${capability}` : ''} to ${name}?`}
                run={() => change(name, 'promote', `Promoted ${name}.`, { capability })}
              />
            </>
          )}{' '}
          {takesWork && <Action label="Roll back…" run={() => rollBack(release)} />}
        </td>
      </tr>
    );
  };
  return (
    <section>
      <h2>
        Releases
        <Count of={rows.length - (showsUnused ? 0 : unused)} />
      </h2>
      <Table
        label="Releases"
        wide={[3, 5]}
        head={['Release', 'State', ['Agents', 'right'], ['Pinned tasks', 'right'], 'First seen', '']}
      >
        {rows.filter((each) => showsUnused || !isUnused(each)).map(row)}
      </Table>
      {unused > 0 && (
        <p class="actions left">
          <button type="button" aria-expanded={showsUnused} onClick={() => setShowsUnused(!showsUnused)}>
            {showsUnused ? 'Hide' : 'Show'} {count(unused, 'unused release')}
          </button>
        </p>
      )}
      <div role="status">
        {report !== undefined && <Move report={report} apply={() => move(report.release, false)} />}
      </div>
      {data.items
        .filter(({ status }) => status === 'canary')
        .map(({ name }) => (
          <Canary key={name} name={name} />
        ))}
    </section>
  );
}

function Move({ report, apply }: { readonly report: MoveReport; readonly apply: () => Promise<void> }) {
  const groups = stayGroups(report).slice(0, MAX_GROUPS);
  return (
    <section>
      <h2>Work of {report.release}</h2>
      <p class="actions left">
        {moveText(report)}{' '}
        {report.dry_run && Object.keys(report.moved).length > 0 && <Action label="Move" main run={apply} />}
      </p>
      {groups.length > 0 && (
        <Table
          label="Tasks that stay"
          wide={[4]}
          head={['Capability', ['Tasks', 'right'], 'Why they stay', 'Examples']}
        >
          {groups.map(({ capability, message, ids }) => (
            <tr key={ids[0]}>
              <th scope="row">{capability}</th>
              <td class="right">{ids.length}</td>
              <td>{message}</td>
              <td>
                {ids.slice(0, MAX_EXAMPLES).map((id) => (
                  <div key={id}>
                    <a href={at(['runs', id])}>{id}</a>
                  </div>
                ))}
              </td>
            </tr>
          ))}
        </Table>
      )}
    </section>
  );
}

function Canary({ name }: { readonly name: string }) {
  const { data } = useLoad<ReleaseDetails>(pathOf(name));
  if (data === undefined) return null;
  const row = (capability: string, release: string, side: Side) => (
    <tr key={`${capability} ${release}`}>
      <th scope="row">{capability}</th>
      <td>{release}</td>
      <td class="right">{side.requests}</td>
      <td class="right">{failuresText(side)}</td>
      <td class="right">{side.median_ms === undefined ? '-' : duration(side.median_ms)}</td>
      <td class="right">{Object.keys(side.cost).length === 0 ? '-' : costText(side.cost)}</td>
    </tr>
  );
  return (
    <section>
      <h2>Canary {name}</h2>
      {data.comparisons.length === 0 ? (
        <p class="soft">No request has finished since the canary began.</p>
      ) : (
        <Table
          label={`Comparison of ${name}`}
          head={[
            'Capability',
            'Release',
            ['Requests', 'right'],
            ['Failed', 'right'],
            ['Median', 'right'],
            ['Cost per request', 'right'],
          ]}
        >
          {data.comparisons.flatMap(({ capability, against = '(none)', canary, current }) => [
            row(capability, name, canary),
            row(capability, against, current),
          ])}
        </Table>
      )}
    </section>
  );
}
