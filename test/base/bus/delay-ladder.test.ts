// How the delay ladder rounds a delay, checked against brute force, and that its paths add up.
import * as fc from 'fast-check';
import {
  LADDER_LEVELS,
  LADDER_TOP_MS,
  LADDER_UNIT_MS,
  ladderAtLeastMs,
  ladderMs,
  ladderPath,
} from '../../../src/base/bus/delay-ladder.js';

const waits = fc.oneof(
  fc.integer({ min: 0, max: LADDER_TOP_MS }),
  fc.integer({ min: 0, max: 5000 }),
  fc.double({ min: 0, max: LADDER_TOP_MS, noNaN: true }),
);

/** Every number of units with at most three set bits, smallest first: built from all triples of levels. */
const steps = (() => {
  const found = new Set<number>();
  for (let a = 0; a < LADDER_LEVELS; a++)
    for (let b = 0; b < LADDER_LEVELS; b++)
      for (let c = 0; c < LADDER_LEVELS; c++) {
        let units = 0;
        for (const level of new Set([a, b, c])) units += 2 ** level;
        found.add(units);
      }
  return [...found].sort((a, b) => a - b);
})();

/** The longest such delay that does not exceed the requested delay. */
function searched(ms: number): number {
  let best = steps[0]!;
  for (const units of steps) if (units * LADDER_UNIT_MS <= ms) best = units;
  return best * LADDER_UNIT_MS;
}

describe('ladderMs', () => {
  it.each([
    [0, 100],
    [50, 100],
    [100, 100],
    [199, 100],
    [999, 900],
    [1500, 1400],
    [3100, 2800],
    [12_700, 11_200],
    [25_500, 22_400],
    [300_000, 281_600],
    [LADDER_TOP_MS, 22_937_600],
    [LADDER_TOP_MS + 1, LADDER_TOP_MS + 1],
  ])('of %d is %d', (asked, waits) => expect(ladderMs(asked)).toBe(waits));

  it('matches a brute-force search of all three-step paths', async () => {
    await fc.assert(fc.property(waits, (ms) => expect(ladderMs(ms)).toBe(searched(ms))));
  });

  it('never exceeds the requested delay, and is at most an eighth plus one unit shorter', async () => {
    const waited = fc.double({ min: LADDER_UNIT_MS, max: LADDER_TOP_MS, noNaN: true });
    await fc.assert(
      fc.property(waited, (ms) => {
        expect(ladderMs(ms)).toBeLessThanOrEqual(ms);
        expect(ladderMs(ms)).toBeGreaterThan(ms * 0.875 - LADDER_UNIT_MS);
      }),
    );
  });

  it('is idempotent and monotonic', async () => {
    await fc.assert(
      fc.property(waits, waits, (a, b) => {
        expect(ladderMs(ladderMs(a))).toBe(ladderMs(a));
        if (a <= b) expect(ladderMs(a)).toBeLessThanOrEqual(ladderMs(b));
      }),
    );
  });
});

describe('ladderAtLeastMs', () => {
  it('is the shortest three-step path that is long enough', async () => {
    await fc.assert(
      fc.property(waits, (ms) => {
        const enough = [...steps, 2 ** LADDER_LEVELS].find((units) => units * LADDER_UNIT_MS >= ms)!;
        expect(ladderAtLeastMs(ms)).toBe(enough * LADDER_UNIT_MS);
      }),
    );
    expect(ladderAtLeastMs(LADDER_TOP_MS + 1)).toBe(LADDER_TOP_MS + 1);
  });
});

describe('ladderPath', () => {
  it('adds up to the delay in at most three hops, starting at the highest level', async () => {
    await fc.assert(
      fc.property(waits, (ms) => {
        const { level, bits } = ladderPath(ms);
        const levels = bits.split('.').flatMap((bit, i) => (bit === '1' ? [LADDER_LEVELS - 1 - i] : []));
        expect(bits).toMatch(/^([01]\.){17}[01]$/);
        expect(levels.length).toBeGreaterThanOrEqual(1);
        expect(levels.length).toBeLessThanOrEqual(3);
        expect(levels[0]).toBe(level);
        expect(levels.reduce((sum, n) => sum + LADDER_UNIT_MS * 2 ** n, 0)).toBe(ladderMs(ms));
      }),
    );
  });
});
