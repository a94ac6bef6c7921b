// nextClass: strict priority, bounded starvation for any arrivals, and agreement with a reference model.
import * as fc from 'fast-check';
import type { PriorityClass } from '../../../src/base/priority.js';
import {
  type ClassOrder,
  DEFAULT_WEIGHTS,
  NEW_CLASS_ORDER,
  nextClass,
  P0_RUN,
  type Weights,
} from '../../../src/core/tasks/rules/class-order.js';
import { starvationBound } from '../../support/starvation-bound.js';

type Waiting = readonly [boolean, boolean, boolean, boolean];
const CLASSES = [0, 1, 2, 3] as const;

/** Serves a sequence of waiting sets; undefined where nothing waited. */
function drain(sequence: readonly Waiting[], weights: Weights = DEFAULT_WEIGHTS): (PriorityClass | undefined)[] {
  let state: ClassOrder = NEW_CLASS_ORDER;
  return sequence.map((waiting) => {
    const pick = nextClass(state, waiting, weights);
    state = pick?.state ?? NEW_CLASS_ORDER;
    return pick?.class;
  });
}

const always = (n: number, ...classes: PriorityClass[]): Waiting[] =>
  Array.from({ length: n }, () => CLASSES.map((c) => classes.includes(c)) as unknown as Waiting);

/** Bursts of arrivals: a waiting set, and how many picks it lasts. Long bursts cause starvation. */
const arrivals = fc
  .array(fc.tuple(fc.tuple(fc.boolean(), fc.boolean(), fc.boolean(), fc.boolean()), fc.integer({ min: 1, max: 60 })), {
    minLength: 1,
    maxLength: 30,
  })
  .map((bursts) => bursts.flatMap(([waiting, n]) => Array.from({ length: n }, () => waiting as Waiting)));
const anyWeights = fc
  .tuple(fc.integer({ min: 1, max: 50 }), fc.integer({ min: 1, max: 50 }), fc.integer({ min: 1, max: 50 }))
  .map((weights) => weights as Weights);

describe('nextClass', () => {
  it('returns nothing when no class waits', () => {
    expect(nextClass(NEW_CLASS_ORDER, [false, false, false, false])).toBeUndefined();
  });

  it('serves the most urgent class first', () => {
    expect(drain([...always(1, 0, 1, 2, 3), ...always(1, 1, 2, 3), ...always(1, 2, 3), ...always(1, 3)])).toEqual([
      0, 1, 2, 3,
    ]);
  });

  it('lets one other class through after sixteen P0', () => {
    const picks = drain(always(34, 0, 3));
    expect(picks.filter((c) => c === 3)).toHaveLength(2);
    expect([picks[16], picks[33]]).toEqual([3, 3]);
  });

  it('serves P3 after forty more urgent picks', () => {
    const picks = drain(always(82, 1, 3));
    expect([picks[40], picks[81]]).toEqual([3, 3]);
    expect(picks.filter((c) => c === 3)).toHaveLength(2);
  });

  it('serves all four classes when all of them always wait', () => {
    const picks = drain(always(17 * 30, 0, 1, 2, 3));
    const count = CLASSES.map((c) => picks.filter((pick) => pick === c).length);
    // One pick in seventeen is yielded, and shared among the classes that are owed a turn.
    expect(count).toEqual([16 * 30, 12, 11, 7]);
  });

  it('resets a class that had no tasks', () => {
    const picks = drain([...always(39, 1, 3), ...always(1, 1), ...always(40, 1, 3), ...always(1, 1, 3)]);
    expect(picks.indexOf(3)).toBe(80);
  });

  it('never skips a waiting class more often than the bound allows', async () => {
    await fc.assert(
      fc.property(arrivals, anyWeights, (sequence, weights) => {
        const picks = drain(sequence, weights);
        for (const c of CLASSES) {
          expect(longestWait(sequence, picks, c)).toBeLessThanOrEqual(starvationBound(weights, c));
        }
      }),
      { numRuns: 500 },
    );
  });

  it('picks a single P0 immediately', async () => {
    await fc.assert(
      fc.property(arrivals, anyWeights, (sequence, weights) => {
        const picks = drain(sequence, weights);
        sequence.forEach((waiting, i) => {
          if (waiting[0] && picks[i - 1] !== 0) expect(picks[i]).toBe(0);
        });
      }),
      { numRuns: 500 },
    );
  });

  it('matches a reference model that scans the whole history for every pick', async () => {
    await fc.assert(
      fc.property(arrivals, anyWeights, (sequence, weights) => {
        expect(drain(sequence, weights)).toEqual(twin(sequence, weights));
      }),
      { numRuns: 100 },
    );
  });

  it('computes the documented bounds', () => {
    expect(CLASSES.map((c) => starvationBound(DEFAULT_WEIGHTS, c))).toEqual([1, 62, 71, 90]);
    expect(P0_RUN).toBe(16);
  });
});

function longestWait(
  sequence: readonly Waiting[],
  picks: readonly (PriorityClass | undefined)[],
  c: PriorityClass,
): number {
  let longest = 0;
  let wait = 0;
  sequence.forEach((waiting, i) => {
    wait = waiting[c] && picks[i] !== c ? wait + 1 : 0;
    longest = Math.max(longest, wait);
  });
  return longest;
}

/** Stateless reference model: derives every pick from the whole history. */
function twin(sequence: readonly Waiting[], weights: Weights): (PriorityClass | undefined)[] {
  const picks: (PriorityClass | undefined)[] = [];
  for (let now = 0; now < sequence.length; now++) {
    const waiting = sequence[now]!;
    const lower = [1, 2, 3].filter((c) => waiting[c]);
    // A class is owed its turn at the pick that completes its weight since it last started waiting.
    const owedSince = (c: number): number => {
      let since = now;
      while (since > 0 && sequence[since - 1]![c] && picks[since - 1] !== c) since -= 1;
      let passed = 0;
      for (let i = since; i < now; i++) {
        if (picks[i]! < c) passed += 1;
        if (passed === weights[c - 1]) return i;
      }
      return Number.POSITIVE_INFINITY;
    };
    const owed = lower.filter((c) => owedSince(c) < now).sort((a, b) => owedSince(a) - owedSince(b) || a - b);
    let run = 0;
    for (let i = now - 1; i >= 0; i--) {
      if (picks[i] !== 0 || !(sequence[i]![1] || sequence[i]![2] || sequence[i]![3])) break;
      run += 1;
    }
    const best = owed[0] ?? lower[0];
    picks.push((waiting[0] && !(best !== undefined && run >= P0_RUN) ? 0 : best) as PriorityClass | undefined);
  }
  return picks;
}
