// Workflows under all faults of the simulator: each ends, and no finished step runs again.
// MUSTER_SIM_SEEDS=500 runs more seeds.
import { simulate } from '../../src/interfaces/testing/simulation/simulate.js';
import { caseCount, testSeeds } from '../support/seeds.js';
import { type Travels, tripPlan } from './travellers.js';

const SEEDS = Number(process.env.MUSTER_SIM_SEEDS ?? caseCount(50));

it('workflows end and repeat no finished step, whatever fails', async () => {
  const travels: Travels = { ran: 0, ended: 0, wrong: [] };
  for (const seed of testSeeds(SEEDS)) {
    const { violations } = await simulate(tripPlan(seed, travels));
    expect({ seed, wrong: travels.wrong, violations }).toEqual({ seed, wrong: [], violations: [] });
  }
  expect(travels.ended).toBeGreaterThan(SEEDS);
  expect(travels.ran).toBeGreaterThan(travels.ended * 4);
}, 120_000);
