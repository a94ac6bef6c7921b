// The voting rules, checked against every possible continuation of a vote.

import * as fc from 'fast-check';
import { CHOICES, type Choice, toThousandths, voteSpec } from '../../../../src/core/ports/votes/contract.js';
import type { Counts, Terms } from '../../../../src/modules/collaboration/votes/rules.js';
import { newStores } from '../../../support/embedded.js';
import { caseCount } from '../../../support/seeds.js';
import { expectedDecision } from './reference.js';

const RUNS = { numRuns: caseCount(500) };
const terms: fc.Arbitrary<Terms> = fc.oneof(
  fc.constantFrom<Terms>({ quorum: 'majority' }, { quorum: 'unanimous' }),
  fc.integer({ min: 1, max: 1000 }).map((thousandths) => ({ quorum: 'threshold' as const, thousandths })),
);
const ballots = fc.array(fc.constantFrom(...CHOICES), { minLength: 1, maxLength: 9 });

function countsOf(cast: readonly Choice[], voters: number): Counts {
  const counts = { yes: 0, no: 0, abstain: 0, silent: voters - cast.length };
  for (const choice of cast) counts[choice] += 1;
  return counts;
}

/** Casts the ballots in order. Resolves to the decision, and to how many ballots it took. */
async function play(how: Terms, cast: readonly Choice[], size = cast.length) {
  const { votes } = newStores();
  const voters = Array.from({ length: size }, (_, n) => `voter-${n}`);
  await votes.open({ id: 'v', question: 'Merge?', voters, openedBy: 'ann', timeoutMs: 600_000, ...how });
  for (const [n, choice] of cast.entries()) {
    await votes.cast('v', voters[n]!, { choice });
    const { result } = (await votes.find('v'))!;
    if (result !== undefined) return { decision: result.decision, ballots: n + 1 };
  }
  return { decision: undefined, ballots: cast.length };
}

const neededYes = async (how: Terms, voters: number): Promise<number> =>
  (await play(how, Array(voters).fill('yes'))).ballots;

it('a vote ends exactly when the missing ballots cannot change it, with the result that they would have given', async () => {
  await fc.assert(
    fc.property(terms, ballots, fc.integer({ min: 0, max: 9 }), async (how, cast, missing) => {
      const size = cast.length + missing;
      const expected = cast.map((_, n) => expectedDecision(how, countsOf(cast.slice(0, n + 1), size)));
      const ballots = expected.findIndex(Boolean) + 1 || cast.length;
      expect(await play(how, cast, size)).toEqual({ decision: expected[ballots - 1], ballots });
    }),
    RUNS,
  );
});

it('the order of ballots does not matter, even if the vote ends early', async () => {
  const shuffled = ballots.chain((cast) =>
    fc.tuple(fc.constant(cast), fc.shuffledSubarray(cast, { minLength: cast.length })),
  );
  await fc.assert(
    fc.property(terms, shuffled, async (how, [cast, other]) => {
      const { decision } = await play(how, cast);
      expect(decision).toBeDefined();
      expect((await play(how, other)).decision).toBe(decision);
    }),
    RUNS,
  );
});

it.each([
  [{ quorum: 'majority' }, 4, 3],
  [{ quorum: 'majority' }, 5, 3],
  [{ quorum: 'unanimous' }, 5, 5],
  [{ quorum: 'threshold', thousandths: 700 }, 10, 7],
  [{ quorum: 'threshold', thousandths: 700 }, 3, 3],
  [{ quorum: 'threshold', thousandths: 1 }, 3, 1],
] as const)('%j of %i needs %i', async (how, voting, needed) => {
  expect(await neededYes(how, voting)).toBe(needed);
});

it('a threshold of 0.07 needs 7 of 100, though 0.07 * 100 is more than 7', async () => {
  expect(0.07 * 100).toBeGreaterThan(7);
  expect(await neededYes({ quorum: 'threshold', thousandths: toThousandths(0.07) }, 100)).toBe(7);
});

it('accepts thresholds with up to three decimals', () => {
  const isValid = (threshold: number): boolean =>
    voteSpec.safeParse({ question: '?', voters: ['ann'], quorum: 'threshold', threshold }).success;
  for (let n = 1; n <= 1000; n++) expect(isValid(n / 1000)).toBe(true);
  for (const threshold of [0, -0.1, 1.001, 0.0001, 0.3333, Number.NaN]) expect(isValid(threshold)).toBe(false);
});
