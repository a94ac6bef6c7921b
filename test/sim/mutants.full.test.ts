// Tests of the checker: it must catch every injected bug within a bounded number of seeds.
import { simulate } from '../../src/interfaces/testing/simulation/simulate.js';
import { MUTANTS } from './mutants.js';
import { planOf } from './plan.js';

/** A mutant that passes this many seeds has survived. */
const MAX_SEEDS = 200;

it.each(MUTANTS.map((mutant) => [mutant.name, mutant] as const))(
  'detects: %s',
  async (_, { breaks, tampering, where, seed: first = 1 }) => {
    for (const seed of [first, ...Array.from({ length: MAX_SEEDS }, (_, i) => i + 1)]) {
      const plan = planOf(seed, where);
      const { violations, history } = await simulate(plan, tampering());
      // An edit that breaks a script would be caught without testing the checker.
      expect(history.residue.filter((left) => /@user_script|does not contain/.test(left))).toEqual([]);
      if (violations.some(({ rule }) => breaks.includes(rule))) return;
    }
    throw new Error(`It lived through ${MAX_SEEDS} seeds.`);
  },
  120_000,
);
