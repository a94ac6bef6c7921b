// Runs the ScheduleStore contract tests on Redis.
import { ScheduleStore } from '../../../src/core/schedules/redis-store.js';
import { liveTasks } from '../../support/live-tasks.js';
import { testScheduleStore } from './store.suite.js';

testScheduleStore(async () => {
  const live = await liveTasks();
  return {
    store: live.store,
    another: live.another,
    schedules: live.schedules,
    anotherScheduler: async () =>
      new ScheduleStore(await live.connect('scheduler'), live.keys, { now: () => live.clock.now() }),
    now: () => live.clock.now(),
    pass: (ms) => live.clock.advance(ms),
    register: live.register,
    stored: live.storedKeys,
    close: live.close,
  };
});
