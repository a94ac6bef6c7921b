// Runs the ReplayStore contract tests on Redis.
import { KEPT_MS, ReplayStore } from '../../../../src/modules/dead-letters/replays/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { testReplayStore } from './store.suite.js';

testReplayStore(async () => {
  const { keys, clock, redis, close } = await liveTasks();
  const store = new ReplayStore(redis, keys, { now: () => clock.now() });
  return { store, now: () => clock.now(), pass: (ms) => clock.advance(ms), close };
});

it('sets an expiry on every key', async () => {
  const { keys, redis, storedKeys, close } = await liveTasks();
  const store = new ReplayStore(redis, keys);
  await store.begin({ id: 'p1', request: {}, by: 'ann' });
  await store.take('m1', 1000);
  await store.end('p1', 'm1', { selected: 0, redriven: 0, refused: 0, refusals: [] });
  expect(await storedKeys()).toEqual([keys.replay('p1')]);
  const ttl = await redis.pttl(keys.replay('p1'));
  expect(ttl).toBeGreaterThan(KEPT_MS - 60_000);
  await close();
});
