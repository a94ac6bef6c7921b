// The rule that chooses a model.
import * as fc from 'fast-check';
import {
  COMPLEXITIES,
  type Complexity,
  type Contender,
  choose,
  type Miss,
} from '../../../src/integrations/ai/choice.js';

/** The choices of a call in which every model misses. */
function walk(models: readonly Contender[], wanted: Complexity, outcomeOf: (turn: number) => Miss['outcome']) {
  const misses: Miss[] = [];
  for (let next = choose(models, wanted, misses); next !== undefined; next = choose(models, wanted, misses)) {
    if (misses.length === models.length) throw new Error('The walk does not end');
    misses.push({ index: next.index, outcome: outcomeOf(misses.length) });
  }
  return misses;
}

it.each<[string, Complexity, number[]]>([
  ['low low', 'high', [0, 1]],
  ['low high', 'medium', [0, 1]],
  ['low high', 'high', [1, 0]],
  ['high medium', 'low', [1, 0]],
  ['low medium high medium', 'medium', [1, 3, 2, 0]],
  ['low medium high', 'high', [2, 1, 0]],
])('falls back through [%s] for complexity %s in the order %j', (levels, wanted, order) => {
  const models = levels.split(' ').map((complexity) => ({ complexity, fit: 'full' }) as Contender);
  expect(walk(models, wanted, () => 'unavailable').map(({ index }) => index)).toEqual(order);
});

it('asks no model twice, none beyond the budget, and none weaker than one whose answer was invalid', async () => {
  const complexity = fc.constantFrom(...COMPLEXITIES);
  const list = fc.array(fc.record({ complexity, fit: fc.constantFrom('full', 'capped', 'none') }), { minLength: 1 });
  const outcomes = fc.array(fc.constantFrom('invalid', 'unavailable'), { minLength: 1 });
  await fc.assert(
    fc.property(list, complexity, outcomes, (models, wanted, drawn) => {
      const misses = walk(models, wanted, (turn) => drawn[turn % drawn.length]!);
      const asked = misses.map(({ index }) => index);
      const affordable = [...models.keys()].filter((i) => models[i]!.fit !== 'none');
      const strength = (i: number) => COMPLEXITIES.indexOf(models[i]!.complexity) * 100 + i;
      expect(new Set(asked).size).toBe(asked.length);
      if (affordable.length === 0) return void expect(asked).toHaveLength(1);
      expect(affordable).toEqual(expect.arrayContaining(asked));
      if (models.some(({ fit }) => fit === 'full')) expect(models[asked[0]!]!.fit).toBe('full');
      let floor = -1;
      for (const { index, outcome } of misses) {
        expect(strength(index)).toBeGreaterThan(floor);
        if (outcome === 'invalid') floor = strength(index);
      }
      expect(affordable.filter((i) => strength(i) > floor && !asked.includes(i))).toEqual([]);
    }),
    { numRuns: 500 },
  );
});
