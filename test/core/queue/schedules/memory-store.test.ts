// Runs the ScheduleStore contract tests in memory.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryScheduleStore } from '../../../../src/core/queue/schedules/memory-store.js';
import { MemoryTaskWorld } from '../../../../src/core/queue/tasks/memory/store.js';
import { testScheduleStore } from './store.suite.js';

testScheduleStore(async () => {
  const clock = new ManualClock();
  const world = new MemoryTaskWorld(clock);
  return {
    store: world.store(),
    another: async () => world.store(),
    schedules: new MemoryScheduleStore(world),
    anotherScheduler: async () => new MemoryScheduleStore(world),
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    register: async () => undefined,
    stored: async () => [...world.model.schedules.keys(), ...world.model.scheduleTurns.keys()],
    close: async () => undefined,
  };
});
