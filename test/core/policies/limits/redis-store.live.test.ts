// Runs the LimitStore contract tests on Redis.
import { LimitStore } from '../../../../src/core/policies/limits/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { caseCount } from '../../../support/seeds.js';
import { testLimitBacklog } from './backlog.suite.js';
import { testLimitInvariants } from './invariants.suite.js';
import { testSeveralLimits } from './several.suite.js';
import { type LimitStoreWorld, testLimitStore } from './store.suite.js';

async function make(): Promise<LimitStoreWorld> {
  const live = await liveTasks();
  return {
    store: live.store,
    another: live.another,
    limits: live.limits,
    locks: live.locks,
    anotherLimits: async () => new LimitStore(await live.connect('limits'), live.keys, { now: () => live.clock.now() }),
    now: () => live.clock.now(),
    pass: (ms) => live.clock.advance(ms),
    register: live.register,
    stored: live.storedKeys,
    close: live.close,
  };
}

testLimitStore(make);
testSeveralLimits(make);
testLimitBacklog(make);
testLimitInvariants(make, caseCount(2));
