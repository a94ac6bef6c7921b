// The one list of the installation's problems, which `muster status`, `muster doctor`, the dashboard, the managers' logs
// and the metric `muster_problems` show.

import { sum } from '../../../base/counts.js';
import type { Config } from '../../../base/process/config.js';
import { shellQuote } from '../../../base/shell-quote.js';
import { isoTime } from '../../../base/time/clock.js';
import { count, list } from '../../../base/wording.js';
import { formatProblems } from '../../../core/formats/rules.js';
import { pausesWork, type RecoveryState, STAGES } from '../../../core/ports/recovery/contract.js';
import { STALL_ADVICE } from '../../../core/registry/stalls.js';
import { failedPublish } from '../../../core/worker/outages/alarms.js';
import { latestWait } from '../../../core/worker/outages/waits.js';
import type { OutboxReading } from '../../database/outbox/state.js';
import { readOutbox } from '../../database/outbox/state.js';
import { overflowProblems, waitlistProblems } from './full-backlogs.js';
import type { OverviewStores } from './ports.js';
import { postgresProblems } from './postgres.js';
import type { ServerProblem } from './server-rules.js';
import { serverProblems } from './servers.js';

/** A shorter stall is ordinary for a handler with synchronous work. */
const LONG_STALL_MS = 10_000;
/** How long a loss of data is listed. */
const RECENT_MS = 3_600_000;
/** Longer than a usual failover. */
const LONG_WAIT_MS = 15_000;

/** The problems that take connections to other servers to find, so that a frequent caller may cache them. */
export async function probeServers(
  stores: OverviewStores,
  config: Config,
  outbox = readOutbox(config),
): Promise<ServerProblem[]> {
  const { database, overviews } = stores;
  return (
    await Promise.all([
      postgresProblems(database?.postgres, database),
      serverProblems(overviews, config),
      outbox.then(outboxProblems),
    ])
  ).flat();
}

/** Rejects with STORE_UNAVAILABLE if Redis does not respond. */
export async function readProblems(
  stores: OverviewStores,
  config: Config,
  probed: Promise<readonly ServerProblem[]> = probeServers(stores, config),
): Promise<ServerProblem[]> {
  const hasPostgres = config.MUSTER_POSTGRES_URL !== undefined;
  const formats = stores.formats.readers().then((readers) => formatProblems(readers, hasPostgres));
  const problems: ServerProblem[] = (
    await Promise.all([
      probed,
      lossProblems(stores),
      archiveProblems(stores),
      formats,
      stallProblems(stores),
      publisherProblems(stores),
      stores.tasks.overflows().then(overflowProblems),
      stores.tasks.waitlists().then(waitlistProblems),
    ])
  ).flat();
  // An unavailable server already explains why tasks wait.
  return problems.some(({ isUnavailable }) => isUnavailable)
    ? problems
    : [...problems, ...(await waitProblems(stores))];
}

/** Covers what only an agent can see, such as its own login or the application's database. */
async function waitProblems({ outageWaits }: OverviewStores): Promise<ServerProblem[]> {
  const wait = await latestWait(outageWaits);
  if (wait === undefined || wait.waitedMs < LONG_WAIT_MS) return [];
  return [
    {
      check: 'waiting tasks',
      cause: `Task ${wait.task} is waiting for a server: ${wait.error.replace(/\.$/, '')}`,
      effect: 'every task with this error repeats its call, and makes no progress',
      next: 'fix the cause, and the tasks continue automatically',
      command: `muster task why ${wait.task}`,
    },
  ];
}

async function publisherProblems({ alarms }: OverviewStores): Promise<ServerProblem[]> {
  const failed = await failedPublish(alarms);
  if (failed === undefined) return [];
  if (failed.exchange === undefined)
    return [
      {
        check: 'publisher',
        cause: `Process ${failed.process} has no connection to RabbitMQ`,
        effect: 'it can neither publish nor receive tasks, replies or events',
        next: "the process keeps reconnecting; if this persists, run 'muster doctor' on its machine",
      },
    ];
  return [
    {
      check: 'publisher',
      cause: `Process ${failed.process} cannot publish to '${failed.routingKey}' on exchange '${failed.exchange}'`,
      effect: 'RabbitMQ does not confirm these messages, so their tasks, replies or events are delayed',
      next: 'the process retries on a new channel; if this persists, check the queue with rabbitmq-queues quorum_status, and restart its leader',
    },
  ];
}

