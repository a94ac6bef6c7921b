// Runs the AutonomyStore contract tests on Redis, and checks that every key expires.
import { AutonomyStore } from '../../../../src/modules/automation/autonomy/redis-store.js';
import { DAY_MS, KEPT_DAYS } from '../../../../src/modules/automation/autonomy/store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { testAutonomyStore } from './store.suite.js';

testAutonomyStore(async () => {
  const { keys, connect, close } = await liveTasks();
  return { store: new AutonomyStore(await connect('autonomy'), keys), close };
});

it('keeps a day and its marks for 30 days', async () => {
  const { keys, connect, close } = await liveTasks();
  const redis = await connect('autonomy');
  const store = new AutonomyStore(redis, keys);
  await store.put({ day: 7, counter: 'a', counts: new Map([['tasks', { ended: 1 }]]) });
  await store.mark(new Map([['r1', ['approved']]]));
  const left = await Promise.all([keys.autonomy('7'), keys.helped('r1')].map((key) => redis.pttl(key)));
  for (const ms of left) expect(Math.abs(ms - KEPT_DAYS * DAY_MS)).toBeLessThan(60_000);
  await close();
});
