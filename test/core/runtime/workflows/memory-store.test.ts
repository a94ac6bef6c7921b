// Runs the WorkflowStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryWorkflowStore } from '../../../../src/core/runtime/workflows/memory-store.js';
import { testWorkflowStore } from './store.suite.js';

testWorkflowStore(async () => {
  const clock = new ManualClock();
  const store = new MemoryWorkflowStore(clock);
  return {
    store,
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    stored: async () => (await store.list({ limit: 100 })).found.map(({ id }) => id),
    close: async () => undefined,
  };
});
