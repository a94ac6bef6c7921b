// The overview screen: current problems, their causes and the buttons that fix them.

import { useEffect, useState } from 'preact/hooks';
import { sum } from '../../base/counts.js';
import { APPROXIMATE_COUNTS } from '../../core/policies/backlog/store.js';
import { stateName } from '../../core/tasks/rules/state-names.js';
import type { CapabilityState, Need, NeedKind, Overview } from '../../modules/views/overview/contract.js';
import { fleetLine } from '../../modules/views/overview/fleet-line.js';
import { recount } from './approvals/count.js';
import { Action, Ago, CloseBreaker, Command, Count, Elapsed, Mark, post, Table, WithData } from './components.js';
import { count, duration, type Mark as MarkKind } from './format.js';
import { useLoad } from './load.js';
import { at } from './router.js';
import { Totals } from './totals.js';
import { type Filter, queryOf } from './work/filters.js';

/** How many items of each kind are shown before the list is expanded. */
const MAX_SHOWN = 3;

const MARKS: Readonly<Record<NeedKind, MarkKind>> = {
  server_away: 'alert',
  no_manager: 'alert',
  manager_late: 'alert',
  failures: 'dead',
  workflow_mismatch: 'alert',
  workflow_held: 'hold',
  version_missing: 'alert',
  release_stranded: 'alert',
  tags_missing: 'alert',
  no_agent: 'alert',
  stalled: 'alert',
  agents_unavailable: 'alert',
  hung: 'alert',
  crashing: 'alert',
  backlog_full: 'alert',
  outage: 'hold',
  server_degraded: 'alert',
  breaker_open: 'alert',
  lock_wait: 'hold',
  trigger_stopped: 'alert',
  trigger_unread: 'alert',
  trigger_waiting: 'hold',
  notification_failing: 'alert',
  reply_failing: 'alert',
  no_subscriber: 'alert',
  subscription_failing: 'alert',
  tool_errors: 'alert',
  paused: 'hold',
  limit_blocked: 'hold',
  tenant_spent: 'hold',
  approval: 'ask',
  session_action: 'ask',
  vote: 'ask',
};

export function Now() {
  const overview = useLoad<Overview>('/api/v1/overview');
  // The navigation bar must agree with this screen.
  useEffect(() => overview.data && recount(), [overview.data?.total]);
  return (
    <WithData of={overview} title="Now">
      {(data) => (
        <>
          <h1>{headline(data)}</h1>
          <p class="soft">{fleet(data)}</p>
          {data.counts_are_approximate && <p class="soft">{APPROXIMATE_COUNTS}</p>}
          <Totals overview={data} />
          <Needs overview={data} reload={overview.reload} />
          <Capabilities overview={data} />
        </>
      )}
    </WithData>
  );
}

function headline({ total }: Overview): string {
  if (total === 0) return 'Nothing needs attention.';
  return total === 1 ? '1 item needs attention.' : `${total.toLocaleString('en')} items need attention.`;
}

const fleet = (overview: Overview): string =>
  overview.agents.online === 0 ? 'No agent is online.' : fleetLine(overview);

function Needs({ overview, reload }: { readonly overview: Overview; readonly reload: () => void }) {
  const [opened, setOpened] = useState<readonly NeedKind[]>([]);
  if (overview.needs.length === 0) return null;
  return (
    <ul class="rows" aria-label="Needs attention">
      {[...Map.groupBy(overview.needs, ({ kind }) => kind)].flatMap(([kind, all]) => {
        const isOpen = opened.includes(kind) || all.length <= MAX_SHOWN + 1;
        const shown = isOpen ? all : all.slice(0, MAX_SHOWN);
        const hidden = all.length - shown.length + (overview.more[kind] ?? 0);
        return [
          ...shown.map((need) => <NeedRow key={idOf(need)} need={need} reload={reload} />),
          hidden > 0 && (
            <li key={`${kind} more`} class="more">
              {isOpen ? (
                `and ${hidden.toLocaleString('en')} more like these`
              ) : (
                <button type="button" onClick={() => setOpened([...opened, kind])}>
                  Show {hidden.toLocaleString('en')} more like these
                </button>
              )}
            </li>
          ),
        ];
      })}
    </ul>
  );
}

const idOf = ({ kind, fingerprint, capability, task, key, breaker, action, vote, title }: Need): string =>
  [kind, fingerprint, capability, task, key, breaker, action, vote, title].join(' ');

