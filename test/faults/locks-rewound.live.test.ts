// Redis restarts without its latest writes, as after a host crash or failover. It has lost track of lock holders, and
// still never grants a lock twice.
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { capability } from '../../src/core/worker/capability.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { eventually } from '../support/eventually.js';
import { watchRefusal } from '../support/redis-refusal.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(240_000);

const LOCK = 'env:production';

let services: Services;
let directory: string;
let w: World;
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'muster-locks-rewound-'));
  services = await startServices({ directory, keepData: true, rabbitmq: false });
}, 120_000);
afterAll(async () => {
  await services.stop();
  rmSync(directory, { recursive: true, force: true });
}, 30_000);
beforeEach(async () => {
  // Holders keep their locks if Redis returns within two thirds of a lease. No new lock is granted for a full lease
  // period.
  w = await world({ redisUrl: services.redisUrl, settings: { MUSTER_LEASE_MS: 15_000 } });
  await w.manager();
  await w.client.locks.acquire(LOCK, () => undefined);
});
afterEach(() => w.close(), 60_000);

/** Takes a snapshot of Redis. Resolves to a function that kills Redis and restarts it from the snapshot. */
async function remember(): Promise<() => Promise<void>> {
  // While an fsync is running, Redis defers its writes to the file for up to two seconds.
  await eventually(
    () => w.redis.info('persistence'),
    (info) => /^aof_buffer_length:0\r?$/m.test(info),
  );
  const data = join(directory, 'redis/appendonlydir');
  const copy = join(directory, 'copy');
  rmSync(copy, { recursive: true, force: true });
  cpSync(data, copy, { recursive: true });
  return async () => {
    const { refused } = await watchRefusal(w.client);
    await services.redis!.kill();
    await refused;
    rmSync(data, { recursive: true });
    cpSync(copy, data, { recursive: true });
    await services.redis!.restart();
  };
}

it('a holder keeps its token and a lock that Redis has lost', async () => {
  const other = await w.connect('other');
  const freed = await other.locks.acquire('env:staging');
  const loseChanges = await remember();
  const held = await w.client.locks.acquire(LOCK);
  await freed.release();
  await loseChanges();
  const refused = await eventually(
    () => other.locks.acquire(LOCK, { waitMs: 0 }).catch((error) => error),
    ({ code }) => code === 'LOCK_HELD',
    { withinMs: 60_000 },
  );
  expect(refused.message).toContain('Redis may have lost its holder, and grants no locks for another ');
  const next = other.locks.acquire(LOCK);
  const { holders } = (await eventually(
    () => other.locks.get(LOCK),
    (lock) => lock?.holders.length === 1,
    { withinMs: 60_000 },
  ))!;
  expect(holders).toMatchObject([{ agent: 'client', token: held.token }]);
  // After the recovery period this lock is free, although Redis had it recorded as held.
  await other.locks.acquire('env:staging', () => undefined);
  expect((await other.locks.get(LOCK))!.waiting).toBe(1);
  expect(held.signal.reason).toBeUndefined();
  await held.release();
  const { token, release } = await next;
  expect(token).toBeGreaterThan(held.token);
  await release();
});

it('a task that Redis has lost stops before its lock is granted to another, and runs again', async () => {
  const order: string[] = [];
  const move = capability('move').handle(async (_, { signal }) => {
    order.push('begins');
    if (order.length === 1)
      await new Promise((resolve) => signal.addEventListener('abort', resolve)).then(() => order.push('stops'));
    return 'moved';
  });
  await w.join('ann', move);
  const loseChanges = await remember();
  const task = await w.client.submit('move', {}, { locks: [LOCK] });
  await w.until('task.started', { task: task.id });
  await loseChanges();
  await eventually(
    () => w.client.locks.acquire(LOCK, () => order.push('next')).catch(() => undefined),
    (done) => done !== undefined,
    { withinMs: 60_000 },
  );
  await w.until('task.completed', { task: task.id }, 60_000);
  expect(order.slice(0, 2)).toEqual(['begins', 'stops']);
  expect(order.slice(2).sort()).toEqual(['begins', 'next']);
});

it('a task that Redis has lost does the same while it waits for another task and has no queued message', async () => {
  let begun = 0;
  const move = capability('move').handle(async (_, { client }) => {
    begun += 1;
    if (begun === 1) await client.result(await client.submit('nobody'));
    return 'moved';
  });
  const ann = await w.join('ann', move);
  const loseChanges = await remember();
  const task = await w.client.submit('move', {}, { locks: [LOCK] });
  await eventually(
    () => ann.instance.ports.agents.find('ann'),
    (agent) => begun === 1 && agent?.in_flight === 0,
    { withinMs: 60_000 },
  );
  await loseChanges();
  await w.until('task.completed', { task: task.id }, 120_000);
  expect(begun).toBe(2);
});
