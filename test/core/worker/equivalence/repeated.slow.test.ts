// A workflow that fails once, and is then retried, replayed or restored, keeps the invariants of repeated.ts.
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { caseCount } from '../../../support/seeds.js';
import { hasFailed } from './check.js';
import { atRandom } from './explore.js';
import { printFailure } from './print.js';
import { checkRepeated, failingOnce } from './repeated.js';
import { seeds } from './seeds.js';
import { shrink } from './shrink.js';

jest.setTimeout(600_000);

describe.each(['retry', 'replay', 'restore'] as const)('a workflow that needs a %s', (recovery) => {
  it.each(seeds(caseCount(10), 20))('keeps its invariants, seed %i', async (seed) => {
    const plain = failingOnce(seed, recovery);
    const run = async (faults: typeof plain.faults) => {
      const scenario = { ...plain, faults };
      const checked = await checkRepeated(scenario);
      if (!hasFailed(checked)) return checked.simulated;
      const smallest = await shrink({ scenario, checked }, undefined, checkRepeated);
      throw new Error(printFailure(seed, smallest.scenario, smallest.checked));
    };
    const { points, until } = await run([]);
    const faults = atRandom(Chance.of(seed, 'faults'), points.length, until).at(-1)!;
    await run(faults.filter(({ kind }) => kind !== 'cancel'));
  });
});