function NeedRow({ need, reload }: { readonly need: Need; readonly reload: () => void }) {
  const { kind, title, detail, note, since, last_at: lastAt } = need;
  return (
    <li class="need">
      <Mark kind={MARKS[kind]} />
      <div>
        <h2>{title}</h2>
        {detail !== undefined && <p class="quoted">{detail}</p>}
        <p class="soft">
          {lastAt !== undefined ? (
            <>
              Last <Ago at={lastAt} />.{' '}
            </>
          ) : (
            since !== undefined && (
              <>
                For <Elapsed from={since} />.{' '}
              </>
            )
          )}
          {note}
        </p>
      </div>
      <div class="actions">
        <Repair need={need} reload={reload} />
      </div>
    </li>
  );
}

/** The buttons for an item, or the command that fixes it. The rows move, so each action first names its object. */
function Repair({ need, reload }: { readonly need: Need; readonly reload: () => void }) {
  const { kind, fingerprint, capability = '', task = '', breaker = '', vote = '', trigger = '', command } = need;
  const doing = (path: string, text: string, link?: string) => () => post(path, { text, link }).then(reload);
  switch (kind) {
    case 'failures':
      return <ViewLink to={at(['failures', fingerprint ?? ''])} label="Inspect and replay" />;
    case 'release_stranded':
      return <ViewLink to={at(['fleet'])} label="View releases" />;
    case 'tags_missing':
    case 'no_agent':
    case 'stalled':
    case 'agents_unavailable':
    case 'hung':
      return <ViewLink to={urlOfTasks(need)} />;
    case 'crashing':
      return (
        <>
          <ViewLink to={at(['runs', task])} label="View the task" />
          <Action
            label="Cancel the task…"
            confirm={`Cancel the task ${task}?`}
            run={doing(`/api/v1/tasks/${encodeURIComponent(task)}/cancel`, `Cancelled ${task}.`, at(['runs', task]))}
          />
        </>
      );
    case 'workflow_mismatch':
    case 'workflow_held':
    case 'version_missing':
    case 'outage':
      return (
        <>
          <code>{command}</code>
          <ViewLink to={at(['runs', task])} label="View an example" />
        </>
      );
    case 'no_subscriber':
    case 'subscription_failing':
      return <ViewLink to={at(['fleet'])} label="View subscriptions" />;
    case 'tool_errors':
      return <ViewLink to={at(['work'], { capability, text: 'tool error' })} />;
    case 'paused':
      return (
        <Action
          label="Resume…"
          confirm={`Resume ${capability}?`}
          run={doing(
            `/api/v1/queues/${encodeURIComponent(capability)}/resume`,
            `Resumed ${capability}.`,
            at(['work'], { capability }),
          )}
        />
      );
    case 'breaker_open':
      return (
        <>
          <ViewLink to={need.filter === undefined ? at(['fleet']) : urlOfTasks(need)} />
          <CloseBreaker breaker={breaker} reload={reload} />
        </>
      );
    case 'approval':
      return <ViewLink to={at(['runs', task])} label="Review" />;
    case 'trigger_stopped':
      return (
        <>
          <ViewLink to={at(['runs', task])} />
          <Action
            label="Resume…"
            confirm={`Resume the trigger ${trigger}?`}
            run={doing(`/api/v1/triggers/${encodeURIComponent(trigger)}/resume`, `Resumed the trigger ${trigger}.`)}
          />
        </>
      );
    case 'lock_wait':
      return (
        <>
          {task !== '' && <ViewLink to={at(['runs', task])} label="View the holder" />}
          <ViewLink to={at(['fleet'])} label="View locks" />
        </>
      );
    case 'session_action':
      return <ViewLink to={at(['sessions', need.session ?? ''])} label="Review" />;
    case 'vote':
      return <ViewLink to={at(['votes', vote])} />;
    default:
      return <code>{command}</code>;
  }
}

/** The overview counts the tasks of all tenants. */
function urlOfTasks({ filter = {} }: Need): string {
  const filters = Object.entries(filter).flatMap(([name, values]) =>
    [...new Set(name === 'state' ? values.map(stateName) : values)].map((value): Filter => [name, value]),
  );
  return at(['work'], { tenant: undefined }) + queryOf({ list: 'tasks', filters });
}

const ViewLink = ({ to, label = 'View' }: { readonly to: string; readonly label?: string }) => (
  <a class="button" href={to} data-row>
    {label}
  </a>
);

