// The voting rules, checked against every possible continuation of a vote.
import fc from 'fast-check';
import { CHOICES, type Choice, toThousandths, voteSpec } from '../../../../src/core/ports/votes/contract.js';
import { type Counts, decide, neededYes, type Terms } from '../../../../src/modules/collaboration/votes/rules.js';

const RUNS = { numRuns: 500 };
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

/** Reference implementation of the result once everyone has voted: yes / (voters who do not abstain). */
function isEnough({ quorum, thousandths = 0 }: Terms, { yes, no }: Counts): boolean {
  if (yes === 0) return false;
  if (quorum === 'majority') return yes > no;
  return quorum === 'unanimous' ? no === 0 : yes * 1000 >= thousandths * (yes + no);
}

/** The results for every way in which the remaining voters could vote. */
function endings(how: Terms, counts: Counts): Set<boolean> {
  const found = new Set<boolean>();
  for (let yes = 0; yes <= counts.silent; yes++)
    for (let no = 0; yes + no <= counts.silent; no++)
      found.add(
        isEnough(how, {
          yes: counts.yes + yes,
          no: counts.no + no,
          abstain: counts.abstain + counts.silent - yes - no,
          silent: 0,
        }),
      );
  return found;
}

it('a vote ends exactly when the missing ballots cannot change it, with the result that they would have given', () => {
  fc.assert(
    fc.property(terms, ballots, fc.integer({ min: 0, max: 9 }), (how, cast, missing) => {
      const counts = countsOf(cast, cast.length + missing);
      const possible = endings(how, counts);
      const expected = possible.size > 1 ? undefined : possible.has(true) ? 'approved' : 'rejected';
      expect(decide(how, counts)).toBe(expected);
    }),
    RUNS,
  );
});

it('the order of ballots does not matter, even if the vote ends early', () => {
  const decisionOf = (how: Terms, cast: readonly Choice[]): string | undefined => {
    for (let n = 1; n <= cast.length; n++) {
      const decision = decide(how, countsOf(cast.slice(0, n), cast.length));
      if (decision !== undefined) return decision;
    }
    return undefined;
  };
  const shuffled = ballots.chain((cast) =>
    fc.tuple(fc.constant(cast), fc.shuffledSubarray(cast, { minLength: cast.length })),
  );
  fc.assert(
    fc.property(terms, shuffled, (how, [cast, other]) => {
      const decision = decisionOf(how, cast);
      expect(decision).toBeDefined();
      expect(decisionOf(how, other)).toBe(decision);
    }),
    RUNS,
  );
});

it.each([
  [{ quorum: 'majority' }, 4, 3],
  [{ quorum: 'majority' }, 5, 3],
  [{ quorum: 'majority' }, 0, 1],
  [{ quorum: 'unanimous' }, 5, 5],
  [{ quorum: 'unanimous' }, 0, 1],
  [{ quorum: 'threshold', thousandths: 700 }, 10, 7],
  [{ quorum: 'threshold', thousandths: 700 }, 3, 3],
  [{ quorum: 'threshold', thousandths: 1 }, 3, 1],
] as const)('%j of %i needs %i', (how, voting, needed) => {
  expect(neededYes(how, voting)).toBe(needed);
});

it('a threshold of 0.07 needs 7 of 100, though 0.07 * 100 is more than 7', () => {
  expect(0.07 * 100).toBeGreaterThan(7);
  expect(neededYes({ quorum: 'threshold', thousandths: toThousandths(0.07) }, 100)).toBe(7);
});

it('accepts thresholds with up to three decimals', () => {
  const isValid = (threshold: number): boolean =>
    voteSpec.safeParse({ question: '?', voters: ['ann'], quorum: 'threshold', threshold }).success;
  for (let n = 1; n <= 1000; n++) expect(isValid(n / 1000)).toBe(true);
  for (const threshold of [0, -0.1, 1.001, 0.0001, 0.3333, Number.NaN]) expect(isValid(threshold)).toBe(false);
});
