// Runs the GraphStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryGraphStore } from '../../../../src/integrations/langgraph/graphs/memory-store.js';
import { RETENTION_MS, testGraphStore } from './store.suite.js';

testGraphStore(async () => {
  const clock = new ManualClock();
  const store = new MemoryGraphStore(clock, { retentionMs: RETENTION_MS });
  return {
    store,
    pass: (ms) => clock.advance(ms),
    stored: () => store.threads(0, 100),
    close: async () => undefined,
  };
});
