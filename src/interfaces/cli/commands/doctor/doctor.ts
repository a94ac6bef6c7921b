// `muster doctor`: checks the settings, RabbitMQ, Redis, PostgreSQL and the fleet, and prints each problem with its
// effect and remedy. It tests each server by using it, and leaves nothing behind. If one server is unreachable, the others are still checked.

import type { Redis } from 'ioredis';
import { keysFor } from '../../../../app/catalog.js';
import type { Partitions } from '../../../../app/client/partitions.js';
import { redisStores, type Stores } from '../../../../app/stores.js';
import { openBus } from '../../../../base/bus/bus.js';
import { dial } from '../../../../base/bus/dial.js';
import type { Bus } from '../../../../base/bus/port.js';
import { channelMax } from '../../../../base/bus/socket.js';
import { deadLetterQueue, malformedQueue, taskQueue, unroutedQueue } from '../../../../base/bus/topology.js';
import { errorMessage, errorRecord } from '../../../../base/errors/record.js';
import { clientTls, isMissingRoot } from '../../../../base/net/tls.js';
import { type PostgresAddress, parsePostgresUrl } from '../../../../base/postgres/address.js';
import { openPostgres, type Postgres } from '../../../../base/postgres/client.js';
import { PRIORITIES, type PriorityClass } from '../../../../base/priority.js';
import { type Config, loadConfig } from '../../../../base/process/config.js';
import { redactUrl } from '../../../../base/redis/address.js';
import { keyPrefix, openRedis, shardOf } from '../../../../base/redis/client.js';
import { isOfPool } from '../../../../core/access/identity.js';
import { isRunByManagers } from '../../../../core/queue/task/rules/of-managers.js';
import { type AgentRecord, areAllLazy, offeredNames, offers } from '../../../../core/registry/contract.js';
import { namedCapabilities, type RosterAgent, rosterOf } from '../../../../modules/tenancy/server-users/roster.js';
import { readWaits, WorkReader } from '../../../../modules/views/backlog/read.js';
import { stuckNeeds } from '../../../../modules/views/backlog/stuck.js';
import { countBy, readyTasks } from '../../../../modules/views/backlog/waits.js';
import { postgresProblems } from '../../../../modules/views/overview/postgres.js';
import { readProblems } from '../../../../modules/views/overview/problems.js';
import type { ServerProblem } from '../../../../modules/views/overview/server-rules.js';
import { readRosterFile } from '../../input/roster-file.js';
import type { Output } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { checkBroker, checkStore, readPartitions } from '../../runtime/connections.js';
import { inspectBlobs } from './blobs.js';
import { brokerTrial } from './broker-trial.js';
import { budgetFindings } from './budgets.js';
import {
  brokerFindings,
  type CapabilityInfo,
  type Finding,
  fleetFindings,
  memoryFindings,
  partitionFindings,
  storeFindings,
} from './findings.js';
import { negotiatedFindings } from './limit-findings.js';
import { checkBrokerSettings, loginFindings } from './management.js';
import { messageSizeFindings } from './message-size.js';
import { type Fleet, needsOf } from './needs.js';
import { notificationFindings } from './notifications.js';
import { postgresLoginFindings } from './postgres-login.js';
import { exitCodeOf, notChecked, Report, reportText, unlessDenied } from './report.js';
import { retentionFindings } from './retention.js';
import { hiddenFindings, storeTrial } from './store-trial.js';
import { applicationFindings, traceFindings } from './traces.js';
import { upgradeFindings } from './upgrade.js';

const TIMEOUT_MS = 4000;
const MAX_LOCKS = 1000;
/** RabbitMQ may take seconds to create a quorum queue. */
const TRIAL_MS = 8000;
const NODES_UNCHECKED = notChecked(
  'store cluster',
  'this login may not call CLUSTER NODES, so the other nodes were not checked',
  "run 'muster access apply --redis', or check the nodes at your provider",
);

