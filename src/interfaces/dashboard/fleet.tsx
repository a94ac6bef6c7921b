// The fleet screen: agents, pauses, subscriptions, breakers, limits, locks, schedules and the journal of manual changes.

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { extentText } from '../../core/journal/extent.js';
import type { SubscriptionState } from '../../core/messaging/subscriptions/contract.js';
import type { Breaker } from '../../core/policies/breakers/contract.js';
import type { Limit } from '../../core/policies/limits/contract.js';
import type { Lock } from '../../core/policies/locks/contract.js';
import type { AgentRecord } from '../../core/registry/contract.js';
import { type ShownStatus, shownStatus } from '../../core/registry/stalls.js';
import type { Schedule } from '../../core/schedules/contract.js';
import type { Autonomy } from '../../modules/automation/autonomy/contract.js';
import type { Overview } from '../../modules/views/overview/contract.js';
import { versionsLine } from '../../modules/views/overview/fleet-line.js';
import type { listJournal } from '../operations/journal.js';
import type { listQueues } from '../operations/queues.js';
import { API_UNREACHABLE, get, mayOperate } from './api.js';
import { Action, Ago, ask, CloseBreaker, formatTime, PageCount, post, Status, Table } from './components.js';
import { count, duration, type Mark as MarkKind, MINUTE } from './format.js';
import { type Loaded, useLoad } from './load.js';
import { Releases } from './releases.js';
import { at } from './router.js';
import type { Page, ResponseOf } from './types.js';

export function Fleet() {
  const agents = useLoad<Page<AgentRecord>>('/agents?limit=200&schemas=false');
  const breakers = useLoad<Page<Breaker>>('/api/v1/breakers?limit=200');
  const online = agents.data?.items.filter(({ status }) => status !== 'offline') ?? [];
  const slots = online.reduce((sum, { capacity }) => sum + capacity, 0);
  const busy = online.reduce((sum, agent) => sum + Math.min(agent.in_flight, agent.capacity), 0);
  return (
    <>
      <h1>{agents.data === undefined ? 'Fleet' : `${count(online.length, 'agent')} online.`}</h1>
      {online.length > 0 && (
        <p class="soft">
          {busy} of {count(slots, 'slot')} busy. <Versions /> <AutonomyShare />
        </p>
      )}
      <Breakers breakers={breakers} />
      <Releases />
      <Agents agents={agents} />
      <Queues breakers={breakers.data?.items ?? []} online={online} />
      <Subscriptions />
      <Limits />
      <Locks />
      <Schedules />
      {mayOperate() && <Journal />}
    </>
  );
}

function Versions() {
  const { data } = useLoad<Overview>('/api/v1/overview');
  return data === undefined ? null : versionsLine(data);
}

let autonomy: { readonly at: number; readonly answer: Autonomy } | undefined;

/** The share changes slowly and the response is large, so it is fetched once a minute. */
function AutonomyShare() {
  const { data } = useLoad<Autonomy>('/api/v1/autonomy?days=7', async (address) => {
    if (autonomy === undefined || Date.now() - autonomy.at > MINUTE)
      autonomy = { at: Date.now(), answer: await get<Autonomy>(address) };
    return autonomy.answer;
  });
  if (data === undefined || data.tasks.share === null) return null;
  return (
    <>
      Of {count(data.tasks.ended, 'task')} in the last 7 days, {Math.floor(data.tasks.share * 1000) / 10}&nbsp;%
      finished without intervention.
    </>
  );
}

interface ListProps<T> {
  readonly title: string;
  readonly of: Loaded<Page<T>>;
  readonly head: Parameters<typeof Table>[0]['head'];
  readonly wide?: readonly number[];
  /** The message for an empty list. If undefined, the whole section is omitted. */
  readonly none?: string;
  readonly row: (item: T) => ComponentChildren;
  /** Shown below the table. */
  readonly children?: ComponentChildren;
}

/** A section with a table. If the API rejects the request, as it does for some roles, the section shows the reason. */
function List<T>({ title, of, head, wide, none, row, children }: ListProps<T>) {
  const items = of.data?.items ?? [];
  // The banner at the top already reports an unreachable API.
  const problem = of.data !== undefined && of.problem?.code === API_UNREACHABLE ? undefined : of.problem;
  if (items.length === 0 && none === undefined && problem === undefined) return null;
  if (of.data === undefined && problem === undefined) return null;
  return (
    <section>
      <h2>
        {title}
        <PageCount of={of.data} />
      </h2>
      {problem !== undefined && <p class="soft">{problem.message}</p>}
      {items.length === 0 ? (
        of.data !== undefined && <p class="soft">{none}</p>
      ) : (
        <Table label={title} head={head} wide={wide}>
          {items.map(row)}
        </Table>
      )}
      {of.data?.next !== undefined && <p class="soft">The list is incomplete; the command line shows all.</p>}
      {children}
    </section>
  );
}

