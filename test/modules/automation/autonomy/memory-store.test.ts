// Runs the AutonomyStore contract tests in memory, and checks that old days and marks expire.
import { MemoryAutonomyStore } from '../../../../src/modules/automation/autonomy/memory-store.js';
import { DAY_MS, KEPT_DAYS } from '../../../../src/modules/automation/autonomy/store.js';
import { testAutonomyStore } from './store.suite.js';

testAutonomyStore(async () => ({ store: new MemoryAutonomyStore(Date), close: async () => undefined }));

it('expires a day and its marks after 30 days', async () => {
  let now = 0;
  const store = new MemoryAutonomyStore({ now: () => now });
  await store.put({ day: 0, counter: 'a', counts: new Map([['tasks', { ended: 1 }]]) });
  await store.mark(new Map([['r1', ['approved']]]));
  now = (KEPT_DAYS + 2) * DAY_MS;
  await store.put({ day: KEPT_DAYS + 2, counter: 'a', counts: new Map([['tasks', { ended: 1 }]]) });
  expect((await store.read(0, 0))[0]!.size).toBe(0);
  expect((await store.marks(['r1'])).size).toBe(0);
});