export async function doctor(output: Output, _words: Args, options: Options): Promise<number> {
  const config = loadConfig();
  const file = text(options, 'agents');
  const planned = file === undefined ? [] : readRosterFile(file).content.agents;
  const report = new Report();
  report.record('settings', settingsFinding(config));
  const { AMQP_URL, REDIS_URL } = config;
  if (AMQP_URL !== undefined && REDIS_URL !== undefined) {
    const postgres = openPostgres(config, 'muster-doctor');
    const [broker, store] = await Promise.all([
      inspectBroker(AMQP_URL, config, report),
      inspectStore(REDIS_URL, config, postgres, report),
    ]);
    try {
      const needs = needsOf(config, await fleetOf(store?.stores, planned));
      if (broker !== undefined)
        report.record('broker limits', ...negotiatedFindings(broker.version, broker.channelMax, needs));
      report.record('broker settings', ...loginFindings(config), ...(await checkBrokerSettings(config, needs)));
      await inspectPostgres(postgres, config, store, report);
      if (store !== undefined) await inspectInstallation(config, store, broker?.bus, report);
    } finally {
      store?.close();
      await Promise.all([broker?.bus.close(), postgres?.close()]);
    }
  }
  report.add(...traceFindings(config), ...applicationFindings(process.cwd()));
  const result = report.result();
  const { status, findings, unchecked } = result;
  output.result({ status, findings, unchecked }, () => reportText(result));
  return exitCodeOf(result);
}

/** The online agents, and the planned ones that are not online. A pool counts as one agent until it has members. */
async function fleetOf(stores: Stores | undefined, planned: readonly RosterAgent[]): Promise<Fleet> {
  const records = ((await stores?.agents.all()) ?? []).filter(({ status }) => status !== 'offline');
  const online = rosterOf(records).agents;
  const isOnline = ({ id, pool }: RosterAgent): boolean =>
    online.some((agent) => (pool ? isOfPool(id, agent.id) : agent.id === id));
  const offered = offeredNames(records);
  return {
    agents: [...online, ...planned.filter((agent) => !isOnline(agent))],
    capabilities: [...new Set([...offered, ...namedCapabilities(planned)])],
    lazy: [...new Set(offered)].filter((name) => isLazy(records, name)),
    managers: (await stores?.agents.managers())?.length ?? 0,
  };
}

const isLazy = (agents: readonly AgentRecord[], capability: string): boolean =>
  areAllLazy(agents.filter((agent) => offers(agent, capability)));

async function inspectPostgres(
  postgres: Postgres | undefined,
  config: Config,
  store: OpenStores | undefined,
  report: Report,
): Promise<void> {
  if (postgres === undefined) return report.record('PostgreSQL');
  // With Redis, its problems are among those of the installation.
  if (store === undefined) report.add(...(await postgresProblems(postgres)).map(findingOf));
  if (report.has('PostgreSQL')) return;
  report.record('PostgreSQL', await postgresVersion(postgres), ...(await postgresLoginFindings(postgres, config)));
  const { rootCertificate: file, tls } = parsePostgresUrl(config.MUSTER_POSTGRES_URL!) as PostgresAddress;
  if (tls && isMissingRoot(file))
    report.add({
      check: 'PostgreSQL certificate',
      level: 'note',
      cause: `the sslrootcert file ${file} does not exist`,
      effect: "the certificate is verified with MUSTER_POSTGRES_CA, MUSTER_TLS_CA or Node's CAs",
      next: 'provide the file, or remove the parameter',
    });
}

async function inspectInstallation(
  config: ReturnType<typeof loadConfig>,
  store: OpenStores,
  bus: Bus | undefined,
  report: Report,
): Promise<void> {
  const { stores } = store;
  report.record('blobs', ...(await inspectBlobs(stores, config)));
  report.record(
    'fleet',
    ...(await unlessDenied('partitions', inspectPartitions(store))),
    ...(await unlessDenied('fleet', inspectFleet(config, store, bus))),
    ...(await notificationFindings(stores)),
    ...(await unlessDenied('retention', retentionFindings(stores))),
    ...(await budgetFindings(stores, Date.now())),
  );
  if (bus !== undefined) report.record('queues');
  report.add(...(await unlessDenied('versions', upgradeFindings(config, stores, bus))));
}

function settingsFinding(config: ReturnType<typeof loadConfig>): Finding {
  if (config.source === 'none') {
    return {
      check: 'settings',
      level: 'unreachable',
      cause: 'AMQP_URL and REDIS_URL are not set, and there is no .muster/env.json in this folder or above',
      effect: 'programs run in memory and cannot reach each other, and commands have nothing to connect to',
      next: "run 'muster up' in this folder, or set both variables",
    };
  }
  const from = config.source === 'file' ? config.file : 'the environment';
  const node = `Node ${process.versions.node}`;
  return { check: 'settings', level: 'ok', cause: `from ${from}, prefix '${config.MUSTER_PREFIX}', ${node}` };
}

