// The whole product on virtual time, under seeded faults: no accepted task is ever lost.

import { tell } from '../../src/interfaces/testing/simulation/failure-text.js';
import { digestOf } from '../../src/interfaces/testing/simulation/history.js';
import { shrink } from '../../src/interfaces/testing/simulation/shrink.js';
import {
  type SimulationPlan,
  type SimulationReport,
  simulate,
} from '../../src/interfaces/testing/simulation/simulate.js';
import { testSeeds } from '../support/seeds.js';
import { type PlanChoice, planOf } from './plan.js';
import { FLOORS, type Floors, REWIND_FLOORS, REWIND_SEEDS, SEEDS, Work } from './work.js';

// The same on every machine; `npm run sim -- --seeds N` runs more. This is over twice the 30 seeds within which a
// general plan catches every injected bug that it can show (mutants.full.test.ts).
const PATIENCE_MS = 240_000;

async function expectKept(plan: SimulationPlan, report: SimulationReport, option = ''): Promise<void> {
  if (report.violations.length === 0) return;
  const shrunk = await shrink(plan);
  throw new Error(tell(shrunk.plan, shrunk.report, `npm run sim -- --seed ${plan.seed}${option} --story`));
}

it('the same seed produces a byte-identical history', async () => {
  for (const seed of [3, 11, 19, 27, 42]) {
    const [first, second] = [await simulate(planOf(seed)), await simulate(planOf(seed))];
    expect(digestOf(second.history)).toBe(digestOf(first.history));
    expect(first.history.entries.length).toBeGreaterThan(5);
  }
});

it('a different seed produces a different history', async () => {
  const digests = await Promise.all([1, 2, 3].map(async (seed) => digestOf((await simulate(planOf(seed))).history)));
  expect(new Set(digests).size).toBe(3);
});

/** Runs the seeds, and returns the kinds of work of which they did too little. */
async function simulateAll(count: number, choice: PlanChoice, floors: Floors): Promise<string[]> {
  const work = new Work();
  const seeds = testSeeds(count);
  for (const seed of seeds) {
    const plan = planOf(seed, choice);
    const report = await simulate(plan);
    work.add(plan, report);
    await expectKept(plan, report, choice.rewind === true ? ' --rewind' : '');
  }
  // The floors were counted for the seeds from 1 on.
  return seeds[0] === 1 ? work.short(floors) : [];
}

it(
  'no seed violates a guarantee',
  async () => {
    expect(await simulateAll(SEEDS, {}, FLOORS)).toEqual([]);
  },
  PATIENCE_MS,
);

it(
  'no seed violates a guarantee when the store loses its latest writes',
  async () => {
    expect(await simulateAll(REWIND_SEEDS, { rewind: true }, REWIND_FLOORS)).toEqual([]);
  },
  PATIENCE_MS,
);
