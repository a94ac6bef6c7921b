// Published tasks under faults, on virtual time. `npm run sim -- --published` runs more seeds.

import type { Tampering } from '../../src/interfaces/testing/simulation/simulate.js';
import { caseCount, testSeeds } from '../support/seeds.js';
import { brokenRules } from './checked-plan.js';
import { publishedPlan } from './publishers.js';
import { inLua, inSubmissions } from './tampering.js';

it.each(testSeeds(caseCount(15)))('a confirmed task is ordered, visible, and ends once (seed %i)', async (seed) => {
  expect(await brokenRules(publishedPlan(seed))).toEqual([]);
});

const withoutCounts: Tampering = {
  ports: (ports, { kind }) =>
    kind === 'client' ? { ...ports, bus: Object.assign(ports.bus, { inspect: async () => undefined }) } : ports,
};

it.each<[string, Tampering]>([
  ['published order', inSubmissions({ source: { name: '1' } })],
  ['confirmed is visible', withoutCounts],
  ['stored once', inLua('review', ['lazy.tombstones.add(id)', ''])],
])("the check '%s' detects its bug", async (rule, tampering) => {
  const found: string[] = [];
  for (let seed = 1; seed <= 40 && !found.includes(rule); seed++)
    found.push(...(await brokenRules(publishedPlan(seed), tampering)));
  expect(found).toContain(rule);
});
