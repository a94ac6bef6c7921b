// Runs the MismatchStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryMismatchStore } from '../../../../src/core/runtime/mismatches/memory-store.js';
import { testMismatchStore } from './store.suite.js';

testMismatchStore(async () => {
  const clock = new ManualClock();
  return {
    store: new MemoryMismatchStore(clock),
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    close: async () => undefined,
  };
});
