// The private RabbitMQ and Redis of a chaos run, their proxies, and the faults that can be injected into them.
import { existsSync, mkdtempSync, readdirSync, rmSync, statSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { AmqpProxy } from '../support/amqp-proxy.js';
import { rabbitmqctlOf } from '../support/rabbitmqctl.js';
import { RedisProxy } from '../support/redis-proxy.js';

const SAMPLE_MS = 50;

export class Servers {
  readonly directory: string;
  readonly services: Services;
  readonly amqp: AmqpProxy;
  readonly redis: RedisProxy;
  /** Sizes of the append-only file over time, which give the truncation point for losing a given interval. */
  readonly #sizes: { at: number; bytes: number }[] = [];
  readonly #sampling: NodeJS.Timeout;

  private constructor(directory: string, services: Services, amqp: AmqpProxy, redis: RedisProxy) {
    this.directory = directory;
    this.services = services;
    this.amqp = amqp;
    this.redis = redis;
    this.#sampling = setInterval(() => {
      const file = this.#log();
      if (file !== undefined) this.#sizes.push({ at: Date.now(), bytes: statSync(file).size });
      if (this.#sizes.length > 200) this.#sizes.shift();
    }, SAMPLE_MS);
  }

  static async start(): Promise<Servers> {
    const directory = mkdtempSync(join(tmpdir(), 'muster-chaos-'));
    const services = await startServices({ directory: join(directory, 'servers'), keepData: true });
    const proxies = [AmqpProxy.start(services.amqpUrl!), RedisProxy.start(services.redisUrl!)] as const;
    return new Servers(directory, services, ...(await Promise.all(proxies)));
  }

  /** The file Redis appends to now. */
  #log(): string | undefined {
    const home = join(this.directory, 'servers/redis/appendonlydir');
    const files = existsSync(home) ? readdirSync(home).filter((file) => file.endsWith('.incr.aof')) : [];
    const newest = files.sort((a, b) => Number(a.split('.')[2]) - Number(b.split('.')[2])).pop();
    return newest === undefined ? undefined : join(home, newest);
  }

  /**
   * Restarts Redis without the writes of its last `ms`, as after a failover to a lagging replica. Resolves to the time to which it was
   * rewound.
   */
  async rewind(ms: number): Promise<{ from: number; at: number; bytes: number } | undefined> {
    await this.services.redis!.kill();
    const at = Date.now();
    const file = this.#log();
    const kept = this.#sizes.findLast((sample) => sample.at <= at - ms);
    const size = file === undefined ? 0 : statSync(file).size;
    if (file !== undefined && kept !== undefined && kept.bytes < size) truncateSync(file, kept.bytes);
    await this.services.redis!.restart();
    this.#sizes.length = 0;
    return kept === undefined || kept.bytes >= size ? undefined : { from: kept.at, at, bytes: size - kept.bytes };
  }

  /** Turns the memory alarm on or off. false: not possible here. */
  async alarm(isOn: boolean): Promise<boolean> {
    const rabbitmqctl = rabbitmqctlOf(this.services);
    await rabbitmqctl?.('set_vm_memory_high_watermark', isOn ? '0.0000001' : '0.4');
    return rabbitmqctl !== undefined;
  }

  async stop(): Promise<void> {
    clearInterval(this.#sampling);
    await Promise.all([this.amqp.stop(), this.redis.stop()]);
    await this.services.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
