// Runs the SyncStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemorySyncStore } from '../../../../src/modules/collaboration/coordination/memory-store.js';
import { RETENTION_MS, testSyncStore } from './store.suite.js';

testSyncStore(async () => {
  const clock = new ManualClock();
  return {
    store: new MemorySyncStore(clock, { retentionMs: RETENTION_MS }),
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    close: async () => undefined,
  };
});
