// Runs the RiskStore contract tests on Redis, and checks that the approvals of old tasks expire.
import { GIVEN_KEPT_MS, RiskStore } from '../../../../../src/modules/automation/autonomy/risk/redis-store.js';
import { liveTasks } from '../../../../support/live-tasks.js';
import { testRiskStore } from './store.suite.js';

testRiskStore(async () => {
  const { keys, connect, close } = await liveTasks();
  return { store: new RiskStore(await connect('risks'), keys), close };
});

it("expires a task's approvals 30 days after it ends", async () => {
  const { keys, connect, close } = await liveTasks();
  const redis = await connect('risks');
  const store = new RiskStore(redis, keys);
  const note = { capability: 'deploy', rule: { from: undefined, to: undefined }, task: 't' };
  await store.change({ ...note, given: { from: undefined, to: [] }, checkAt: 1 });
  expect(await redis.pttl(keys.given('t'))).toBe(-1);
  await store.change({ ...note, given: { from: [], to: [] } });
  expect(Math.abs((await redis.pttl(keys.given('t'))) - GIVEN_KEPT_MS)).toBeLessThan(60_000);
  await close();
});
