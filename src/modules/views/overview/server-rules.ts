// Evaluates the status reported by RabbitMQ, Redis and its Sentinels. Pure functions; servers.ts collects the data.
import type { Config } from '../../../base/process/config.js';
import {
  FREE_MEMORY,
  type MemoryUse,
  memoryText,
  reaches,
  WARNING_PERCENT,
  WATERMARK_PERCENT,
} from '../../../base/redis/memory.js';
import { count, list } from '../../../base/wording.js';

export type Fields = Readonly<Record<string, string>>;

export interface ServerProblem {
  /** The name of the check in `muster doctor`. */
  readonly check: string;
  readonly cause: string;
  readonly effect: string;
  readonly next: string;
  /** The command that the overview suggests. Default: `muster doctor`. */
  readonly command?: string;
  /** The server that `check` names cannot be used, and `cause` is its error. */
  readonly isUnavailable?: true;
  /** The configuration of a server loses work, and `next` is a command. See lossy-servers.ts. */
  readonly losesWork?: boolean;
  /** What to do instead of `next` on a managed server, which does not accept that command. */
  readonly atProvider?: string;
}

export interface NodeMemory extends MemoryUse {
  /** Set if there are several partitions. */
  readonly partition?: number;
}

export interface RedisServer {
  /** The fields of INFO. */
  readonly info: Fields;
  /** The response to CLUSTER NODES, in a cluster that allows it. */
  readonly clusterNodes?: string | undefined;
}

export type SentinelView =
  | { readonly where: string; readonly error: string }
  | {
      readonly where: string;
      readonly primary: Fields;
      readonly replicas: readonly Fields[];
      readonly others: readonly Fields[];
    };

export interface BrokerNode {
  readonly name: string;
  readonly running: boolean;
}

/** Adds the user `default` to the URL, because redis-cli would otherwise log in with an empty user name. */
export const REDIS_CLI = 'redis-cli -u "$(echo "$REDIS_URL" | sed s,//:,//default:,)"';

const are = (names: readonly string[]): string => `${list(names)} ${names.length === 1 ? 'is' : 'are'}`;
const unique = (names: readonly string[]): string[] => [...new Set(names)].sort();

/** A restart would undo a change that is not also in the configuration file. */
const configure = (settings: string): string => `printf 'config set ${settings}\\nconfig rewrite\\n' | ${REDIS_CLI}`;

type Durability = Config['MUSTER_REDIS_DURABILITY'];

/** `nodes`: the fields of INFO of each node. A field that Redis hides is no problem. */
export function redisLosses(nodes: readonly Fields[], durability: Durability): ServerProblem[] {
  const problems: ServerProblem[] = [];
  const policy = nodes.map((info) => info.maxmemory_policy ?? 'noeviction').find((name) => name !== 'noeviction');
  if (policy !== undefined)
    problems.push({
      check: 'store eviction',
      cause: `maxmemory-policy is ${policy}`,
      effect: 'Redis deletes tasks when it runs out of memory',
      atProvider: "choose the eviction policy noeviction in the provider's settings or parameter group",
      next: configure('maxmemory-policy noeviction'),
      losesWork: true,
    });
  // A replica is no substitute: a primary that restarts empty also empties its replicas, and INFO does not show whether
  // anything prevents that. While Redis loads its append-only file, it reports that the file is off.
  if (durability === 'append-only' && nodes.some((info) => info.aof_enabled === '0' && info.loading !== '1'))
    problems.push({
      check: 'store durability',
      cause: 'the append-only file is off',
      effect: 'if Redis crashes, everything since its last snapshot is lost, also on its replicas',
      atProvider:
        "turn on the provider's append-only persistence, or declare what else keeps the data: " +
        'MUSTER_REDIS_DURABILITY=provider-replicas for automatic failover, or provider-log for a transaction log',
      next: configure('appendonly yes appendfsync always'),
      losesWork: true,
    });
  return problems;
}

/** A provider needs minutes to replace a replica after a failover, so this refuses nothing. */
export function replicaProblems(nodes: readonly Fields[], durability: Durability): ServerProblem[] {
  if (durability !== 'provider-replicas' || !nodes.some((info) => info.connected_slaves === '0')) return [];
  return [
    {
      check: 'store failover',
      cause: 'Redis has no replica',
      effect: 'work continues, but is lost if the primary fails too',
      next: 'after a failover, wait for the provider to add one; otherwise add one in its settings',
    },
  ];
}

/** For views that show only `effect` and `next`. */
export const withProviderAdvice = (problem: ServerProblem): ServerProblem =>
  problem.atProvider === undefined
    ? problem
    : {
        ...problem,
        effect: `${problem.effect}. On a managed server, ${problem.atProvider}. The command is for your own`,
      };

export function clusterProblems({ clusterNodes = '' }: RedisServer): ServerProblem[] {
  const problems: ServerProblem[] = [];
  const failed = clusterNodes.split('\n').flatMap((line) => {
    const [, address = '', flags = ''] = line.split(' ');
    return /\bfail\b/.test(flags) ? [address.split('@')[0]!] : [];
  });
  if (failed.length > 0)
    problems.push({
      check: 'store cluster',
      cause: `Redis Cluster node ${are(failed.sort())} down`,
      effect: 'another node failure may make data unavailable',
      next: 'start the node, or remove it with CLUSTER FORGET',
    });
  return problems;
}

