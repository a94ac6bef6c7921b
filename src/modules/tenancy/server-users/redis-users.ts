// Each user's Redis ACL rules: the commands of Muster's scripts and stores, on the keys that the role needs. A script
// runs with its caller's permissions. SECURITY.md describes the harm that an agent can still do within these rules.

import { hash } from 'node:crypto';
import { type Keys, keysFor } from '../../../app/catalog.js';
import { OVER_HTTP } from '../../../base/instances.js';
import { slotKey, taggedPrefix } from '../../../base/redis/slot.js';
import { approvalsGrant, destinationGrant } from '../../../core/permissions.js';
import { grantPattern } from '../../../core/queue/replies/destinations.js';
import { suffixedPattern } from '../../../core/queue/submit/tenant-names.js';
import { agentsUser, userName } from './broker-users.js';
import type { Grants, Roster, RosterAgent, RosterUser } from './roster.js';

export interface RedisUser {
  readonly name: string;
  /** The arguments of ACL SETUSER, without the password. */
  readonly rules: readonly string[];
}

/** Commands for the connection itself. */
const CONNECTION = ['ping', 'info', 'hello', 'auth', 'select', 'client|setname', 'client|id', 'time'];
const READS = [
  'exists',
  'get',
  'mget',
  'hget',
  'hmget',
  'hgetall',
  'hexists',
  'hlen',
  'hrandfield',
  'hscan',
  'lindex',
  'llen',
  'lpos',
  'lrange',
  'strlen',
];
const SET_READS = [
  'scard',
  'sismember',
  'smembers',
  'srandmember',
  'sscan',
  'zcard',
  'zcount',
  'zmscore',
  'zrange',
  'zrangebyscore',
  'zrank',
  'zrevrange',
  'zrevrangebyscore',
  'zscore',
];
const WRITES = [
  'set',
  'del',
  'unlink',
  'pexpire',
  'persist',
  'hset',
  'hsetnx',
  'hdel',
  'hincrby',
  'hincrbyfloat',
  'rpush',
  'lpop',
  'ltrim',
  'sadd',
  'srem',
  'spop',
];
const SORTED_WRITES = ['zadd', 'zrem', 'zpopmin', 'zremrangebyscore'];
const RUNNING = ['eval', 'evalsha', 'publish', 'subscribe', 'unsubscribe', 'pubsub|numsub'];
/** The commands of every role that uses the store. */
export const COMMANDS: readonly string[] = [
  ...CONNECTION,
  ...READS,
  ...SET_READS,
  ...WRITES,
  ...SORTED_WRITES,
  ...RUNNING,
];
/** Additional commands in a cluster: to find the node with the keys, and nodes that are down. */
export const CLUSTER_COMMANDS: readonly string[] = ['cluster|slots', 'cluster|nodes'];
/** Additional commands for managers and operators: scanning all keys, and the journal. */
export const MORE_COMMANDS: readonly string[] = [
  'multi',
  'exec',
  'scan',
  'zscan',
  'pubsub|channels',
  'xadd',
  'xrange',
  'xrevrange',
  'xlen',
  'xtrim',
  'xread',
  'rename',
  'zremrangebyrank',
  'config|get',
  'acl|whoami',
];

type KeyName = Exclude<keyof Keys, 'prefix'>;
/** Keys that agents and clients may not change: operator, manager and access control data. */
const NOT_FOR_AGENTS: readonly KeyName[] = [
  ...(['journal', 'journalHead', 'accessKeys', 'pulse', 'epoch', 'schedule', 'schedules', 'pauses'] as const),
  ...(['keptDecisions', 'appendedDecision', 'erasure', 'streamCopy', 'streamCopier'] as const),
  ...(['letters', 'shelves', 'letter', 'edited', 'redriven', 'discarded', 'replay', 'replays'] as const),
  ...(['letterEntries', 'letterIndex', 'causes', 'causeCounts', 'causeMessages', 'unfinishedReplay'] as const),
  ...([
    'feed',
    'feedNumbers',
    'feedMissing',
    'feedSources',
    'feedSeen',
    'chartPeriod',
    'autonomy',
    'helped',
    'riskRules',
    'given',
    'trials',
    'guestTasks',
    'guestDay',
    'routing',
    'routingModes',
    'triggers',
    'triggerActivity',
    'triggerLog',
    'triggerReports',
    'retiredTriggers',
    'triggerReceipt',
    'triggerRate',
    'notifications',
    'notified',
    'blobLocation',
    'memory',
    'managerSettings',
    'addresses',
  ] as const),
];
/** The subset that they may read: the last data loss, why capabilities are paused, the blob store, and the memory. */
const READ_ONLY: readonly KeyName[] = ['epoch', 'pauses', 'blobLocation', 'memory'];
const CHANNELS: readonly KeyName[] = [
  'instanceChannel',
  'formatChannel',
  'versionChannel',
  'registryChannel',
  'breakerChannel',
  'lockChannel',
  'voteChannel',
  'votesDueChannel',
  'messageChannel',
  'conversationChannel',
  'syncChannel',
  'outputChannel',
];

