// Runs the ThreadStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryThreadStore } from '../../../../src/modules/collaboration/threads/memory-store.js';
import { RETENTION_MS, testThreadStore } from './store.suite.js';

testThreadStore(async () => {
  const clock = new ManualClock();
  const store = new MemoryThreadStore(clock, { retentionMs: RETENTION_MS });
  return {
    store,
    another: async () => store,
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    stored: async () => (await store.list({ limit: 100 })).threads.map(({ id }) => id),
    close: async () => undefined,
  };
});