async function stallProblems({ agents }: OverviewStores): Promise<ServerProblem[]> {
  const stalled = (await agents.all()).filter(
    ({ stalled_since: since, last_heartbeat }) =>
      since !== undefined && Date.parse(last_heartbeat) - Date.parse(since) >= LONG_STALL_MS,
  );
  if (stalled.length === 0) return [];
  const names = list(stalled.map(({ agent_id }) => agent_id));
  const held = stalled.reduce((sum, { in_flight }) => sum + in_flight, 0);
  return [
    {
      check: 'stalled agent',
      cause: stalled.length === 1 ? `Agent ${names} is stalled` : `Agents ${names} are stalled`,
      effect: `a blocked event loop holds up ${count(held, 'task')}; new tasks go to other agents, or wait`,
      next: STALL_ADVICE,
      command: 'muster agent list',
    },
  ];
}

async function lossProblems({ recoveries = [], overviews, schedules }: OverviewStores): Promise<ServerProblem[]> {
  const [states, noticedAt, now] = await Promise.all([
    Promise.all(recoveries.map((store) => store.check())),
    overviews.lastLoss(),
    schedules.now(),
  ]);
  const recovering = states.filter(({ loss, stage }) => loss !== undefined && stage !== 'done').slice(0, 1);
  const lostAt = Math.max(noticedAt, ...states.map(({ surelyLostAt }) => surelyLostAt));
  const problems = recovering.map(recoveryProblem);
  if (lostAt > 0 && now < lostAt + RECENT_MS)
    problems.push({
      check: 'store loss',
      cause: `Redis lost data at ${isoTime(lostAt).slice(11, 16)} UTC`,
      effect: `accepted ${states.length > 0 ? 'plain tasks that were not archived' : 'tasks and workflows'} may be missing, or may run again`,
      next: 'check the persistence of Redis, and submit missing work again with its idempotency keys',
      command: 'muster audit',
    });
  const databaseLostAt = states[0]?.databaseLostAt ?? 0;
  if (databaseLostAt > 0 && now < databaseLostAt + RECENT_MS)
    problems.push({
      check: 'database loss',
      cause: `PostgreSQL returned to an earlier state at ${isoTime(databaseLostAt).slice(11, 16)} UTC`,
      effect: 'workflows, graphs and conversations that have lost records are held; archived work may be missing',
      next: 'check the workflows that were active then, and use synchronous replication if PostgreSQL can fail over',
      command: 'muster audit',
    });
  return [...problems, ...Array.from(new Set(states.flatMap(({ unerased }) => unerased)), erasureProblem)];
}

const erasureProblem = (tenant: string): ServerProblem => ({
  check: 'tenant erasure',
  cause: `Redis has returned to a state from before the erasure of tenant '${tenant}'`,
  effect: 'its work does not run, but its data is stored again',
  next: 'erase the tenant again',
  command: `muster tenant erase ${shellQuote(tenant)}`,
});

function recoveryProblem({ stage, checked }: RecoveryState): ServerProblem {
  const number = STAGES.indexOf(stage as never) + 1;
  const progress = `stage ${number} of ${STAGES.length} (${stage}), ${checked.toLocaleString('en-US')} checked`;
  return {
    check: 'store recovery',
    cause: 'Redis is recovering from PostgreSQL',
    effect: `${pausesWork(stage) ? 'no task starts' : 'work continues, but lists may be incomplete'}; ${progress}`,
    next: 'wait; if there is no progress, check that a manager runs and reaches PostgreSQL',
  };
}

/** Archiving normally lags by a second or two. */
const MAX_ARCHIVE_LAG_MS = 60_000;

/** Reports finished work that is not leaving Redis. */
export async function archiveProblems({ archives = [] }: Pick<OverviewStores, 'archives'>): Promise<ServerProblem[]> {
  const counts = await Promise.all(archives.map((archive) => archive.overdue(MAX_ARCHIVE_LAG_MS)));
  const overdue = sum(counts);
  if (overdue === 0) return [];
  return [
    {
      check: 'archive',
      cause: `${overdue.toLocaleString('en-US')} finished ${overdue === 1 ? 'run is' : 'runs are'} overdue for the archive`,
      effect: 'Redis keeps them, and grows',
      next: 'check that a manager runs and reaches PostgreSQL; if the number falls, it is catching up',
    },
  ];
}

/** This is twice the default lease, after which another manager takes over a batch. */
const MAX_OUTBOX_LAG_MS = 30_000;

/** Reports committed work that is not leaving the outbox. */
function outboxProblems({ state, failure }: OutboxReading): ServerProblem[] {
  const about = { check: 'outbox', effect: 'tasks and events that the application has committed do not start' };
  if (failure !== undefined)
    return [
      { ...about, cause: failure, next: 'check MUSTER_OUTBOX_URL, here and on the managers', isUnavailable: true },
    ];
  if (state === undefined || state.lag_ms <= MAX_OUTBOX_LAG_MS) return [];
  const cause = `Rows have waited in the outbox for over ${MAX_OUTBOX_LAG_MS / 1000} s`;
  return [
    {
      ...about,
      cause,
      next: "unless they wait at a cap, check that a manager runs with MUSTER_OUTBOX_URL, and search its log for 'outbox'",
    },
  ];
}