/** `inCluster`: for the nodes of a Redis Cluster, where all keys have different names. */
export function redisUsers(prefix: string, { agents, users }: Roster, inCluster = false): RedisUser[] {
  const everywhere = (rulesFor: (prefix: string) => string[]): string[] => {
    if (!inCluster) return rulesFor(prefix);
    const [keys, ofPartitions] = [prefix, `${prefix}/*`].map(taggedPrefix) as [string, string];
    // The commands are the same, so allow them only once.
    const places = [...rulesFor(ofPartitions), ...clusterRules(ofPartitions)].filter((rule) => !/^[+-]/.test(rule));
    return [...rulesFor(keys), ...clusterRules(keys), ...places];
  };
  return [
    ...agents
      .filter(({ kind }) => kind === 'full')
      .map((one) => ({
        name: agentsUser(prefix, one),
        rules: everywhere((keys) => [...agent(keys, one), ...grantedRules(keys, one)]),
      })),
    // Without access, the user still exists, so that applying the roster revokes what it had before.
    ...users.map((user) => ({
      name: userName(prefix, user),
      rules:
        user.redis === false
          ? allowed([])
          : everywhere((keys) => [
              ...ROLES[user.role](keys),
              ...grantedRules(keys, user),
              ...destinationRules(keys, user),
            ]),
    })),
  ];
}

/** The cluster commands, and permission to pass the slot key to scripts. No user may write to that key. */
function clusterRules(prefix: string): string[] {
  const key = slotKey(prefix)!;
  return [...CLUSTER_COMMANDS.map((command) => `+${command}`), `(~${key} +eval +evalsha)`];
}

/** A line of an ACL file, or the arguments of ACL SETUSER. Starts with `reset`, which makes it idempotent. */
export function aclRules(user: RedisUser, password: string): string[] {
  const digest = hash('sha256', password);
  return ['reset', 'on', `#${digest}`, ...user.rules];
}

function agent(prefix: string, { id, pool }: RosterAgent): string[] {
  const all = keysFor(prefix);
  const patterns = patternsOf(all);
  // Excludes the sets of held tasks: a claim in another agent's name would have to write to that agent's set.
  const keys = new Set([...patterns].filter(([name]) => name !== 'held').map(([, pattern]) => `~${pattern}`));
  const held = patterns.get('held')!;
  // Exactly six characters, like an instance suffix: `web-*` would also match the sets of `web-admin`.
  const instance = `${id}${pool ? '-*' : ''}-??????`;
  return [
    ...keys,
    `~${all.held(instance)}`,
    // `muster mcp` claims tasks as an HTTP agent.
    `~${all.held(OVER_HTTP + instance)}`,
    ...readable(all),
    ...channels(all),
    // The agent receives the tasks that are assigned to it, and cannot assign tasks to others.
    `&${all.assignedChannel(instance)}`,
    ...allowed(COMMANDS),
    // To take over from a dead agent, a script removes the task from that agent's set. It can add tasks only to its own
    // set.
    `(~${held} +srem +scard +smembers +exists)`,
  ];
}

const grantedRules = (prefix: string, grants: Grants): string[] => [
  ...(grants.approvals === true ? [`%R~${approvalsGrant(prefix)}`] : []),
  ...scheduleRules(prefix, grants),
];

const destinationRules = (prefix: string, { destinations = [] }: RosterUser): string[] =>
  destinations.map((entry) => `%R~${destinationGrant(prefix, grantPattern(entry))}`);

/** The granted schedules, also under the names that tenants get, and the index that all schedules share. */
function scheduleRules(prefix: string, { schedules = [] }: Grants): string[] {
  if (schedules.length === 0) return [];
  const keys = keysFor(prefix);
  const names = new Set(schedules.flatMap((name) => [name, suffixedPattern(name)]));
  return [...Array.from(names, (name) => `~${keys.schedule(name)}`), `(~${keys.schedules} +zadd +zrem +zrange)`];
}

function client(prefix: string): string[] {
  const all = keysFor(prefix);
  const patterns = patternsOf(all);
  const keys = new Set([...patterns.values()].map((pattern) => `~${pattern}`));
  return [...keys, ...readable(all), ...channels(all), `&${all.assignedChannel('*')}`, ...allowed(COMMANDS)];
}

/** A client that may also append to the journal, to record what it declares at the broker. */
function provisioner(prefix: string): string[] {
  const { journal, journalHead } = keysFor(prefix);
  return [...client(prefix), `(~${journal} ~${journalHead} +xadd +hmget +hset)`];
}

function fullAccess(prefix: string): string[] {
  return [`~${prefix}:*`, `&${prefix}:*`, ...allowed([...COMMANDS, ...MORE_COMMANDS])];
}

const ROLES = { manager: fullAccess, operator: fullAccess, publisher: client, provisioner } as const;

const allowed = (commands: readonly string[]): string[] => ['-@all', ...commands.map((command) => `+${command}`)];

const readable = (keys: Keys): string[] => [
  ...READ_ONLY.map((name) => `%R~${patternOf(keys, name)}`),
  // For the status of a tenant. Other keys of an erasure hold a copy of the journal.
  `%R~${keys.erasure('*', 'last')}`,
];

const channels = (keys: Keys): string[] => [...new Set(CHANNELS.map((name) => `&${patternOf(keys, name)}`))];

function patternsOf(keys: Keys): Map<KeyName, string> {
  const names = (Object.keys(keys) as (KeyName | 'prefix')[]).filter(
    (name): name is KeyName =>
      name !== 'prefix' && name !== 'assignedChannel' && !CHANNELS.includes(name) && !NOT_FOR_AGENTS.includes(name),
  );
  return new Map(names.map((name) => [name, patternOf(keys, name)]));
}

/** The pattern for a key, or for all keys of a kind, with wildcards for its parameters. */
function patternOf(keys: Keys, name: KeyName): string {
  const made = keys[name] as string | ((...parts: string[]) => string);
  return typeof made === 'string' ? made : `${made('x', 'x', 'x').split(':').slice(0, 2).join(':')}:*`;
}
