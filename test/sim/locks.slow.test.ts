// Locks under all simulator faults: two holders never overlap, except for a paused holder, whose token is then
// rejected.
import { simulate } from '../../src/interfaces/testing/simulation/simulate.js';
import { caseCount, testSeeds } from '../support/seeds.js';
import { lockPlan, pausedHolderPlan, type Seen } from './lockers.js';

const SEEDS = caseCount(75);

it.each([
  ['whatever fails', false],
  ['also if Redis loses its latest changes', true],
])(
  'an exclusive lock never has two active holders, %s',
  async (_, rewind) => {
    const seen: Seen = { held: 0, refused: 0, collisions: [] };
    for (const seed of testSeeds(SEEDS)) {
      const { violations } = await simulate(lockPlan(seed, seen, rewind));
      expect({ seed, collisions: seen.collisions, violations }).toEqual({ seed, collisions: [], violations: [] });
    }
    expect(seen.held).toBeGreaterThan((250 / 75) * SEEDS);
  },
  120_000,
);

it('the token of a holder that was paused beyond its lease is rejected', async () => {
  const seen: Seen = { held: 0, refused: 0, collisions: [] };
  const { violations } = await simulate(pausedHolderPlan(seen));
  expect({ ...seen, violations }).toMatchObject({ refused: 1, collisions: [], violations: [] });
});
