// A workflow gives the same result and has the same effects as the same code run once without interruption.
import { check } from './check.js';
import { atEveryPoint, atRandom, explore, type Strategy } from './explore.js';
import type { Shape } from './generate.js';
import { printFailure } from './print.js';
import type { Program } from './program.js';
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
  it.each(seeds(programs))('with random faults, seed %i', holds({ runsAs, size: 7 }, atRandom));
  // Seed 1 gives a program with many more points.
  it.each(seeds(1, 2))('with each fault at each point, seed %i', holds({ runsAs, size: 2 }, atEveryPoint));
});

// A known difference. The engine marks failed steps to run again before the failure of the attempt is settled, so a crash
// in between gives the workflow another attempt. Once this passes, remove `hasLostFailure`.
it.failing('does not repeat a failed task after a crash just before the workflow is dead', async () => {
  const program: Program = { runsAs: 'workflow', body: [{ kind: 'task', name: 'charge', ms: 10, failures: 1 }] };
  const { points } = (await check({ program, faults: [] })).simulated;
  const point = points.lastIndexOf('before settle');
  expect((await check({ program, faults: [{ kind: 'crash', when: { point } }] })).violations).toEqual([]);
});
