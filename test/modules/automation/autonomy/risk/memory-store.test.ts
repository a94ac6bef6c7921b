// Runs the RiskStore contract tests in memory, and checks that the approvals of old tasks expire.
import { MemoryRiskStore } from '../../../../../src/modules/automation/autonomy/risk/memory-store.js';
import { GIVEN_KEPT_MS } from '../../../../../src/modules/automation/autonomy/risk/store.js';
import { testRiskStore } from './store.suite.js';

testRiskStore(async () => ({ store: new MemoryRiskStore(Date), close: async () => undefined }));

it("expires a task's approvals 30 days after it ends", async () => {
  let now = 0;
  const store = new MemoryRiskStore({ now: () => now });
  const note = { capability: 'deploy', rule: { from: undefined, to: undefined }, task: 't' };
  await store.change({ ...note, given: { from: undefined, to: [] }, checkAt: 1 });
  now = 2 * GIVEN_KEPT_MS;
  expect(await store.given('t')).toEqual([]);
  await store.change({ ...note, given: { from: [], to: [] } });
  now += GIVEN_KEPT_MS;
  expect(await store.given('t')).toBeUndefined();
});