const path = (...names: readonly string[]): string => names.map(encodeURIComponent).join('/');

function Agents({ agents }: { readonly agents: Loaded<Page<AgentRecord>> }) {
  const change = (id: string, what: string, text: string) => () =>
    post(`/api/v1/agents/${path(id, what)}`, { text, link: at(['work'], { agent: id }) }).then(agents.reload);
  const [showsOffline, setShowsOffline] = useState(false);
  const all = agents.data?.items ?? [];
  const offline = all.filter(({ status }) => status === 'offline');
  const items = [...all.filter(({ status }) => status !== 'offline'), ...(showsOffline ? offline : [])];
  return (
    <List
      title="Agents"
      of={{ ...agents, data: agents.data && { ...agents.data, items } }}
      none={all.length === 0 ? 'No agent has registered yet.' : 'No agent is online.'}
      wide={[4, 5]}
      head={['Agent', 'State', ['Slots busy', 'right'], 'Capabilities', 'Heartbeat', '']}
      row={({
        agent_id: id,
        instance,
        status,
        draining,
        stalled_since,
        capacity,
        in_flight,
        capabilities,
        last_heartbeat,
      }) => (
        <tr key={instance}>
          <th scope="row">
            <a href={at(['work'], { agent: id })} data-row>
              {id}
            </a>
          </th>
          <td>
            <Status state={stateOfAgent(shownStatus({ status, draining, stalled_since }))} />
          </td>
          <td class="right">
            {Math.min(in_flight, capacity)} of {capacity}
          </td>
          <td>{capabilities.map(({ name }) => name).join(', ')}</td>
          <td>
            <Ago at={last_heartbeat} />
          </td>
          <td class="right">
            {status === 'offline' ? null : draining ? (
              <Action label="Undrain" run={change(id, 'undrain', `${id} takes tasks again.`)} />
            ) : (
              <Action
                label="Drain…"
                confirm={`Drain ${id}? It finishes its tasks, and takes no new ones.`}
                run={change(id, 'drain', `${id} is draining.`)}
              />
            )}
          </td>
        </tr>
      )}
    >
      {offline.length > 0 && (
        <p class="actions left">
          <button type="button" aria-expanded={showsOffline} onClick={() => setShowsOffline(!showsOffline)}>
            {showsOffline ? 'Hide' : 'Show'} {count(offline.length, 'offline agent')}
          </button>
        </p>
      )}
    </List>
  );
}

function Queues({ breakers, online }: Omit<QueueStateProps, 'queue'>) {
  const queues = useLoad<ResponseOf<typeof listQueues>>('/api/v1/queues?limit=200');
  const change = (capability: string, what: string, text: string, body?: object) =>
    post(`/api/v1/queues/${path(capability, what)}`, { text, link: at(['work'], { capability }) }, body).then(
      queues.reload,
    );
  const pause = async (capability: string): Promise<void> => {
    const reason = await ask(`Reason for pausing ${capability}`);
    if (reason !== undefined) await change(capability, 'pause', `Paused ${capability}.`, { reason });
  };
  const resume = (capability: string) => () => change(capability, 'resume', `Resumed ${capability}.`);
  return (
    <List
      title="Capabilities"
      of={queues}
      wide={[3, 5]}
      head={['Capability', 'State', ['Agents', 'right'], ['Queued tasks', 'right'], 'By priority', '']}
      row={({ capability, paused, agents, classes }) => (
        <tr key={capability}>
          <th scope="row">
            <a href={at(['work'], { capability })} data-row>
              {capability}
            </a>
          </th>
          <td>
            <Status state={stateOfQueue({ queue: { capability, paused, agents }, breakers, online })} />
          </td>
          <td class="right">{agents}</td>
          <td class="right">{queuedText(classes)}</td>
          <td class="soft">
            {classes.flatMap((each) => (each.ready > 0 ? `${each.priority}: ${queuedText([each])}` : [])).join(', ')}
          </td>
          <td class="right">
            {paused ? (
              <Action label="Resume" run={resume(capability)} />
            ) : (
              <Action label="Pause…" run={() => pause(capability)} />
            )}
          </td>
        </tr>
      )}
    />
  );
}

