// Runs the BreakerStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryBreakerStore, MemoryBreakerWorld } from '../../../../src/core/queue/breakers/memory-store.js';
import { testBreakerStore } from './store.suite.js';

testBreakerStore(async () => {
  const clock = new ManualClock();
  const world = new MemoryBreakerWorld(clock);
  return {
    store: new MemoryBreakerStore(world),
    another: async () => new MemoryBreakerStore(world),
    offer: async (capability, agents) => {
      world.offering = (asked) => (asked === capability ? agents : []);
    },
    pass: (ms) => clock.advance(ms),
    close: async () => undefined,
  };
});
