// `muster status` and `muster doctor` report servers that respond, but are degraded or restricted like managed ones.
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo, createConnection } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '../../src/app/client/connect.js';
import { openRedis } from '../../src/base/redis/client.js';
import type { Finding } from '../../src/interfaces/cli/commands/doctor/findings.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import type { ServiceOptions } from '../../src/interfaces/local/service-options.js';
import { startServices } from '../../src/interfaces/local/services.js';
import { planRedis } from '../../src/modules/tenancy/server-users/apply-redis.js';
import type { Need } from '../../src/modules/views/overview/contract.js';
import { environmentOf, json, start as startCommand } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { RedisCluster } from '../support/redis-cluster.js';
import { SentinelGroup } from '../support/sentinel-group.js';
import { TcpProxy } from '../support/tcp-proxy.js';
import { type Settings, type World, type WorldOptions, world } from '../support/world.js';

jest.setTimeout(180_000);

const cleanups: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function start(options: Omit<ServiceOptions, 'directory'>) {
  const services = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-degraded-')), ...options });
  cleanups.push(() => services.stop());
  return services;
}

async function open(options: WorldOptions): Promise<World> {
  const w = await world(options);
  cleanups.push(() => w.close());
  return w;
}

async function warnings(w: World, more: Settings = {}): Promise<Finding[]> {
  const { document } = await json(['doctor'], { ...environmentOf(w), ...more } as never);
  return document.findings.filter(({ level }: Finding) => level === 'warning');
}

/** Waits until status reports exactly these problems, and expects doctor to warn of them too. */
async function expectDegraded(w: World, causes: readonly string[], more: Settings = {}): Promise<void> {
  const titles = async (): Promise<string[]> => {
    const { document } = await json(['status'], { ...environmentOf(w), ...more } as never);
    return document.needs.filter(({ kind }: Need) => kind === 'server_degraded').map(({ title }: Need) => title);
  };
  const seen = await eventually(
    titles,
    (found) => found.length === causes.length && causes.every((cause, i) => found[i]!.includes(cause)),
    { everyMs: 500 },
  );
  expect((await warnings(w, more)).map(({ cause }) => cause)).toEqual(expect.arrayContaining(seen));
}

it('a Redis that evicts is reported, by managers too', async () => {
  const { redisUrl } = await start({ rabbitmq: false });
  const w = await open({ redisUrl });
  await expectDegraded(w, []);
  const manager = startCommand(['manager'], { ...environmentOf(w), MUSTER_LOG_LEVEL: 'warn' });
  cleanups.push(() => {
    manager.child.kill('SIGKILL');
    return manager.ended;
  });
  await eventually(
    () => w.client.instance.ports.agents.managers(),
    (managers) => managers.length > 0,
  );
  await w.redis.config('SET', 'maxmemory-policy', 'allkeys-lru');
  await expectDegraded(w, ['maxmemory-policy is allkeys-lru']);
  await eventually(manager.err, (log) => /server\.degraded.*allkeys-lru/.test(log));
});

it('a dead replica, a dead Sentinel and a Sentinel with an old password are reported', async () => {
  const group = await SentinelGroup.open();
  cleanups.push(() => group.stop());
  const w = await open({ redisUrl: group.url });
  await expectDegraded(w, []);
  const [, outdated, dead] = group.sentinels as [number, number, number];
  const replica = group.servers[2]!;
  await Promise.all([group.kill(replica), group.kill(dead)]);
  await group.ask(outdated, (redis) => redis.call('SENTINEL', 'SET', 'muster', 'auth-pass', 'old'), { login: false });
  await expectDegraded(w, [
    `Sentinel 127.0.0.1:${outdated} is unable to reach or log in to the Redis primary`,
    `Sentinel 127.0.0.1:${dead} (`,
    `Redis replica 127.0.0.1:${replica} is down`,
  ]);
});

it('a backup that the Sentinels mistook for a replica is not reported', async () => {
  const group = await SentinelGroup.open();
  cleanups.push(() => group.stop());
  const w = await open({ redisUrl: group.url });
  const primary = await group.primary();
  // Keeps the transfer waiting until each Sentinel has asked the primary for its replicas.
  await group.ask(primary, (redis) => redis.config('SET', 'repl-diskless-sync-delay', '120'));
  const backup = createConnection(primary, '127.0.0.1').resume();
  cleanups.push(async () => backup.destroy());
  // What `redis-cli --rdb` sends.
  backup.write(`AUTH ${group.password}\r\nREPLCONF capa eof\r\nREPLCONF rdb-only 1\r\n`);
  await once(backup, 'data');
  backup.write('SYNC\r\n');
  await eventually(
    () => group.ask(group.sentinels[0]!, (redis) => redis.call('SENTINEL', 'REPLICAS', 'muster'), { login: false }),
    (replicas) => (replicas as unknown[]).length === 3,
    { everyMs: 200 },
  );
  backup.destroy();
  expect((await warnings(w)).filter(({ check }) => check === 'store failover')).toEqual([]);
});

