// A private three-node RabbitMQ cluster on loopback, removed after the test. Quorum queues have a member on each node.
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { findServices } from '../../src/interfaces/local/find-servers.js';
import { type Guard, searchPath, startGuard } from '../../src/interfaces/local/guard.js';
import { freePorts, LOOPBACK, respondsWith } from '../../src/interfaces/local/ports.js';
import { amqpUrl } from '../../src/interfaces/local/rabbitmq.js';
import { createServer, type PrivateServer, readLog } from '../../src/interfaces/local/server.js';
import { eventually } from './eventually.js';

const NODES = 3;
const READY_MS = 120_000;
/** Peers consider a node down after it has been silent for 75% to 125% of this time. The default is a minute. */
export const NET_TICK_S = 8;

export interface Node {
  readonly name: string;
  readonly url: string;
  readonly server: PrivateServer;
}

export class RabbitCluster {
  readonly nodes: readonly Node[];
  readonly #guard: Guard;
  readonly #directory: string;
  readonly #program: string;
  readonly #epmdPort: number;

  private constructor(program: string, epmd: string, [epmdPort, ...ports]: readonly number[]) {
    this.#directory = mkdtempSync(join(tmpdir(), 'muster-cluster-'));
    this.#guard = startGuard({ directory: this.#directory, keepData: false, graceMs: 0 });
    this.#program = program;
    this.#epmdPort = epmdPort!;
    // The nodes find each other through one shared epmd. It runs in the foreground, so that the guard can stop it.
    const args = ['-port', String(epmdPort), '-address', LOOPBACK, '-relaxed_command_check'];
    this.#guard.launch({ name: 'epmd', command: epmd, args, env: { PATH: searchPath() }, polite: false });
    const login = { user: 'muster', password: randomBytes(12).toString('hex') };
    const cookie = randomBytes(12).toString('hex');
    this.nodes = Array.from({ length: NODES }, (_, i) => {
      const amqp = ports[2 * i]!;
      const distribution = ports[2 * i + 1]!;
      const name = `muster${i + 1}@localhost`;
      const url = amqpUrl({ ports: { amqp, distribution, epmd: epmdPort! }, ...login });
      const home = this.#configure(name, amqp, login, cookie);
      return { name, url, server: this.#server(name, home, amqp, distribution) };
    });
  }

  /** Resolves once all three nodes have formed a cluster. */
  static async start(): Promise<RabbitCluster> {
    const { rabbitmq } = await findServices({ services: ['rabbitmq'], log: () => undefined });
    if (rabbitmq?.kind !== 'binary' || rabbitmq.epmd === undefined)
      throw new Error('A cluster needs rabbitmq-server and epmd on the machine.');
    const cluster = new RabbitCluster(
      rabbitmq.path,
      rabbitmq.epmd,
      await freePorts(Array.from({ length: 1 + 2 * NODES }, () => undefined)),
    );
    try {
      await eventually(
        () => respondsWith(cluster.#epmdPort, '', () => true),
        (is) => is,
      );
      // A new node of RabbitMQ 4 waits for its peers.
      await Promise.all(cluster.nodes.map(({ server }) => server.start()));
      const running = await cluster.#ctl(cluster.nodes[0]!, 'cluster_status', '--formatter', 'json');
      const names = (JSON.parse(running) as { running_nodes: string[] }).running_nodes;
      if (names.length !== NODES) throw new Error(`Only ${names.join(', ')} are in the cluster.`);
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  /** As AMQP_URL. */
  get url(): string {
    return this.nodes.map((node) => node.url).join(',');
  }

  /** The node that leads a quorum queue, and how many members it has there. */
  async leaderOf(
    queue: string,
    node = this.nodes.find(({ server }) => server.pid !== undefined)!,
  ): Promise<{ readonly leader: Node; readonly members: number }> {
    const text = await this.#ctl(node, 'list_queues', 'name', 'leader', 'members', '--formatter', 'json');
    const rows = JSON.parse(text) as { name: string; leader: string; members: string[] }[];
    const row = rows.find(({ name }) => name === queue);
    const leader = this.nodes.find(({ name }) => name === row?.leader);
    if (row === undefined || leader === undefined) throw new Error(`Nobody leads ${queue}: ${JSON.stringify(row)}`);
    return { leader, members: row.members.length };
  }

  /** The nodes that a node sees as running, including itself. Empty while it waits for a majority. */
  async seenBy(node: Node): Promise<string[]> {
    const text = await this.#ctl(node, 'cluster_status', '--formatter', 'json');
    return (JSON.parse(text) as { running_nodes: string[] }).running_nodes;
  }

  /**
   * Partitions a node from the others; its clients stay connected. The partition is enforced in both directions by
   * changing the Erlang cookie, since nothing else distinguishes the nodes on one loopback address. Resolves to a
   * function that heals it.
   */
  async partition(node: Node): Promise<() => Promise<void>> {
    const others = this.nodes.filter((other) => other !== node).map(({ name }) => `'${name}'`);
    const each = (what: string): string => `[begin ${what} end || Peer <- [${others.join(',')}]], ok.`;
    await this.#ctl(node, 'eval', each('erlang:set_cookie(Peer, cut), erlang:disconnect_node(Peer)'));
    return async () => void (await this.#ctl(node, 'eval', each('erlang:set_cookie(Peer, erlang:get_cookie())')));
  }

  async stop(): Promise<void> {
    for (const { server } of this.nodes) if (server.pid !== undefined) process.kill(-server.pid, 'SIGCONT');
    await this.#guard.stop();
  }

  async #ctl(node: Node, ...args: string[]): Promise<string> {
    const env = {
      PATH: searchPath(),
      HOME: join(this.#directory, node.name),
      LANG: 'C.UTF-8',
      ERL_EPMD_PORT: String(this.#epmdPort),
      RABBITMQ_CONF_ENV_FILE: join(this.#directory, node.name, 'env.conf'),
    };
    const ctl = join(dirname(this.#program), 'rabbitmqctl');
    const { stdout } = await promisify(execFile)(ctl, ['-q', '-n', node.name, ...args], { env, timeout: 120_000 });
    return stdout;
  }

  #configure(name: string, port: number, login: { user: string; password: string }, cookie: string): string {
    const home = join(this.#directory, name);
    mkdirSync(home, { recursive: true, mode: 0o700 });
    const peers = Array.from({ length: NODES }, (_, i) => `muster${i + 1}@localhost`);
    const lines = [
      `listeners.tcp.local = ${LOOPBACK}:${port}`,
      `default_user = ${login.user}`,
      `default_pass = ${login.password}`,
      'disk_free_limit.absolute = 50MB',
      'raft.wal_max_size_bytes = 64000000',
      'cluster_partition_handling = pause_minority',
      'cluster_formation.peer_discovery_backend = classic_config',
      ...peers.map((peer, i) => `cluster_formation.classic_config.nodes.${i + 1} = ${peer}`),
      '',
    ];
    writeFileSync(join(home, 'rabbitmq.conf'), lines.join('\n'), { mode: 0o600 });
    writeFileSync(join(home, 'env.conf'), '');
    writeFileSync(join(home, 'enabled_plugins'), '[].\n');
    writeFileSync(join(home, '.erlang.cookie'), cookie, { mode: 0o400 });
    return home;
  }

  #server(name: string, home: string, amqp: number, distribution: number): PrivateServer {
    const file = (at: string) => join(home, at);
    const env = {
      PATH: searchPath(),
      HOME: home,
      LANG: 'C.UTF-8',
      RABBITMQ_NODENAME: name,
      RABBITMQ_DIST_PORT: String(distribution),
      ERL_EPMD_PORT: String(this.#epmdPort),
      ERL_EPMD_ADDRESS: LOOPBACK,
      ERL_CRASH_DUMP_SECONDS: '0',
      RABBITMQ_CONF_ENV_FILE: file('env.conf'),
      RABBITMQ_CONFIG_FILE: file('rabbitmq.conf'),
      RABBITMQ_ADVANCED_CONFIG_FILE: file('advanced.config'),
      RABBITMQ_MNESIA_BASE: file('data'),
      RABBITMQ_LOG_BASE: file('log'),
      RABBITMQ_LOGS: '-',
      RABBITMQ_ENABLED_PLUGINS_FILE: file('enabled_plugins'),
      RABBITMQ_PID_FILE: file('pid'),
      // The start script execs the server, so the pid is the broker's.
      RUNNING_UNDER_SYSTEMD: 'true',
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: `+S 2:2 +sbwt short -kernel inet_dist_use_interface {127,0,0,1} -kernel net_ticktime ${NET_TICK_S}`,
    };
    return createServer({
      title: name,
      port: amqp,
      readyMs: READY_MS,
      log: () => undefined,
      launch: () => this.#guard.launch({ name, command: this.#program, args: [], env, polite: true }),
      isReady: async (running) =>
        readLog(running).includes('Server startup complete') &&
        respondsWith(amqp, 'AMQP\x00\x00\x09\x01', (reply) => reply.startsWith('\x01\x00\x00')),
    });
  }
}
