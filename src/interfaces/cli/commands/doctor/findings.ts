// `muster doctor` findings about RabbitMQ, Redis and the fleet. Pure functions; doctor.ts collects the data. The levels
// ok and note need no action. A warning causes exit code 1, and unreachable causes 4.

import type { Shard } from '../../../../base/redis/client.js';
import { type MemoryUse, memoryText, reaches, WARNING_PERCENT } from '../../../../base/redis/memory.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count, list } from '../../../../base/wording.js';
import type { BreakerChange } from '../../../../core/policies/breakers/redis-store.js';
import { partyText } from '../../../../core/policies/locks/rules.js';
import type { LockState } from '../../../../core/policies/locks/store.js';
import { type AgentRecord, hasLazyQueues } from '../../../../core/registry/contract.js';
import type { Need } from '../../../../modules/views/overview/contract.js';
import { REDIS_CLI } from '../../../../modules/views/overview/server-rules.js';
import { msSince } from '../../../../modules/views/why/rules/snapshot.js';

export type Level = 'ok' | 'note' | 'warning' | 'unreachable';
export interface Finding {
  readonly check: string;
  readonly level: Level;
  readonly cause: string;
  readonly effect?: string;
  /** The remedy, usually a command. */
  readonly next?: string;
  /** `cause` is why this could not be checked, and `next` how to enable the check. */
  readonly unchecked?: true;
}

export interface BrokerInfo {
  readonly where: string;
  /** What the broker calls itself. */
  readonly product?: unknown;
  readonly version: string;
}
export interface StoreInfo {
  readonly where: string;
  /** The fields returned by INFO. */
  readonly info: Readonly<Record<string, string>>;
  /** This machine's clock minus the clock of Redis, in ms. */
  readonly skewMs: number;
  /** In a cluster: where each partition of this installation is. */
  readonly shards?: readonly Shard[];
}
export interface FleetInfo {
  readonly nowMs: number;
  readonly leaseMs: number;
  readonly heartbeatMs: number;
  readonly prefix: string;
  readonly managers: number;
  readonly isBrokerBlocked?: boolean;
  readonly agents: readonly AgentRecord[];
  readonly paused: readonly string[];
  /** The number of parked messages. undefined: RabbitMQ could not be reached. */
  readonly parked: number | undefined;
  /** The number of messages in each dead-letter queue. */
  readonly deadLetters: Readonly<Record<string, number>>;
  readonly capabilities: readonly CapabilityInfo[];
  /** Circuit breakers that are not closed. */
  readonly breakers: readonly BreakerChange[];
  /** Locks that have waiters. */
  readonly locks: readonly LockState[];
}
export interface CapabilityInfo {
  readonly name: string;
  readonly online: number;
  readonly ready: number;
  readonly isApproximate: boolean;
  readonly consumers: number;
  readonly stuck: readonly Need[];
  /** The capability's queues that do not exist. */
  readonly missing: readonly string[];
}

const MIN_BROKER_VERSION = [3, 10] as const;
const SKEW_MS = 2000;
/** A lock wait this long suggests that the holder is stuck. */
const LONG_WAIT_MS = 600_000;