it('a dead node of a Redis Cluster is reported, and a proxy that hides the cluster is refused', async () => {
  const cluster = await RedisCluster.open();
  cleanups.push(() => cluster.stop());
  const w = await open({ redisUrl: cluster.url() });
  await expectDegraded(w, []);

  // Without the section `cluster`, the node passes for a single Redis.
  const hide = (chunk: Buffer) =>
    Buffer.from(chunk.toString().replace('*1\r\n$4\r\ninfo\r\n', '*2\r\n$4\r\ninfo\r\n$6\r\nserver\r\n'));
  const proxy = await TcpProxy.start(cluster.url(), hide);
  cleanups.push(() => proxy.stop());
  await expect(connect({ settings: { ...w.settings, REDIS_URL: proxy.url } })).rejects.toMatchObject({
    code: 'INVALID_CONFIG',
    message: expect.stringContaining('spreads keys over several shards'),
  });

  const replica = cluster.ports.at(-1)!;
  await cluster.kill(replica);
  await expectDegraded(w, [`Redis Cluster node 127.0.0.1:${replica} is down`]);
});

it('a RabbitMQ address that is down is reported, and doctor finds the limit of messages', async () => {
  const { amqpUrl } = await start({ redis: false, rabbitmqLines: ['max_message_size = 524288'] });
  const w = await open({ amqpUrl });
  const [closed] = await freePorts([undefined]);
  const AMQP_URL = `${amqpUrl},${amqpUrl!.replace(/:\d+(?=\/|$)/, `:${closed}`)}`;
  await expectDegraded(w, [`RabbitMQ node 127.0.0.1:${closed} is down`], { AMQP_URL });
  const sizes = async (more: Settings) => (await warnings(w, more)).filter(({ check }) => check === 'message size');
  expect(await sizes({})).toMatchObject([{ next: expect.stringContaining('MUSTER_MAX_PAYLOAD=524288') }]);
  expect(await sizes({ MUSTER_MAX_PAYLOAD: '524288' })).toEqual([]);
});

it('a RabbitMQ node that the management API lists as down is reported; without that API, addresses are tried', async () => {
  const w = await open({});
  const nodes = [1, 2, 3].map((n) => ({ name: `rabbit@${n}`, running: true }));
  let response: [status: number, body: unknown] = [200, nodes];
  const api = createServer((request, reply) => {
    const [status, body] = request.url!.startsWith('/api/nodes') ? response : [404, {}];
    reply.writeHead(status).end(JSON.stringify(body));
  });
  await once(api.listen(0, '127.0.0.1'), 'listening');
  cleanups.push(() => once(api.close(), 'close'));
  const MUSTER_MANAGEMENT_URL = `http://user:secret@127.0.0.1:${(api.address() as AddressInfo).port}`;
  await expectDegraded(w, [], { MUSTER_MANAGEMENT_URL });
  nodes[1]!.running = false;
  await expectDegraded(w, ['RabbitMQ node rabbit@2 is down'], { MUSTER_MANAGEMENT_URL });

  const [closed] = await freePorts([undefined]);
  const AMQP_URL = `${w.amqpUrl},${w.amqpUrl.replace(/:\d+(?=\/|$)/, `:${closed}`)}`;
  // A user without the tag `monitoring`, and an address that leads to another service.
  for (response of [
    [401, { error: 'not_authorised' }],
    [200, { status: 'ok' }],
  ] as (typeof response)[])
    await expectDegraded(w, [`RabbitMQ node 127.0.0.1:${closed} is down`], { MUSTER_MANAGEMENT_URL, AMQP_URL });
});

it('a Redis without ACL SETUSER is rejected with a workaround', async () => {
  const { redisUrl } = await start({ rabbitmq: false, redisLines: ['user admin on >secret ~* &* +@all -acl|setuser'] });
  const redis = await openRedis({ url: `redis://admin:secret@${new URL(redisUrl!).host}`, name: 'test' });
  cleanups.push(async () => redis.disconnect());
  const users = [{ name: 'muster.manager', rules: ['+get'] }];
  await expect(
    planRedis(redis, 'Redis', users, { 'muster.manager': 'own' }, { prefix: 'muster' } as never),
  ).rejects.toMatchObject({
    code: 'STORE_REFUSED',
    message: expect.stringMatching(/^Redis does not let this login manage users: .*acl\|setuser.*omit --redis/),
  });
});
