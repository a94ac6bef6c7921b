// A private Redis Cluster: three primaries, and a replica of the one that has nearly all slots.
import { slotOf } from '../../src/base/redis/slot.js';
import { LOOPBACK } from '../../src/interfaces/local/ports.js';
import { eventually } from './eventually.js';
import { LAST_SLOT } from './prefixes.js';
import { RedisServers } from './redis-servers.js';

/** The first and last slot of each primary. The others need some slots to vote in a failover. */
const SLOTS = [
  [0, LAST_SLOT],
  [LAST_SLOT + 1, LAST_SLOT + 1],
  [LAST_SLOT + 2, LAST_SLOT + 2],
] as const;
const NODES = SLOTS.length + 1;
const PAGE = 500;

export interface ClusterOptions {
  /** Nodes keep their users in a file. */
  readonly aclFile?: boolean;
  /** The certificate files for the TLS ports of the nodes. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
}

export class RedisCluster extends RedisServers {
  readonly ports: readonly number[];
  /** The port of the cluster bus. */
  readonly #buses: readonly number[];
  readonly tlsPorts: readonly number[];
  #isTls = false;

  private constructor(program: string, ports: readonly number[]) {
    super(program);
    this.ports = ports.slice(0, NODES);
    this.#buses = ports.slice(NODES, 2 * NODES);
    this.tlsPorts = ports.slice(2 * NODES);
  }

