// A private Redis with replicas, and three Sentinels that watch it.
import { LOOPBACK } from '../../src/interfaces/local/ports.js';
import { eventually } from './eventually.js';
import { RedisServers } from './redis-servers.js';

const NAME = 'muster';
const REPLICAS = 2;
const SENTINELS = 3;
/** A busy machine may stall a healthy primary for this long, and a failover would then lose writes. */
const DOWN_AFTER_MS = 4000;

export class SentinelGroup extends RedisServers {
  readonly url: string;
  readonly #servers: readonly number[];
  readonly #sentinels: readonly number[];

  private constructor(program: string, ports: readonly number[]) {
    super(program);
    this.#servers = ports.slice(0, 1 + REPLICAS);
    this.#sentinels = ports.slice(1 + REPLICAS);
    const places = this.#sentinels.map((port) => `${LOOPBACK}:${port}`);
    this.url = `redis+sentinel://:${this.password}@${places.join(',')}/${NAME}`;
  }

  /**
   * `aclFile`: servers keep their users in a file. Resolves once every Sentinel knows both replicas and the other
   * Sentinels, and replication is running.
   */
  static async open({ aclFile = false } = {}): Promise<SentinelGroup> {
    const { program, ports } = await RedisServers.prepare(1 + REPLICAS + SENTINELS);
    const group = new SentinelGroup(program, ports);
    try {
      const [primary] = group.#servers;
      for (const port of group.#servers) group.#configureServer(port, port === primary ? undefined : primary, aclFile);
      for (const port of group.#servers) group.start(port);
      await group.#whole(primary!);
      for (const port of group.#sentinels) group.#configureSentinel(port, primary!);
      for (const port of group.#sentinels) group.start(port);
      await eventually(
        () => Promise.all(group.#sentinels.map((port) => group.#seenBy(port))),
        (seen) => seen.every((one) => one === `${REPLICAS} replicas, ${SENTINELS - 1} others`),
        { withinMs: 60_000, everyMs: 100 },
      );
      return group;
    } catch (error) {
      await group.stop();
      throw error;
    }
  }

  override start(port: number): void {
    super.start(port, ...(this.#sentinels.includes(port) ? ['--sentinel'] : []));
  }

  /** The port of the current primary, according to the first Sentinel. */
  async primary(): Promise<number> {
    const name = (sentinel: number) =>
      this.ask(sentinel, (redis) => redis.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', NAME), { login: false });
    return Number(((await name(this.#sentinels[0]!)) as [string, string])[1]);
  }

  /** Resolves to the port of the primary once it has changed. */
  async another(than: number, withinMs: number): Promise<number> {
    return eventually(
      () => this.primary(),
      (port) => port !== than,
      { withinMs, everyMs: 50 },
    );
  }

  /** Resolves once all other servers replicate the primary. */
  async whole(): Promise<void> {
    await this.#whole(await this.primary());
  }

  get sentinels(): readonly number[] {
    return this.#sentinels;
  }

  get servers(): readonly number[] {
    return this.#servers;
  }

  async #whole(primary: number): Promise<void> {
    await eventually(
      () => this.ask(primary, (redis) => redis.info('replication')).catch(String),
      (info) => info.split('state=online').length === 1 + REPLICAS,
      { withinMs: 60_000, everyMs: 100 },
    );
  }

  async #seenBy(sentinel: number): Promise<string> {
    const seen = this.ask(
      sentinel,
      async (redis) => {
        const [replicas, others] = (await Promise.all([
          redis.call('SENTINEL', 'REPLICAS', NAME),
          redis.call('SENTINEL', 'SENTINELS', NAME),
        ])) as [unknown[], unknown[]];
        return `${replicas.length} replicas, ${others.length} others`;
      },
      { login: false },
    );
    return seen.catch(String);
  }

  #configureServer(port: number, primary: number | undefined, aclFile: boolean): void {
    const lines = [
      `masterauth ${this.password}`,
      'save ""',
      'appendonly yes',
      'repl-diskless-sync-delay 0',
      // A primary that has lost its replicas must reject writes, since they would not be replicated.
      'min-replicas-to-write 1',
      'min-replicas-max-lag 2',
      ...(primary === undefined ? [] : [`replicaof ${LOOPBACK} ${primary}`]),
    ];
    if (aclFile) this.configure(port, lines, `user default on >${this.password} ~* &* +@all\n`);
    else this.configure(port, [`requirepass ${this.password}`, ...lines]);
  }

  #configureSentinel(port: number, primary: number): void {
    this.configure(port, [
      `sentinel monitor ${NAME} ${LOOPBACK} ${primary} 2`,
      `sentinel auth-pass ${NAME} ${this.password}`,
      `sentinel down-after-milliseconds ${NAME} ${DOWN_AFTER_MS}`,
      `sentinel failover-timeout ${NAME} 6000`,
    ]);
  }
}
