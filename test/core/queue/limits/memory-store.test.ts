// Runs the LimitStore contract tests in memory.

import { MemoryWorld, memoryStores } from '../../../../src/app/memory-stores.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { caseCount } from '../../../support/seeds.js';
import { testLimitBacklog } from './backlog.suite.js';
import { testLimitInvariants } from './invariants.suite.js';
import { testSeveralLimits } from './several.suite.js';
import { type LimitStoreWorld, testLimitStore } from './store.suite.js';

async function make(): Promise<LimitStoreWorld> {
  const clock = new ManualClock();
  const world = new MemoryWorld({ clock });
  const { tasks, limits, locks } = memoryStores(world);
  const { model } = world.tasks;
  const maps = { limit: model.limits, using: model.using, refills: model.refills, turns: model.lanes };
  return {
    store: tasks,
    another: async () => world.tasks.store(),
    limits,
    locks,
    anotherLimits: async () => memoryStores(world).limits,
    now: () => clock.now(),
    pass: (ms) => clock.advance(ms),
    register: async () => undefined,
    stored: async () =>
      Object.entries({ ...maps, 'turns:lanes': model.lanesAt }).flatMap(([kind, map]) =>
        [...map.keys()].map((key) => `:${kind}:${key}`),
      ),
    close: async () => undefined,
  };
}

testLimitStore(make);
testSeveralLimits(make);
testLimitBacklog(make);
testLimitInvariants(make, caseCount(12));