  /** Resolves once all nodes know all slots, and the replica is replicating. */
  static async open(options: ClusterOptions = {}): Promise<RedisCluster> {
    const { program, ports } = await RedisServers.prepare(3 * NODES);
    const cluster = new RedisCluster(program, ports);
    cluster.#isTls = options.tls !== undefined;
    try {
      for (const i of cluster.ports.keys()) cluster.#configure(i, options);
      for (const port of cluster.ports) cluster.start(port);
      await cluster.#join();
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  /** The address of one node, as a managed service provides it. Default: a node with almost no slots. */
  url(port: number | undefined = this.ports[1]): string {
    return `redis://:${this.password}@${LOOPBACK}:${port}`;
  }

  /** The port of the node that owns this prefix's slot, according to another node. */
  async ownerOf(prefix: string, askedAt = this.ports[2]!): Promise<number> {
    const slot = slotOf(prefix);
    const ranges = await this.ask(askedAt, (redis) => redis.cluster('SLOTS'));
    const [, , primary] = ranges.find(([first, last]) => first <= slot && slot <= last)!;
    return primary![1];
  }

  /** Resolves to the port of the slot's owner once the owner has changed. */
  async another(than: number, prefix: string, withinMs: number): Promise<number> {
    return eventually(
      () => this.ownerOf(prefix),
      (port) => port !== than,
      { withinMs, everyMs: 50 },
    );
  }

  /**
   * Migrates this prefix's slot to another primary key by key, as resharding does. `before` runs after the migration
   * starts and before the first key moves.
   */
  async move(prefix: string, to: number, { before }: { before?: () => Promise<void> } = {}): Promise<void> {
    const slot = slotOf(prefix);
    const from = await this.ownerOf(prefix, to);
    const idOf = (port: number) => this.ask(port, (redis) => redis.cluster('MYID'));
    const [source, target] = await Promise.all([idOf(from), idOf(to)]);
    await this.ask(to, (redis) => redis.cluster('SETSLOT', slot, 'IMPORTING', source));
    await this.ask(from, async (redis) => {
      await redis.cluster('SETSLOT', slot, 'MIGRATING', target);
      await before?.();
      for (;;) {
        const keys = (await redis.cluster('GETKEYSINSLOT', slot, PAGE)) as string[];
        if (keys.length === 0) return;
        await redis.call(
          'MIGRATE',
          LOOPBACK,
          this.#portBetweenNodes(to),
          '',
          0,
          5000,
          'AUTH',
          this.password,
          'KEYS',
          ...keys,
        );
      }
    });
    for (const port of [to, from, ...this.ports])
      await this.ask(port, (redis) => redis.cluster('SETSLOT', slot, 'NODE', target)).catch(() => undefined);
  }

  #portBetweenNodes(port: number): number {
    return this.#isTls ? this.tlsPorts[this.ports.indexOf(port)]! : port;
  }

  async #join(): Promise<void> {
    const [first, ...others] = this.ports;
    await Promise.all(
      SLOTS.map(([from, to], i) =>
        eventually(
          () => this.ask(this.ports[i]!, (redis) => redis.cluster('ADDSLOTSRANGE', from, to)).then(String, String),
          // Busy: an earlier attempt succeeded, and its response was lost.
          (answer) => answer === 'OK' || answer.includes('already busy'),
          { withinMs: 60_000 },
        ),
      ),
    );
    for (const [i, port] of others.entries())
      await eventually(
        () =>
          this.ask(first!, (redis) =>
            redis.call('CLUSTER', 'MEET', LOOPBACK, this.#portBetweenNodes(port), this.#buses[i + 1]!),
          ).catch(String),
        (answer) => answer === 'OK',
      );
    await this.#agreed();
    const replica = this.ports.at(-1)!;
    const id = await this.ask(first!, (redis) => redis.cluster('MYID'));
    await this.ask(replica, (redis) => redis.cluster('REPLICATE', id));
    await this.whole();
  }

  /** Resolves once the owner of nearly all slots has a connected replica that every node knows. */
  async whole(): Promise<void> {
    const follows = async (port: number): Promise<boolean> => {
      const ranges = await this.ask(port, (redis) => redis.cluster('SLOTS'));
      return ranges.some(([first, last, ...nodes]) => last - first > 1000 && nodes.length === 2);
    };
    await eventually(
      () => Promise.all(this.ports.map((port) => follows(port).catch(() => false))),
      (all) => all.every(Boolean),
      { withinMs: 60_000, everyMs: 50 },
    );
    await eventually(
      () => Promise.all(this.ports.map((port) => this.ask(port, (redis) => redis.info('replication')).catch(String))),
      (infos) => infos.some((info) => info.includes('state=online')),
      { withinMs: 60_000, everyMs: 50 },
    );
  }

  async #agreed(): Promise<void> {
    const stateOf = (port: number) => this.ask(port, (redis) => redis.cluster('INFO')).catch(String);
    await eventually(
      () => Promise.all(this.ports.map(stateOf)),
      (states) =>
        states.every(
          (state) => state.includes('cluster_state:ok') && state.includes(`cluster_known_nodes:${this.ports.length}`),
        ),
      { withinMs: 60_000, everyMs: 50 },
    );
  }

  #configure(i: number, { aclFile = false, tls }: ClusterOptions): void {
    const port = this.ports[i]!;
    const lines = [
      'cluster-enabled yes',
      `cluster-port ${this.#buses[i]}`,
      // A node that is silent for longer is failed over. A busy machine may stall a healthy node for a while.
      'cluster-node-timeout 4000',
      'cluster-replica-validity-factor 0',
      `masterauth ${this.password}`,
      'save ""',
      'appendonly yes',
      'repl-diskless-sync-delay 0',
      ...(tls === undefined
        ? []
        : [
            `tls-port ${this.tlsPorts[i]}`,
            `tls-ca-cert-file ${tls.ca}`,
            `tls-cert-file ${tls.cert}`,
            `tls-key-file ${tls.key}`,
            'tls-auth-clients no',
            // Otherwise Redis 7.0 announces the wrong ports to TLS clients.
            'tls-cluster yes',
            'tls-replication yes',
          ]),
    ];
    if (aclFile) this.configure(port, lines, `user default on >${this.password} ~* &* +@all\n`);
    else this.configure(port, [`requirepass ${this.password}`, ...lines]);
  }
}
