// Finds the Redis Cluster node that owns a partition's keys. They all hash to one slot (slot.ts), so a process needs
// only ordinary connections to that node. The owner is looked up on every connect.
import { isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import type { Redis, RedisOptions } from 'ioredis';
import { sleep, systemClock, systemRandom } from '../time/clock.js';
import type { HostPort } from './address.js';
import { DirectConnector } from './connectors.js';
import { UntracedRedis } from './untraced-redis.js';

/** A range of slots and the nodes that serve it: first the primary, then its replicas. */
export interface SlotRange {
  readonly first: number;
  readonly last: number;
  readonly nodes: readonly HostPort[];
}

/** The slot that a connection must find, and the state of the search. */
export interface SlotSearch {
  readonly slot: number;
  /** Undefined until the first server has reported whether it belongs to a cluster. */
  isCluster: boolean | undefined;
  /** The nodes that the address names. Default: the host of the connection. */
  readonly nodes?: readonly HostPort[];
  /** The owner of the slot according to the last lookup. */
  found?: HostPort;
}

/** A node whose host is down never responds. Try the next one well before the caller times out. */
const LOOKUP_TIMEOUT_MS = 1500;
const AGAIN_MS = 500;
/**
 * Longer than any script takes. A hung node keeps its connections open, so without a timeout its clients would stay on
 * it.
 */
const SOCKET_TIMEOUT_MS = 3000;

export class ClusterConnector extends DirectConnector {
  readonly #search: SlotSearch;
  /** The connection's options, which ioredis rereads on every connect. */
  readonly #options: RedisOptions;
  readonly #tls: ConnectionOptions | undefined;
  readonly #given: readonly HostPort[];
  #known: readonly HostPort[] = [];

  constructor(options: RedisOptions, search: SlotSearch) {
    super(options);
    this.#options = options;
    this.#tls = options.tls as ConnectionOptions | undefined;
    this.#search = search;
    this.#given = search.nodes ?? [{ host: options.host ?? 'localhost', port: options.port ?? 6379 }];
  }

  override async connect(...[emit]: Parameters<DirectConnector['connect']>): ReturnType<DirectConnector['connect']> {
    this.connecting = true;
    if (this.#search.isCluster === true) {
      const place = await this.#find((error) => emit('error', error));
      this.#search.found = place;
      Object.assign(this.#options, this.#optionsFor(place), { socketTimeout: SOCKET_TIMEOUT_MS });
    }
    return super.connect(emit);
  }

  /** Receives the fields of INFO. Returning false makes ioredis reconnect. */
  override check(info: Readonly<Record<string, string>>): boolean {
    const before = this.#search.isCluster;
    this.#search.isCluster ??= info.cluster_enabled === '1';
    if (this.#search.isCluster) return before === true && info.role !== 'slave';
    return true;
  }

  /** Queries the nodes one by one, until one responds or the connection is closed. */
  async #find(onError: (error: Error) => void): Promise<HostPort> {
    for (;;) {
      let last = new Error('no node of the cluster responds');
      for (const node of this.#candidates()) {
        try {
          const ranges = await this.#querySlots(node);
          this.#known = ranges.flatMap(({ nodes }) => nodes);
          const { slot } = this.#search;
          const owner = ranges.find(({ first, last }) => first <= slot && slot <= last)?.nodes[0];
          if (owner !== undefined) return owner;
          last = new Error(`no node of the cluster has the slot ${slot}`);
        } catch (error) {
          last = error as Error;
        }
        this.#throwIfClosed();
      }
      onError(last);
      await sleep(systemClock, Math.ceil(systemRandom() * AGAIN_MS));
      this.#throwIfClosed();
    }
  }

  #throwIfClosed(): void {
    if (!this.connecting) throw new Error('Connection is closed.');
  }

  /** All nodes in random order. The most recently used comes last, since it may be down or have a stale slot map. */
  #candidates(): HostPort[] {
    const { host, port } = this.#options;
    const isLast = (node: HostPort): number => (node.host === host && node.port === port ? 1 : 0);
    const all = new Map([...this.#given, ...this.#known].map((node) => [`${node.host} ${node.port}`, node]));
    return [...all.values()]
      .map((node) => ({ node, at: isLast(node) + systemRandom() }))
      .sort((a, b) => a.at - b.at)
      .map(({ node }) => node);
  }

  async #querySlots(node: HostPort): Promise<readonly SlotRange[]> {
    const { username, password, connectionName } = this.#options;
    const redis = new UntracedRedis({
      username,
      password,
      connectionName,
      ...this.#optionsFor(node),
      Connector: DirectConnector as RedisOptions['Connector'],
      lazyConnect: true,
      retryStrategy: () => null,
      connectTimeout: LOOKUP_TIMEOUT_MS,
      commandTimeout: LOOKUP_TIMEOUT_MS,
      disconnectTimeout: 250,
      enableReadyCheck: false,
      disableClientInfo: true,
    });
    let cause: Error | undefined;
    redis.on('error', (error: Error) => {
      cause ??= error;
    });
    try {
      return await readSlots(redis, node);
    } catch (error) {
      // ioredis rejects the command with 'Connection is closed', and reports the cause as an event.
      throw cause ?? error;
    } finally {
      redis.disconnect();
    }
  }

  /** Nodes may be known by their IP addresses, and have certificates for the name in REDIS_URL. */
  #optionsFor({ host, port }: HostPort): Pick<RedisOptions, 'host' | 'port' | 'tls'> {
    if (this.#tls === undefined) return { host, port };
    const named = isIP(host) === 0 ? undefined : this.#given.find((node) => isIP(node.host) === 0)?.host;
    const servername = this.#tls.servername ?? named;
    return { host, port, tls: { ...this.#tls, ...(servername === undefined ? {} : { servername }) } };
  }
}

/** The cluster's slot map according to this node. `asked` is the node's address, which it may not know itself. */
export async function readSlots(redis: Redis, asked: HostPort): Promise<readonly SlotRange[]> {
  const reply = await redis.cluster('SLOTS');
  const hostOf = (host: string | null): string => (host === null || ['', '?'].includes(host) ? asked.host : host);
  return reply.map(([first, last, ...nodes]) => ({
    first,
    last,
    nodes: nodes.map(([host, port]) => ({ host: hostOf(host), port })),
  }));
}

/**
 * Whether a server that presents itself as a single Redis is a proxy for several shards, which would split the keys of
 * a script. `keys` must be in different slots and accessible to the user.
 */
export function hidesShards(redis: Redis, keys: readonly [string, string]): Promise<boolean> {
  return redis.eval('#!lua flags=no-writes\nreturn 1', 2, ...keys).then(
    () => false,
    // Any other failure is no reason to refuse the address, and the next command reports it.
    ({ message }: Error) => message.includes('CROSSSLOT'),
  );
}
