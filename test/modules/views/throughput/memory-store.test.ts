// Runs the ThroughputStore contract tests in memory, and checks that old minutes expire.
import { MemoryThroughputStore } from '../../../../src/modules/views/throughput/memory-store.js';
import { KEPT_MS, MINUTE_MS } from '../../../../src/modules/views/throughput/store.js';
import { counts, testThroughputStore } from './store.suite.js';

testThroughputStore(async () => ({ store: new MemoryThroughputStore(Date), close: async () => undefined }));

it('expires a minute after a few hours', async () => {
  let now = 0;
  const store = new MemoryThroughputStore({ now: () => now });
  const put = (minute: number) => store.put({ minute, counter: 'a', counts: new Map([['build', counts(1)]]) });
  await put(0);
  now = KEPT_MS + 2 * MINUTE_MS;
  await put(now / MINUTE_MS);
  expect((await store.read(0, 0))[0]!.size).toBe(0);
});
