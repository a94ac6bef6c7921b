// The property test can fail: it finds every planted bug within a bounded number of programs.
import { atRandom, explore } from './explore.js';
import { MUTANTS } from './mutants.js';
import { printFailure } from './print.js';
import { operationsOf } from './program.js';
import { type Failure, shrink } from './shrink.js';
import type { Tamper } from './simulate.js';

const MAX_SEEDS = 300;

jest.setTimeout(600_000);
afterEach(() => jest.restoreAllMocks());

async function search(first: number, rules: readonly string[], tamper?: Tamper): Promise<Failure> {
  for (let seed = first; seed < first + MAX_SEEDS; seed++) {
    const failure = await explore(seed, { runsAs: 'workflow', size: 7 }, atRandom, tamper);
    if (failure?.checked.violations.some(({ rule }) => rules.includes(rule))) return failure;
  }
  throw new Error(`The bug survived ${MAX_SEEDS} programs.`);
}

it.each(MUTANTS)('finds that $name', async ({ seed, breaks, plant }) => {
  await search(seed, breaks, plant());
});

it('prints a failure with its seed and a small program', async () => {
  const { seed, breaks, plant } = MUTANTS.find(({ breaks }) => breaks.includes('undo'))!;
  const tamper = plant();
  const { scenario, checked } = await shrink(await search(seed, breaks, tamper), tamper);
  expect(operationsOf(scenario.program.body).length).toBeLessThanOrEqual(2);
  expect(printFailure(seed, scenario, checked)).toMatch(/^Seed \d+ differs.*was not undone.*undo: true/s);
});
