// An installation on RabbitMQ, PostgreSQL and a Redis of its own, whose agents are processes.
import { randomUUID } from 'node:crypto';
import { eventually } from '../../support/eventually.js';
import { postgresUrl } from '../../support/postgres.js';
import { RedisServers } from '../../support/redis-servers.js';
import { TcpProxy } from '../../support/tcp-proxy.js';
import { World } from '../../support/world.js';
import { type Installation, serveApi, settingsFor } from './installation.js';
import { startNodeAgent } from './processes.js';

/** Writes its data to disk only in save(). */
class ReplaceableRedis extends RedisServers {
  #port = 0;

  static async open(): Promise<ReplaceableRedis> {
    const { program, ports } = await RedisServers.prepare(1);
    const redis = new ReplaceableRedis(program);
    redis.#port = ports[0]!;
    redis.configure(redis.#port, [`requirepass ${redis.password}`, 'save ""']);
    await redis.#launch();
    return redis;
  }

  #file = 'first.rdb';
  #savedFile = '';

  get url(): string {
    return `redis://:${this.password}@127.0.0.1:${this.#port}`;
  }

  async save(): Promise<void> {
    await this.ask(this.#port, (redis) => redis.save());
    this.#savedFile = this.#file;
  }

  async replace(data: 'none' | 'saved'): Promise<void> {
    await this.kill(this.#port);
    this.#file = data === 'saved' ? this.#savedFile : `${randomUUID()}.rdb`;
    await this.#launch();
  }

  async #launch(): Promise<void> {
    this.start(this.#port, '--dbfilename', this.#file);
    const ping = () => this.ask(this.#port, (redis) => redis.ping()).catch(String);
    await eventually(ping, (response) => response === 'PONG');
  }
}

export async function openOnServers(folder: string): Promise<Installation> {
  const redis = await ReplaceableRedis.open();
  const postgres = await TcpProxy.start(await postgresUrl());
  const settings = { ...settingsFor(folder), MUSTER_POSTGRES_URL: postgres.url };
  const world = await World.open({ redisUrl: redis.url, settings });
  await world.manager();
  const api = await serveApi(world.client);
  return {
    api: api.url,
    client: world.client,
    connect: (name) => world.connect(name),
    startAgent: (way, setup) => startNodeAgent({ way, setup, settings: world.settings }),
    servers: {
      saveRedis: () => redis.save(),
      replaceRedis: (data) => redis.replace(data),
      recovered: () =>
        eventually(
          () => world.client.instance.ports.recovery!.isComplete().catch(String),
          (isComplete) => isComplete === true,
        ),
      setPostgresDown(isDown) {
        postgres.refuse(isDown);
        if (isDown) postgres.cut();
      },
    },
    async close() {
      await api.stop();
      await world.close();
      await Promise.all([postgres.stop(), redis.stop()]);
    },
  };
}
