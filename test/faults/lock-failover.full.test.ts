// Redis failover: the promoted replica may lack the latest grants, so it grants no lock until holders have had time to
// reassert theirs.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { keysFor } from '../../src/app/catalog.js';
import { openRedis } from '../../src/base/redis/client.js';
import { LockStore } from '../../src/core/policies/locks/redis-store.js';
import type { LockRequest, NoticeConnection } from '../../src/core/policies/locks/store.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { eventually } from '../support/eventually.js';

jest.setTimeout(120_000);

/** Also the duration of a recovery, within which holders must reassert their locks. */
const LEASE_MS = 8000;

const keys = keysFor('failover');
const servers: Services[] = [];
const connections: Redis[] = [];
afterAll(async () => {
  for (const redis of connections) redis.disconnect();
  await Promise.all(servers.map((server) => server.stop()));
});

async function start(name: string): Promise<{ redis: Redis; store: LockStore; url: URL; server: Services }> {
  const directory = mkdtempSync(join(tmpdir(), `muster-${name}-`));
  const server = await startServices({ directory, rabbitmq: false });
  servers.push(server);
  const open = () => openRedis({ url: server.redisUrl!, name });
  const [redis, subscriber] = await Promise.all([open(), open()]);
  connections.push(redis, subscriber);
  return { redis, store: new LockStore(redis, subscriber, keys), url: new URL(server.redisUrl!), server };
}

const question = (ticket: string, lock: string): LockRequest => ({
  ticket,
  lock,
  mode: 'exclusive',
  instance: 'client-aaaaaa',
  leaseMs: LEASE_MS,
  priority: 2,
  within: [],
  waits: true,
});

it('adding a replica changes nothing; after failover no lock is granted and holders keep theirs', async () => {
  const [primary, replica] = await Promise.all([start('primary'), start('replica')]);
  expect(await primary.store.acquire(question('t1', 'env:a'))).toMatchObject({ outcome: 'held' });
  await replica.redis.config('SET', 'masterauth', decodeURIComponent(primary.url.password));
  await replica.redis.replicaof(primary.url.hostname, Number(primary.url.port));
  await eventually(
    () => replica.redis.info('replication'),
    (info) => info.includes('master_link_status:up'),
  );
  const second = await primary.store.acquire(question('t2', 'env:b'));
  expect(second).toMatchObject({ outcome: 'held' });
  await primary.redis.wait(1, 5000);

  await replica.redis.replicaof('NO', 'ONE');
  const { store } = replica;
  expect(await store.acquire(question('t3', 'env:c'))).toMatchObject({
    outcome: 'waits',
    recoversAt: expect.any(Number),
  });
  expect((await store.poll('client-aaaaaa', LEASE_MS, ['t1', 't2', 't3'])).tickets).toEqual([
    { outcome: 'gone' },
    { outcome: 'gone' },
    { outcome: 'waits' },
  ]);
  const { token } = second as { readonly token: number };
  expect(await store.regain(question('t2', 'env:b'), { token })).toBe(true);
  const { tickets } = await eventually(
    () => store.poll('client-aaaaaa', LEASE_MS, ['t1', 't2', 't3']),
    (look) => look.tickets[2]!.outcome === 'held',
    { withinMs: 40_000 },
  );
  expect(tickets).toMatchObject([{ outcome: 'gone' }, { outcome: 'held', token }, { outcome: 'held' }]);
});

it('detects a restart when scripts may not call INFO, without false positives', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'muster-no-info-'));
  const redisLines = ['user app on >secret ~* &* +@all -info'];
  const server = await startServices({ directory, rabbitmq: false, redisLines });
  servers.push(server);
  const redis = await openRedis({ url: `redis://app:secret@${new URL(server.redisUrl!).host}`, name: 'app' });
  connections.push(redis);
  const store = new LockStore(redis, redis, keys);
  for (let n = 0; n < 200; n++)
    expect(await store.acquire(question(`t${n}`, `env:${n}`))).toMatchObject({ outcome: 'held' });
  await server.redis!.kill();
  await server.redis!.restart();
  await redis.ping();
  expect(await store.acquire(question('next', 'env:free'))).toMatchObject({
    outcome: 'waits',
    recoversAt: expect.any(Number),
  });
});

it('holders treat Redis as down throughout an outage, however often they reconnect', async () => {
  const { store, server } = await start('away');
  const states: NoticeConnection[] = [];
  const ignore = () => undefined;
  await store.onNotice('client-aaaaaa', ignore, (state) => void states.push(state));
  const seen = () =>
    eventually(
      async () => states.length,
      (count) => count >= 5,
      { withinMs: 40_000 },
    );
  await server.redis!.kill();
  await seen();
  expect(states.slice(0, 5)).toEqual(['cut', 'down', 'down', 'down', 'down']);
  await server.redis!.restart();
  await eventually(
    async () => states.at(-1),
    (state) => state === 'up',
    { withinMs: 40_000 },
  );
});