export function brokerFindings({ where, product, version }: BrokerInfo): Finding[] {
  if (product === 'LavinMQ')
    return [
      {
        check: 'broker',
        level: 'warning',
        cause: `LavinMQ ${version} at ${where} is unsupported`,
        effect: 'it refuses a binding that every capability needs, so no agent can start',
        next: 'set AMQP_URL to a RabbitMQ',
      },
    ];
  const [major = 0, minor = 0, patch = 0] = version.split('.').map(Number);
  const found: Finding[] = [];
  const warn = (cause: string, effect: string, next: string): void =>
    void found.push({ check: 'broker version', level: 'warning', cause, effect, next });
  if (major < MIN_BROKER_VERSION[0] || (major === MIN_BROKER_VERSION[0] && minor < MIN_BROKER_VERSION[1])) {
    warn(
      `RabbitMQ ${version} is older than 3.10`,
      'its quorum queues may lose dead letters',
      'install a current release of RabbitMQ',
    );
  }
  if (major === 4 && minor === 2 && patch === 6)
    warn(
      'RabbitMQ 4.2.6 lets only users with the configure permission look up a queue or an exchange',
      "the logins of 'muster access apply' cannot inspect queues",
      'install RabbitMQ 4.2.7, or 4.3.3 or newer',
    );
  if (major === 4 && minor === 3 && patch === 0)
    warn(
      'RabbitMQ 4.3.0 routes messages with an empty key to the queues of other topic exchanges',
      'processes can receive messages that are not meant for them',
      "install RabbitMQ 4.3.3 or newer, and run 'rabbitmqctl enable_feature_flag all'",
    );
  const advice =
    'its developers maintain a series only for a limited time (rabbitmq.com/release-information); ' +
    'if agents without the SDK hold a message longer than 30 min, raise its consumer_timeout';
  return [
    { check: 'broker', level: 'ok', cause: `RabbitMQ ${version} at ${where} accepts the login` },
    ...found,
    { check: 'broker version', level: 'note', cause: `RabbitMQ ${version}: ${advice}` },
  ];
}

const placeOf = ({ slot, where }: Shard): string => `in slot ${slot}, at ${where}`;

/** `unaware`: agents and managers that started with fewer partitions. */
export function partitionFindings(count: number, used: number, unaware: readonly string[]): Finding[] {
  if (used >= count) return [];
  const cause = `new tasks are spread over ${used} of ${count} partitions`;
  if (unaware.length === 0)
    return [{ check: 'partitions', level: 'note', cause: `${cause}; a manager adds the others within ten seconds` }];
  return [
    {
      check: 'partitions',
      level: 'warning',
      cause: `${list(unaware)} started without MUSTER_PARTITIONS=${count}`,
      effect: cause,
      next: 'restart them with this setting',
    },
  ];
}

/** Memory above the warning level is a server problem (modules/views/overview/server-rules.ts). */
export function memoryFindings(memory: MemoryUse | undefined): Finding[] {
  if (memory === undefined || reaches(memory, WARNING_PERCENT)) return [];
  if (memory.max > 0) return [{ check: 'store memory', level: 'ok', cause: `Redis uses ${memoryText(memory)}` }];
  return [
    {
      check: 'store memory',
      level: 'note',
      cause: 'Redis has no maxmemory, or does not show it',
      effect: 'Muster cannot warn or refuse new work before the operating system kills Redis for lack of memory',
      next: 'set maxmemory to about half of the memory that Redis may use; if your provider hides it, start the managers with MUSTER_REDIS_MAX_MEMORY',
    },
  ];
}

export function storeFindings({ where, info, skewMs, shards = [] }: StoreInfo): Finding[] {
  // Dragonfly also reports a version of Redis.
  if (info.dragonfly_version !== undefined)
    return [
      {
        check: 'store',
        level: 'warning',
        cause: `Dragonfly ${info.dragonfly_version} at ${where} is unsupported`,
        effect: "by default it refuses scripts that use undeclared keys, as Muster's do",
        next: 'set REDIS_URL to a Redis 7 or newer, or a Valkey',
      },
    ];
  const version = info.redis_version ?? 'of a hidden version';
  // Valkey also reports the version of Redis that it is compatible with.
  const server = info.valkey_version === undefined ? `Redis ${version}` : `Valkey ${info.valkey_version}`;
  const found: Finding[] = [{ check: 'store', level: 'ok', cause: `${server} at ${where} accepts the login` }];
  const warn = (check: string, cause: string, effect: string, next: string): void =>
    void found.push({ check, level: 'warning', cause, effect, next });
  if (Number.parseInt(version, 10) < 7) {
    warn(
      'store version',
      `Redis ${version} is older than 7`,
      'Muster cannot run its scripts there, so nothing works',
      'install Redis 7 or newer, or Valkey',
    );
  }
  if (shards.length > 0)
    found.push({
      check: 'store shard',
      level: 'note',
      cause:
        shards.length === 1
          ? `a Redis Cluster: all data of this installation is ${placeOf(shards[0]!)}; with MUSTER_PARTITIONS it uses several nodes`
          : `a Redis Cluster with ${shards.length} partitions: ${shards.map((shard, i) => `${i} is ${placeOf(shard)}`).join('; ')}`,
    });
  if (info.role === 'slave') {
    warn('store role', 'this Redis is a replica', 'nothing can be stored', 'set REDIS_URL to its primary');
  }
  if (info.rdb_last_bgsave_status === 'err' || info.aof_last_write_status === 'err') {
    warn(
      'store disk',
      'Redis could not write to its disk',
      'it may reject writes, and after a restart recent data may be missing',
      `${REDIS_CLI} info persistence`,
    );
  }
  if (Math.abs(skewMs) > SKEW_MS) {
    const by = `${formatDuration(Math.abs(skewMs))} ${skewMs > 0 ? 'ahead of' : 'behind'}`;
    warn(
      'clock',
      `this machine's clock is ${by} the Redis clock`,
      'delays and deadlines of tasks submitted here are off by the same amount',
      'timedatectl set-ntp true',
    );
  }
  return found;
}

