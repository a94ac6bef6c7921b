// After Redis is killed and restarted, holders keep their locks, and waiters acquire them afterwards.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { eventually } from '../support/eventually.js';
import { watchRefusal } from '../support/redis-refusal.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(180_000);

let services: Services;
let w: World;
beforeAll(async () => {
  const directory = mkdtempSync(join(tmpdir(), 'muster-locks-'));
  services = await startServices({ directory, rabbitmq: false });
  w = await world({ redisUrl: services.redisUrl });
}, 120_000);
afterAll(async () => {
  await w.close();
  await services.stop();
});

it('a lock and the positions of its waiters survive a Redis restart', async () => {
  await w.manager();
  const other = await w.connect('other');
  const lock = await w.client.locks.acquire('env:production');
  const next = other.locks.acquire('env:production');
  await eventually(
    () => w.client.locks.get('env:production'),
    (seen) => seen?.waiting === 1,
  );
  const areRefused = await Promise.all([w.client, other].map(watchRefusal));
  await services.redis!.kill();
  await Promise.all(areRefused.map(({ refused }) => refused));
  await services.redis!.restart();
  await eventually(
    () => other.locks.get('env:production').catch(() => undefined),
    (seen) => seen?.waiting === 1,
    { withinMs: 60_000 },
  );
  const third = await w.connect('third');
  // Longer than managers need to detect a dead process.
  await expect(third.locks.acquire('env:production', { waitMs: 4000 })).rejects.toMatchObject({ code: 'LOCK_HELD' });
  expect(lock.signal.reason).toBeUndefined();
  await lock.release();
  expect((await next).token).toBeGreaterThan(lock.token);
});
