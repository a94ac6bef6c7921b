// Runs the ThroughputStore contract tests on Redis, and checks that every key expires.
import { ThroughputStore } from '../../../../src/modules/views/throughput/redis-store.js';
import { KEPT_MS } from '../../../../src/modules/views/throughput/store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { counts, testThroughputStore } from './store.suite.js';

testThroughputStore(async () => {
  const { keys, connect, close } = await liveTasks();
  return { store: new ThroughputStore(await connect('throughput'), keys), close };
});

it('keeps a minute for a few hours', async () => {
  const { keys, connect, close } = await liveTasks();
  const redis = await connect('throughput');
  const put = { minute: 7, counter: 'a', counts: new Map([['build', counts(1)]]) };
  await new ThroughputStore(redis, keys).put(put);
  const left = await redis.pttl(keys.throughput('7'));
  expect(left).toBeGreaterThan(KEPT_MS - 60_000);
  expect(left).toBeLessThanOrEqual(KEPT_MS);
  await close();
});