function Capabilities({ overview }: { readonly overview: Overview }) {
  const { capabilities, idle, agents } = overview;
  if (capabilities.length === 0 && idle.length === 0)
    return agents.online === 0 ? (
      <section>
        <h2>Start your first agent</h2>
        <p class="soft">This starts the sample agents, and gives them work on a git repository.</p>
        <Command>npx muster demo</Command>
      </section>
    ) : null;
  return (
    <section>
      <h2>
        Capabilities
        <Count of={capabilities.length + idle.length} />
      </h2>
      {capabilities.length > 0 && (
        <Table
          label="Capabilities"
          wide={[4, 5, 6]}
          head={[
            'Capability',
            ['Queued tasks', 'right'],
            'Agent slots',
            'Finished, last 20 min',
            ['Completed, last min', 'right'],
            ['Typical time', 'right'],
            ['Longest wait', 'right'],
          ]}
        >
          {capabilities.map((each) => (
            <CapabilityRow key={each.capability} state={each} />
          ))}
        </Table>
      )}
      {idle.length > 0 && <p class="soft">Idle: {idle.join(', ')}.</p>}
      {capabilities.length === 0 && (
        <>
          <p>No tasks are waiting or running. Submit one:</p>
          <Command>{`npx muster submit ${idle[0]} --wait`}</Command>
        </>
      )}
    </section>
  );
}

function CapabilityRow({ state }: { readonly state: CapabilityState }) {
  const { capability, waiting, waiting_is_more: isMore, completed = [], dead = [], last_minute, typical_ms } = state;
  return (
    <tr>
      <th scope="row">
        <a href={at(['work'], { capability })} data-row>
          {capability}
        </a>
      </th>
      <td class="right">
        {waiting.toLocaleString('en')}
        {isMore && '+'}
        {state.limited !== undefined &&
          ` (${state.limited.toLocaleString('en')}${state.limited_is_more ? '+' : ''} limited)`}
      </td>
      <td>
        <Slots state={state} />
      </td>
      <td>
        <Minutes completed={completed} dead={dead} />
      </td>
      <td class="right">{last_minute?.toLocaleString('en')}</td>
      <td class="right">{typical_ms === undefined ? <span class="soft">none yet</span> : duration(typical_ms)}</td>
      <td class="right">{state.waiting_since !== undefined && <Elapsed from={state.waiting_since} />}</td>
    </tr>
  );
}

/** Larger slot counts are shown as numbers. */
const DRAWN_SLOTS = 24;

function Slots({ state }: { readonly state: CapabilityState }) {
  const { paused, agents, slots, busy, busy_with_others: others = 0 } = state;
  if (paused) return <State kind="hold">paused</State>;
  if (agents === 0) return <State kind="alert">no agent</State>;
  const words = `${Math.min(busy, slots)} of ${slots} busy${others > 0 ? `, and ${others} with other work` : ''}`;
  if (slots > DRAWN_SLOTS) return <>{words}</>;
  return (
    <>
      <svg class="slots" aria-hidden="true" width={slots * 11} height="10">
        {Array.from({ length: slots }, (_, i) => (
          <rect
            key={i}
            x={i * 11 + 0.5}
            y="0.5"
            width="9"
            height="9"
            rx="1.5"
            class={i < busy ? 'busy' : i < busy + others ? 'other' : ''}
          />
        ))}
      </svg>{' '}
      <span class="soft">{words}</span>
    </>
  );
}

const State = ({ kind, children }: { readonly kind: MarkKind; readonly children: string }) => (
  <span class={`state ${kind}`}>
    <Mark kind={kind} /> {children}
  </span>
);

const BAR = { width: 6, height: 22 };

function Minutes({ completed, dead }: { readonly completed: readonly number[]; readonly dead: readonly number[] }) {
  const max = Math.max(1, ...completed.map((done, i) => done + (dead[i] ?? 0)));
  const total = sum(completed);
  const died = sum(dead);
  const words = `${count(total, 'task')} completed${died === 0 ? '' : `, ${died.toLocaleString('en')} failed`}`;
  const tall = (number: number): number => (number === 0 ? 0 : Math.max(2, (number / max) * BAR.height));
  return (
    <svg class="minutes" role="img" aria-label={words} width={completed.length * BAR.width} height={BAR.height + 1}>
      <title>{words}</title>
      <line x1="0" x2="100%" y1={BAR.height + 0.5} y2={BAR.height + 0.5} />
      {completed.map((done, i) => {
        const [doneTall, deadTall] = [tall(done), tall(dead[i] ?? 0)];
        const bar = { x: i * BAR.width, width: BAR.width - 2 };
        return (
          <g key={i}>
            <rect {...bar} y={BAR.height - doneTall} height={doneTall} class="done" />
            <rect {...bar} y={BAR.height - doneTall - deadTall} height={deadTall} class="dead" />
          </g>
        );
      })}
    </svg>
  );
}