const BEFORE_COMMAND = ':\n  ';

/** Ends with a command, which is alone on its line so that it can be copied. */
export function describeLosses(losses: readonly ServerProblem[]): string {
  const causes = losses.map(({ cause, effect }) => `${cause}: ${effect}`).join('; ');
  const managed = losses.flatMap(({ atProvider }) => atProvider ?? []);
  const repair =
    managed.length === 0 ? 'Repair it with' : `On a managed server, ${managed.join('; ')}. Repair your own with`;
  return `Cause: ${causes}. ${repair}${BEFORE_COMMAND}${[...new Set(losses.map(({ next }) => next))].join(' && ')}`;
}

/** Shows what a manager has found to processes that may see less. */
export function refusalProblems(memory: NodeMemory | undefined): ServerProblem[] {
  if (memory?.lossy === undefined) return [];
  const [cause, command = ''] = memory.lossy.split(BEFORE_COMMAND);
  return [
    {
      check: 'lossy servers',
      cause: 'The servers would lose work',
      effect: `new work is refused, and accepted work continues. ${cause} the next command`,
      next: command,
      command,
    },
  ];
}

/** The figures are not part of the cause, by which a manager recognizes a problem that it has logged. */
export function memoryProblems(memory: NodeMemory | undefined): ServerProblem[] {
  if (memory === undefined || !reaches(memory, WARNING_PERCENT)) return [];
  const redis = memory.partition === undefined ? 'Redis' : `the Redis node of partition ${memory.partition}`;
  const [cause, effect] = reaches(memory, WATERMARK_PERCENT)
    ? ['is out of memory for new work', 'new submissions are refused, and accepted work continues']
    : ['is running out of memory', `from ${WATERMARK_PERCENT}%, new submissions are refused`];
  return [
    {
      check: 'store memory',
      cause: `${redis} ${cause}`,
      effect: `it uses ${memoryText(memory)}; ${effect}`,
      next: FREE_MEMORY,
      command: 'muster purge --before 1h --dry-run',
    },
  ];
}

/** Assumes that this process can reach the primary. */
export function sentinelProblems(views: readonly SentinelView[]): ServerProblem[] {
  const problems: ServerProblem[] = [];
  const add = (cause: string, effect: string, next: string): void =>
    void problems.push({ check: 'store failover', cause, effect, next });
  const isDown = ({ flags = '' }: Fields): boolean => /[so]_down/.test(flags);
  const placeOf = ({ ip, port }: Fields): string => `${ip}:${port}`;
  const answers = views.filter((view) => 'primary' in view);
  const silent = views.filter((view) => 'error' in view);
  // A Sentinel that cannot log in sees all servers as down.
  const blind = answers.filter(({ primary }) => isDown(primary)).map(({ where }) => where);
  const seeing = answers.filter(({ primary }) => !isDown(primary));
  if (blind.length > 0)
    add(
      `Sentinel ${are(blind)} unable to reach or log in to the Redis primary`,
      'no replica may take over if the primary fails',
      'if the Redis password was changed, set it on each Sentinel: SENTINEL SET <name> auth-pass <password>',
    );
  // Sentinels may know each other under names that differ from REDIS_URL, so only one of the two lists is shown.
  const lost =
    silent.length > 0
      ? silent.map(({ where, error }) => `${where} (${error})`)
      : unique(seeing.flatMap(({ others }) => others.filter(isDown).map(placeOf)));
  if (lost.length > 0)
    add(
      `Sentinel ${are(lost)} unavailable`,
      'a failover of Redis needs a majority of the Sentinels',
      "start the Sentinel; if it was removed, run 'SENTINEL RESET *' on the others, and correct REDIS_URL",
    );
  // Sentinels permanently list a backup by `redis-cli --rdb` as a replica with port 0.
  const replicas = seeing.flatMap((view) => view.replicas).filter(({ port }) => port !== '0');
  const broken = unique(replicas.filter((one) => isDown(one) || one['master-link-status'] !== 'ok').map(placeOf));
  if (broken.length > 0)
    add(
      `Redis replica ${are(broken)} down, or not following the primary`,
      'fewer replicas can take over, and with none left Redis may refuse writes',
      "start the replica and check its masterauth; if it was removed, run 'SENTINEL RESET *' on each Sentinel",
    );
  if (seeing.length > 0 && replicas.length === 0)
    add('the Sentinels know no replica of Redis', 'nothing can take over if the primary fails', 'start a replica');
  return problems;
}

export function brokerProblems(nodes: readonly BrokerNode[]): ServerProblem[] {
  const down = nodes.filter(({ running }) => !running).map(({ name }) => name);
  // If all nodes are down, RabbitMQ is reported as unreachable instead.
  if (down.length === 0 || down.length === nodes.length) return [];
  return [
    {
      check: 'broker cluster',
      cause: `RabbitMQ node ${are(down)} down`,
      effect: `only ${nodes.length - down.length} of ${count(nodes.length, 'node')} left, and queues stop without a majority`,
      next: 'rabbitmq-diagnostics cluster_status',
    },
  ];
}
