// Runs the LockStore contract tests in memory.

import { caseCount, testSeeds } from '../../../support/seeds.js';
import { testCircles } from './circles.suite.js';
import { keepsTheRule } from './histories.js';
import { memoryWorld } from './memory-world.js';
import { testRecovery } from './recovery.suite.js';
import { testLockStore } from './store.suite.js';

testLockStore(memoryWorld);
describe('a store that lost recent writes', () => testRecovery(memoryWorld));
describe('deadlocks', () => testCircles(memoryWorld));

it.each(testSeeds(caseCount(5)))('never has two exclusive holders or a decreasing token (seed %i)', (seed) =>
  keepsTheRule(memoryWorld, seed, 200),
);