interface Negotiated {
  readonly version: string;
  readonly channelMax: number;
}

/** Adds findings about RabbitMQ. Returns a connection, or undefined if RabbitMQ is unreachable. */
async function inspectBroker(
  urls: string,
  config: Config,
  report: Report,
): Promise<(Negotiated & { readonly bus: Bus }) | undefined> {
  const where = urls.split(',').map(redactUrl).join(', ');
  try {
    await checkBroker(urls);
    const bus = await openBus({
      urls: urls.split(','),
      tls: { ...clientTls(config, 'amqp') },
      name: 'muster doctor',
      openTimeoutMs: TIMEOUT_MS,
    });
    try {
      return { bus, ...(await inspectAnyNode(urls, where, config, report)) };
    } catch (error) {
      await bus.close();
      throw error;
    }
  } catch (error) {
    report.add(unreachable('broker', error, 'check AMQP_URL: host, port, user, password, virtual host'));
    return undefined;
  }
}

/** Tolerates some nodes being down. */
async function inspectAnyNode(urls: string, where: string, config: Config, report: Report): Promise<Negotiated> {
  const settings = { ...clientTls(config, 'amqp'), timeout: TIMEOUT_MS };
  const dialed = await Promise.allSettled(urls.split(',').map((url) => dial(new URL(url), settings)));
  const models = dialed.flatMap((one) => (one.status === 'fulfilled' ? [one.value.on('error', () => undefined)] : []));
  const [model] = models;
  if (model === undefined) throw (dialed[0] as PromiseRejectedResult).reason;
  const { product, version = 'of unknown version' } = model.connection.serverProperties as {
    product?: unknown;
    version?: unknown;
  };
  const [sizes, trial] = await Promise.all([
    messageSizeFindings(model, config, TIMEOUT_MS),
    brokerTrial(model, config.MUSTER_PREFIX, TRIAL_MS),
  ]).finally(() => {
    // Do not wait: a node with a memory alarm stops reading from connections that have published.
    for (const one of models) one.close().catch(() => undefined);
  });
  report.record('broker', ...brokerFindings({ where, product, version: String(version) }), ...sizes, trial);
  return { version: String(version), channelMax: channelMax(model) };
}

interface OpenStores {
  readonly redis: Redis;
  readonly stores: Stores;
  close(): void;
}

/** Adds findings about Redis. Returns its stores, or undefined if Redis is unreachable. */
async function inspectStore(
  url: string,
  config: Config,
  postgres: Postgres | undefined,
  report: Report,
): Promise<OpenStores | undefined> {
  const { MUSTER_PREFIX: prefix } = config;
  let redis: Redis | undefined;
  let partitions: Partitions | undefined;
  const close = (): void => {
    redis?.disconnect();
    partitions?.close();
  };
  try {
    await checkStore(url);
    const options = { url, tls: clientTls(config, 'redis'), prefix, name: 'muster-doctor' };
    redis = await openRedis(options);
    const keys = keysFor(keyPrefix(redis, prefix));
    const stores = redisStores({ redis, subscriber: redis, keys, postgres });
    const { info, clusterNodes } = (await stores.overviews.server())!;
    const before = Date.now();
    const [seconds, micros] = await redis.time();
    const skewMs = (before + Date.now()) / 2 - (Number(seconds) * 1000 + Number(micros) / 1000);
    // The first partition can be inspected without the others.
    partitions = await readPartitions(config, redis, postgres).catch((error) => {
      report.add(partitionsUnreachable(error));
      return undefined;
    });
    const first = shardOf(redis, prefix);
    const shards = first === undefined ? [] : [first, ...(partitions?.shards ?? [])];
    report.add(...storeFindings({ where: redactUrl(url), info, skewMs, shards }));
    const joined = partitions?.join(stores) ?? stores;
    report.add(...memoryFindings(await joined.overviews.memory()));
    report.add(...(await readProblems(joined, config)).map(findingOf));
    if (first !== undefined && clusterNodes === undefined) report.add(NODES_UNCHECKED);
    const open = (): Promise<Redis> => openRedis(options);
    report.record('store', ...(await storeTrial(redis, keys, open)), ...(await hiddenFindings(redis, keys, info)));
    return { redis, stores: joined, close };
  } catch (error) {
    close();
    report.add(unreachable('store', error, 'check REDIS_URL: host, port, user, password'));
    return undefined;
  }
}

