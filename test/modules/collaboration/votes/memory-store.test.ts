// Runs the VoteStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryVoteStore } from '../../../../src/modules/collaboration/votes/memory-store.js';
import { RETENTION_MS, testVoteStore } from './store.suite.js';

testVoteStore(async () => {
  const clock = new ManualClock();
  const store = new MemoryVoteStore(clock, { retentionMs: RETENTION_MS });
  return {
    store,
    another: async () => store,
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    stored: async () => (await store.list({ limit: 100 })).map(({ id }) => id),
    close: async () => undefined,
  };
});