export function fleetFindings(seen: FleetInfo): Finding[] {
  return [managers(seen), ...agents(seen), ...capabilities(seen), ...breakers(seen), ...locks(seen), ...queues(seen)];
}

function managers({ managers: alive, agents: all }: FleetInfo): Finding {
  if (alive > 0) return { check: 'managers', level: 'ok', cause: `${count(alive, 'manager')} alive` };
  return {
    check: 'managers',
    level: 'warning',
    cause: 'no manager is alive',
    effect: `schedules do not run, ${all.some(hasLazyQueues) ? 'queues on demand are not created, ' : ''}tasks of lost agents are not rescued, and runs that other programs publish to RabbitMQ wait`,
    next: 'muster manager',
  };
}

function agents({ agents: all, nowMs, leaseMs, heartbeatMs }: FleetInfo): Finding[] {
  const offline = all.filter((agent) => agent.status === 'offline');
  const online = all.filter((agent) => agent.status !== 'offline');
  const stale = online.filter(
    (agent) => msSince(agent.last_heartbeat, nowMs) > (agent.kind === 'bus' ? heartbeatMs * 2 : leaseMs * 0.8),
  );
  const unhealthy = online.filter((agent) => agent.health_status === 'unhealthy');
  const draining = online.filter((agent) => agent.draining);
  const idsOf = (some: readonly AgentRecord[]): string =>
    list(
      some.map((agent) => agent.agent_id),
      5,
    );
  const found: Finding[] = [
    { check: 'agents', level: online.length > 0 ? 'ok' : 'note', cause: `${count(online.length, 'agent')} online` },
  ];
  const add = (some: readonly AgentRecord[], level: Level, what: string, effect: string, next: string): void => {
    if (some.length > 0)
      found.push({
        check: 'agents',
        level,
        cause: `${count(some.length, 'agent')} ${what}: ${idsOf(some)}`,
        effect,
        next,
      });
  };
  const first = (some: readonly AgentRecord[]): string => some[0]?.agent_id ?? '';
  add(
    offline,
    'warning',
    'offline without a clean shutdown',
    'their running tasks were requeued; tasks assigned to them wait',
    `muster agent show ${first(offline)}`,
  );
  add(
    stale,
    'warning',
    'without a recent heartbeat',
    'if no heartbeat arrives, their tasks are requeued',
    `muster agent show ${first(stale)}`,
  );
  add(unhealthy, 'warning', 'unhealthy', 'requests are not sent to them', `muster agent show ${first(unhealthy)}`);
  add(draining, 'note', 'draining', 'they receive no new tasks', `muster agent drain ${first(draining)} --undo`);
  return found;
}

