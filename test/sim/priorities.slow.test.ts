// Priorities, routes and fan-outs under faults, on virtual time. `npm run sim -- --priorities` runs more seeds.

import type { Tampering } from '../../src/interfaces/testing/simulation/simulate.js';
import { caseCount, testSeeds } from '../support/seeds.js';
import { brokenRules } from './checked-plan.js';
import { priorityPlan } from './priorities.js';
import { inLua, inTaskStore } from './tampering.js';

it.each(testSeeds(caseCount(10)))(
  'a ready task waits in one place, and the most urgent starts (seed %i)',
  async (seed) => {
    expect(await brokenRules(priorityPlan(seed))).toEqual([]);
  },
);

const hidesP0 = inTaskStore((tasks) => ({
  async countPicks(...args) {
    const answer = await tasks.countPicks(...args);
    const { started, new: fresh } = answer.counts;
    return fresh.slice(1).some(Boolean) ? { ...answer, counts: { started, new: fresh.with(0, 0) } } : answer;
  },
}));

it.each<[string, Tampering]>([
  ['one place', inLua('*', ['(is_started or message or', '(message or'])],
  ['urgent first', hidesP0],
])("the check '%s' detects its bug", async (rule, tampering) => {
  const found: string[] = [];
  for (let seed = 1; seed <= 20 && !found.includes(rule); seed++)
    found.push(...(await brokenRules(priorityPlan(seed), tampering)));
  expect(found).toContain(rule);
});
