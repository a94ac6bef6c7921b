// Runs the OverviewStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryDeadLetterStore, MemoryLetterWorld } from '../../../../src/core/queue/dead-letters/memory-store.js';
import { MemoryTaskWorld } from '../../../../src/core/queue/tasks/memory/store.js';
import { MemoryOverviewStore } from '../../../../src/modules/views/overview/memory-store.js';
import { testOverviewStore } from './store.suite.js';

testOverviewStore(async () => {
  const clock = new ManualClock();
  const tasks = new MemoryTaskWorld(clock);
  const letters = new MemoryLetterWorld(tasks, clock);
  return {
    store: tasks.store(),
    letters: new MemoryDeadLetterStore(letters),
    overviews: new MemoryOverviewStore(tasks, letters),
    another: async () => tasks.store(),
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    register: async () => undefined,
    stored: async () => [],
    close: async () => undefined,
  };
});
