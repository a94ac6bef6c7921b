// An installation on RabbitMQ, PostgreSQL and a Redis of its own, whose agents are processes. Every process has
// the login of `muster access apply`, and a command that Redis denies fails the trial.
import { randomUUID } from 'node:crypto';
import { eventually } from '../../support/eventually.js';
import { Logins, USERS } from '../../support/logins.js';
import { postgresUrl } from '../../support/postgres.js';
import { RedisServers } from '../../support/redis-servers.js';
import { TcpProxy } from '../../support/tcp-proxy.js';
import { World } from '../../support/world.js';
import { agentId } from '../ways/desk.js';
import type { WayName } from '../ways/index.js';
import { type Installation, serveApi, settingsFor } from './installation.js';
import { startNodeAgent } from './processes.js';

/** Writes its data to disk only in save(). */
class ReplaceableRedis extends RedisServers {
  #port = 0;

  static async open(): Promise<ReplaceableRedis> {
    const { program, ports } = await RedisServers.prepare(1);
    const redis = new ReplaceableRedis(program);
    redis.#port = ports[0]!;
    await redis.#launch([]);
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

  async replace(data: 'none' | 'saved', users: readonly string[]): Promise<void> {
    await this.kill(this.#port);
    this.#file = data === 'saved' ? this.#savedFile : `${randomUUID()}.rdb`;
    await this.#launch(users);
  }

  async #launch(users: readonly string[]): Promise<void> {
    this.configure(this.#port, [`requirepass ${this.password}`, 'save ""', ...users]);
    this.start(this.#port, '--dbfilename', this.#file);
    const ping = () => this.ask(this.#port, (redis) => redis.ping()).catch(String);
    await eventually(ping, (response) => response === 'PONG');
  }
}

/** Of all ways. */
const CAPABILITIES = ['desk', 'pay', 'track', 'specialist', 'bank'];

export async function openOnServers(folder: string, way: WayName): Promise<Installation> {
  const redis = await ReplaceableRedis.open();
  const postgres = await TcpProxy.start(await postgresUrl());
  // The trials lose this Redis on purpose.
  const settings = { ...settingsFor(folder), MUSTER_POSTGRES_URL: postgres.url, MUSTER_DISPOSABLE_SERVERS: 'true' };
  const world = await World.open({ redisUrl: redis.url, settings });
  const logins = new Logins(world.settings);
  const isBusOnly = way === 'amqp';
  const agents = [
    ...['clerk', 'clerk-2'].map((id) => ({ id, capabilities: CAPABILITIES, kind: isBusOnly ? 'bus' : 'full' })),
    ...(isBusOnly ? ['coordinator', 'coordinator-2'] : []).map((id) => ({ id, capabilities: ['desk'] })),
  ];
  await logins.apply({ agents, users: USERS });
  await world.manager(logins.as('manager'));
  const api = await serveApi(await world.connect('api', logins.as('manager')));
  return {
    api: api.url,
    client: await world.connect('client', logins.as('publisher')),
    connect: (name) => world.connect(name, logins.as(`agent.${name}`)),
    startAgent(_, setup) {
      const own = logins.as(`agent.${agentId(setup)}`);
      if (!isBusOnly) return startNodeAgent({ way, setup, settings: own });
      return startNodeAgent({ way, setup: { ...setup, brokerUrl: own.AMQP_URL }, settings: logins.as('publisher') });
    },
    servers: {
      saveRedis: () => redis.save(),
      async replaceRedis(data) {
        await logins.assertNoDenials();
        await redis.replace(data, logins.redisLines());
      },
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
      await logins.assertNoDenials().finally(() => Promise.all([postgres.stop(), redis.stop()]));
    },
  };
}
