// Locks under all simulator faults: two holders never overlap, except for a paused holder, whose token is then
// rejected.
import { simulate } from '../../src/interfaces/testing/simulation/simulate.js';
import { caseCount, testSeeds } from '../support/seeds.js';
import { lockPlan, type Seen } from './lockers.js';

const SEEDS = caseCount(75);
/** Few seeds pause a holder at the right moment, and any new service changes which. */
const MAX_SEEDS = 400;

it.each([
  ['whatever fails', false],
  ['also if Redis loses its latest changes', true],
])(
  'an exclusive lock never has two active holders, %s',
  async (_, rewind) => {
    const seen: Seen = { held: 0, refused: 0, collisions: [] };
    for (const [i, seed] of testSeeds(MAX_SEEDS).entries()) {
      if (i >= SEEDS && seen.refused > 0) break;
      const { violations } = await simulate(lockPlan(seed, seen, rewind));
      expect({ seed, collisions: seen.collisions, violations }).toEqual({ seed, collisions: [], violations: [] });
    }
    expect(seen.held).toBeGreaterThan((250 / 75) * SEEDS);
    expect(seen.refused).toBeGreaterThan(0);
  },
  120_000,
);