function queuedText(classes: readonly { readonly ready: number; readonly is_more?: boolean }[]): string {
  const total = classes.reduce((sum, { ready }) => sum + ready, 0);
  return total.toLocaleString('en') + (classes.some(({ is_more }) => is_more) ? '+' : '');
}

interface QueueStateProps {
  readonly queue: { readonly capability: string; readonly paused: boolean; readonly agents: number };
  readonly breakers: readonly Breaker[];
  readonly online: readonly AgentRecord[];
}

function stateOfQueue({
  queue: { capability, paused, agents },
  breakers,
  online,
}: QueueStateProps): [MarkKind, string] {
  const open = breakers.filter(({ state }) => state !== 'closed').map(({ breaker }) => breaker);
  if (paused) return ['hold', 'paused'];
  if (open.includes(`capability:${capability}`)) return ['alert', 'breaker open'];
  const offering = online.filter(({ capabilities }) => capabilities.some(({ name }) => name === capability));
  const states = offering.map(shownStatus).filter((state) => state === 'draining' || state === 'stalled');
  // The list of agents may be incomplete.
  if (states.length > 0 && states.length === offering.length && states.length >= agents)
    return ['alert', `all agents ${[...new Set(states)].join(' or ')}`];
  if (agents === 0) return ['alert', 'no agent'];
  const some = open.filter((name) =>
    [`${capability}@`, `tenant:${capability}:`, `capability:${capability}/`].some((start) => name.startsWith(start)),
  );
  return some.length > 0 ? ['alert', `${count(some.length, 'breaker')} open`] : ['done', 'active'];
}

function Breakers({ breakers }: { readonly breakers: Loaded<Page<Breaker>> }) {
  return (
    <List
      title="Open circuit breakers"
      of={breakers}
      wide={[3, 4]}
      head={['Breaker', 'State', 'Cause', 'Next probe', '']}
      row={({ breaker, state, reason, error, tried_in_ms: inMs }) => (
        <tr key={breaker}>
          <th scope="row">{breaker}</th>
          <td>
            <Status state={['alert', state.replace('_', ' ')]} />
          </td>
          <td class="quoted">{reason ?? error?.message}</td>
          <td>
            {inMs === undefined ? 'none until closed' : inMs <= 0 ? 'with the next task' : `in ${duration(inMs)}`}
          </td>
          <td class="right">
            <CloseBreaker breaker={breaker} reload={breakers.reload} />
          </td>
        </tr>
      )}
    />
  );
}

function Subscriptions() {
  const subscriptions = useLoad<Page<SubscriptionState>>('/api/v1/subscriptions?limit=200');
  return (
    <List
      title="Subscriptions"
      of={subscriptions}
      wide={[3, 4]}
      head={['Subscription', 'State', ['Backlog', 'right'], 'Patterns', 'Last error']}
      row={({ name, patterns, backlog = 0, attended, failure }) => (
        <tr key={name}>
          <th scope="row">{name}</th>
          <td>
            <Status
              state={
                !attended
                  ? [backlog > 0 ? 'alert' : 'off', 'no subscriber']
                  : failure
                    ? ['alert', 'retrying']
                    : ['done', 'active']
              }
            />
          </td>
          <td class="right">{backlog.toLocaleString('en')}</td>
          <td>{patterns.join(', ')}</td>
          <td>
            {failure && (
              <>
                {failure.message ?? failure.code}, attempt {failure.attempt}, <Ago at={failure.at} />
              </>
            )}
          </td>
        </tr>
      )}
    />
  );
}

function Limits() {
  const limits = useLoad<Page<Limit>>('/api/v1/limits?limit=200');
  return (
    <List
      title="Limits"
      of={limits}
      head={['Limit', ['In use', 'right'], 'Rate', ['Waiting', 'right']]}
      row={({ key, concurrency, in_use: inUse, rate, waiting, paused_ms: pausedMs }) => (
        <tr key={key}>
          <th scope="row">{key}</th>
          <td class="right">
            {inUse}
            {concurrency !== undefined && ` of ${concurrency}`}
          </td>
          <td>{pausedMs === undefined ? (rate ?? 'no limit') : `paused for ${duration(pausedMs)}`}</td>
          <td class="right">{waiting.toLocaleString('en')}</td>
        </tr>
      )}
    />
  );
}

