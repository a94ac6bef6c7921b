// A workflow gives the same result and has the same effects as the same code run once without interruption.

import { caseCount } from '../../../support/seeds.js';
import { atEveryPoint, atRandom, explore, type Strategy } from './explore.js';
import type { Shape } from './generate.js';
import { printFailure } from './print.js';
import { seeds } from './seeds.js';
import { shrink } from './shrink.js';

jest.setTimeout(600_000);

const holds = (shape: Shape, strategy: Strategy) => async (seed: number) => {
  const failure = await explore(seed, shape, strategy);
  if (failure === undefined) return;
  const { scenario, checked } = await shrink(failure);
  throw new Error(printFailure(seed, scenario, checked));
};

describe.each([
  ['workflow', 20],
  ['handler', 5],
] as const)('a %s equals the plain program', (runsAs, programs) => {
  it.each(seeds(caseCount(programs)))(
    'with random faults, seed %i',
    holds({ runsAs, size: 7, hasStamp: true }, atRandom),
  );
  // Seed 1 gives a program with many more points.
  it.each(seeds(1, 2))(
    'with each fault at each point, seed %i',
    holds({ runsAs, size: 2, hasStamp: true }, atEveryPoint),
  );
});