function capabilities({ capabilities: all, nowMs }: FleetInfo): Finding[] {
  return all.flatMap((capability): Finding[] => {
    const { name, online, ready, isApproximate, consumers, missing, stuck } = capability;
    const waiting = `${isApproximate ? 'about ' : ''}${count(ready, 'task')}`;
    const found: Finding[] = [];
    if (missing.length > 0 && online > 0) {
      found.push({
        check: 'queues',
        level: 'warning',
        cause: `'${name}' has ${count(online, 'agent')} and lacks ${count(missing.length, 'queue')}, such as ${missing[0]}`,
        effect: 'tasks for those queues are parked and do not run',
        next: 'restart one of its agents, which declares them',
      });
    }
    if (ready > 0 && online === 0) {
      found.push({
        check: 'capability',
        level: 'warning',
        cause: `${waiting} of '${name}' ${ready === 1 ? 'is' : 'are'} ready, and no online agent offers it`,
        effect: 'they wait until such an agent starts',
        next: `muster task list --capability ${name} --state ready,dispatched`,
      });
    } else if (stuck.length > 0) {
      for (const { title, since, note, command } of stuck)
        found.push({
          check: 'capability',
          level: 'warning',
          cause: `${title}, for ${formatDuration(msSince(since, nowMs))}; ${count(consumers, 'consumer')}`,
          effect: 'its tasks do not run',
          next: command === 'muster doctor' ? note : `${note ?? ''} Run '${command}'`.trim(),
        });
    } else {
      found.push({
        check: 'capability',
        level: 'ok',
        cause: `'${name}': ${count(online, 'agent')} online, ${count(consumers, 'consumer')}, ${waiting} ready`,
      });
    }
    return found;
  });
}

function breakers({ breakers: open, nowMs }: FleetInfo): Finding[] {
  return open.map(({ name, state }) => ({
    check: 'breaker',
    level: 'warning',
    cause: `'${name}' has been ${state?.state === 'half_open' ? 'half open' : 'open'} for ${formatDuration(Math.max(0, nowMs - (state?.since ?? nowMs)))}`,
    effect: 'its calls are blocked, and tasks that need them wait',
    next: `muster breaker show ${name}`,
  }));
}

function locks({ locks: wanted, nowMs }: FleetInfo): Finding[] {
  return wanted.flatMap(({ lock, holders: [holder], line: [first], waiting }): Finding[] => {
    if (holder === undefined || first === undefined || nowMs - first.since < LONG_WAIT_MS) return [];
    return [
      {
        check: 'lock',
        level: 'warning',
        cause: `'${lock}' has been held by ${partyText(holder)} for ${formatDuration(nowMs - holder.since)}`,
        effect: `${count(waiting, 'waiter')}, the first for ${formatDuration(nowMs - first.since)}`,
        next: "muster lock list; if the holder hangs, free the lock with 'muster lock free'",
      },
    ];
  });
}

function queues({ paused, parked, deadLetters, prefix, isBrokerBlocked }: FleetInfo): Finding[] {
  const found: Finding[] = paused.map((capability) => ({
    check: 'paused',
    level: 'warning',
    cause: `'${capability}' is paused`,
    effect: 'its tasks wait',
    next: `muster queue resume ${capability}`,
  }));
  if (isBrokerBlocked)
    found.push({
      check: 'broker alarm',
      level: 'warning',
      cause: 'RabbitMQ is blocking publishers, because it is low on memory or disk space',
      effect: 'submissions are refused, and stored tasks are not dispatched',
      next: "run 'rabbitmq-diagnostics alarms', and give that node more memory or disk space",
    });
  if (parked !== undefined && parked > 0) {
    found.push({
      check: 'parked',
      level: 'warning',
      cause: `${count(parked, 'message')} parked in ${prefix}.unrouted`,
      effect: 'they wait for an agent that offers their capability',
      next: "check with 'muster agent list' whether an agent offers the capability, or whether its name is misspelt",
    });
  }
  const dead = Object.entries(deadLetters).filter(([, messages]) => messages > 0);
  for (const [queue, messages] of dead) {
    found.push({
      check: 'dead letters',
      level: 'warning',
      cause: `${count(messages, 'message')} in ${queue}`,
      effect: 'they failed permanently, and stay there until they are replayed or discarded',
      next: 'muster dlq groups',
    });
  }
  if (parked !== undefined && dead.length === 0) found.push({ check: 'dead letters', level: 'ok', cause: 'none' });
  return found;
}