function Locks() {
  const locks = useLoad<Page<Lock>>('/api/v1/locks?limit=200');
  const free = async (lock: string): Promise<void> => {
    const reason = await ask(`Reason for releasing ${lock}. Its holder may still be working.`);
    if (reason !== undefined)
      await post(`/api/v1/locks/${path(lock)}/free`, { text: `Released the lock ${lock}.` }, { reason }).then(
        locks.reload,
      );
  };
  return (
    <List
      title="Locks"
      of={locks}
      wide={[3]}
      head={['Lock', 'Held by', 'Since', ['Waiting', 'right'], '']}
      row={({ lock, lock_mode: mode, holders, waiting, line }) => (
        <tr key={lock}>
          <th scope="row">{lock}</th>
          <td>
            {holders.map(({ agent, task, token }) => (
              <span key={token} class="counted">
                {task === undefined ? agent : <a href={at(['runs', task])}>{agent}</a>}
              </span>
            ))}
            {mode === 'shared' && <span class="soft">shared</span>}
          </td>
          <td>{holders[0] !== undefined && <Ago at={holders[0].since} />}</td>
          <td class="right" title={line.map(({ agent, task }) => agent || task).join(', ')}>
            {waiting}
            {line[0]?.agent && <span class="soft">, next {line[0].agent}</span>}
          </td>
          <td class="right">
            <Action label="Release…" run={() => free(lock)} />
          </td>
        </tr>
      )}
    />
  );
}

function Schedules() {
  const schedules = useLoad<Page<Schedule>>('/api/v1/schedules?limit=200');
  const done = { run: 'Ran', pause: 'Paused', resume: 'Resumed' };
  const change = (name: string, what: keyof typeof done, capability: string) => () =>
    post(`/api/v1/schedules/${path(name, what)}`, {
      text: `${done[what]} the schedule ${name}.`,
      link: at(['work'], { capability }),
    }).then(schedules.reload);
  return (
    <List
      title="Schedules"
      of={schedules}
      wide={[2, 3, 5]}
      head={['Schedule', 'Task', 'When', 'Next', 'Last', '']}
      row={({ name, task, cron, every_ms: everyMs, paused, next_at: next, last_at: last, last_task: lastTask }) => (
        <tr key={name}>
          <th scope="row">{name}</th>
          <td>{task.capability}</td>
          <td class="mono">{cron ?? (everyMs !== undefined && `every ${duration(everyMs)}`)}</td>
          <td>{paused ? <Status state={['hold', 'paused']} /> : next !== undefined && formatTime(next)}</td>
          <td>
            {last !== undefined &&
              (lastTask === undefined ? (
                <Ago at={last} />
              ) : (
                <a href={at(['runs', lastTask])}>
                  <Ago at={last} />
                </a>
              ))}
          </td>
          <td class="right">
            <Action label="Run now" run={change(name, 'run', task.capability)} />{' '}
            <Action
              label={paused ? 'Resume' : 'Pause'}
              run={change(name, paused ? 'resume' : 'pause', task.capability)}
            />
          </td>
        </tr>
      )}
    />
  );
}

function Journal() {
  const journal = useLoad<ResponseOf<typeof listJournal>>('/api/v1/journal?of=operators&limit=20');
  // The API returns the oldest first. An approval that has lapsed is no manual change.
  const items = journal.data?.items.filter(({ details }) => details?.lapse === undefined).toReversed();
  return (
    <List
      title="Latest manual changes"
      of={items === undefined ? journal : { ...journal, data: { items } }}
      none="No manual changes yet."
      wide={[4]}
      head={['Time', 'Actor', 'Action', 'Reason', 'Outcome']}
      row={({ id, at: when, actor, actor_label: label, action, object, reason, outcome, details }) => (
        <tr key={id}>
          <td>
            <Ago at={when} />
          </td>
          <td title={actor}>{label ?? actor}</td>
          <td>
            {action} <span class="mono">{object}</span> {extentText({ details })}
          </td>
          <td>{reason}</td>
          {/* Stored entries use the internal word. */}
          <td>{outcome.replace('redriven', 'replayed')}</td>
        </tr>
      )}
    />
  );
}

const AGENT_MARKS = { active: 'done', busy: 'run', draining: 'hold', stalled: 'alert', offline: 'off' } as const;

const stateOfAgent = (state: ShownStatus) => [AGENT_MARKS[state], state] as const;