function partitionsUnreachable(error: unknown): Finding {
  const isSetting = errorRecord(error).code === 'INVALID_CONFIG';
  return {
    check: 'partitions',
    level: 'unreachable',
    cause: errorMessage(error),
    effect: 'no agent can start',
    next: isSetting
      ? 'correct REDIS_URL, or unset MUSTER_PARTITIONS'
      : 'start the node of that partition, or a replica of it',
  };
}

function unreachable(check: string, error: unknown, next: string): Finding {
  const effect =
    check === 'broker' ? 'no tasks can be submitted or run' : 'tasks, runs and agents cannot be read or changed';
  return { check, level: 'unreachable', cause: errorMessage(error), effect, next };
}

async function inspectPartitions({ stores: { partitions } }: OpenStores): Promise<Finding[]> {
  return partitions === undefined
    ? []
    : partitionFindings(partitions.count, partitions.used, await partitions.unaware());
}

function findingOf({ check, cause, effect, next, isUnavailable }: ServerProblem): Finding {
  return { check, level: isUnavailable ? 'unreachable' : 'warning', cause, effect, next };
}

async function postgresVersion({ query, where }: Postgres): Promise<Finding> {
  const [row] = await query('SHOW server_version');
  return { check: 'PostgreSQL', level: 'ok', cause: `${row!.server_version} at ${where}` };
}

async function inspectFleet(config: Config, { stores }: OpenStores, bus: Bus | undefined): Promise<Finding[]> {
  const prefix = config.MUSTER_PREFIX;
  const [work, locks] = await Promise.all([
    new WorkReader().read(stores, bus === undefined ? 'unreachable' : 'ready', await readWaits(stores)),
    stores.locks.list({}, MAX_LOCKS),
  ]);
  const { nowMs, agents, paused, managers, breakers } = work;
  const stuck = stuckNeeds(work);
  const counts = new Map<string, { online: number; ready: number }>();
  const countOf = (name: string) => counts.getOrInsert(name, { online: 0, ready: 0 });
  for (const agent of agents)
    for (const { name } of agent.capabilities) countOf(name).online += agent.status === 'offline' ? 0 : 1;
  for (const [name, tasks] of countBy(work.waits, readyTasks)) countOf(name).ready = tasks;
  for (const [name, known] of counts) if (isRunByManagers(name)) known.online += managers;
  const capabilities: CapabilityInfo[] = [];
  const deadLetters: Record<string, number> = {};
  const messagesIn = async (queue: string): Promise<number> => (await bus?.inspect(queue))?.messages ?? 0;
  for (const [name, known] of [...counts].sort()) {
    capabilities.push({
      name,
      ...known,
      stuck: stuck.filter(({ capability }) => capability === name),
      isApproximate: work.backlog.isApproximate || work.backlog.isMore,
      ...(await queuesOf(bus, prefix, name)),
      ...(isLazy(agents, name) && { missing: [] }),
    });
    deadLetters[deadLetterQueue(prefix, name)] = await messagesIn(deadLetterQueue(prefix, name));
  }
  deadLetters[malformedQueue(prefix)] = await messagesIn(malformedQueue(prefix));
  return fleetFindings({
    nowMs,
    leaseMs: config.MUSTER_LEASE_MS,
    heartbeatMs: config.MUSTER_HEARTBEAT_MS,
    prefix,
    managers,
    isBrokerBlocked: work.broker === 'blocked',
    agents,
    paused: [...paused.keys()].sort(),
    parked: bus === undefined ? undefined : await messagesIn(unroutedQueue(prefix)),
    deadLetters,
    capabilities,
    breakers: breakers.filter(({ state }) => state?.state !== 'closed'),
    locks: locks.filter(({ waiting }) => waiting > 0),
  });
}

async function queuesOf(
  bus: Bus | undefined,
  prefix: string,
  capability: string,
): Promise<{ consumers: number; missing: string[] }> {
  const missing: string[] = [];
  let consumers = 0;
  if (bus === undefined) return { consumers, missing };
  for (const index of PRIORITIES.keys()) {
    const queue = taskQueue(prefix, capability, index as PriorityClass);
    const state = await bus.inspect(queue);
    if (state === undefined) missing.push(queue);
    consumers += state?.consumers ?? 0;
  }
  return { consumers, missing };
}
