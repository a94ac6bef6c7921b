// Chooses the faults with which the program of a seed runs.
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { check, hasFailed } from './check.js';
import { generate, type Shape } from './generate.js';
import { range } from './program.js';
import type { Failure } from './shrink.js';
import type { Fault, Scenario, Tamper } from './simulate.js';

/** `points`, `ms`: how many points the uninterrupted run had, and how long it took. */
export type Strategy = (chance: Chance, points: number, ms: number) => (readonly Fault[])[];

const downtime = (chance: Chance): number => chance.one([0, chance.from(1, 4000), chance.from(4000, 20_000)]);

/** Each kind of fault at each point, one at a time. */
export const atEveryPoint: Strategy = (chance, points) =>
  range(points).flatMap((point) =>
    (['crash', 'restart', 'outage', 'cancel'] as const).map((kind) => [
      { kind, when: { point }, ...((kind === 'crash' || kind === 'restart') && { downMs: downtime(chance) }) },
    ]),
  );

/** A few runs, each with up to three faults at random points and times. */
export const atRandom: Strategy = (chance, points, ms) => {
  const fault = (): Fault => {
    const kind = chance.one(['crash', 'crash', 'restart', 'restart', 'outage', 'cancel'] as const);
    const when = kind === 'outage' || chance.hit(0.7) ? { point: chance.below(points) } : { at: chance.from(1, ms) };
    return { kind, when, ...((kind === 'crash' || kind === 'restart') && { downMs: downtime(chance) }) };
  };
  return [1, 2, 3].map((count) => range(count).map(fault));
};

/** Runs the program of a seed without faults, and then with those of the strategy. Resolves to the first failure. */
export async function explore(
  seed: number,
  shape: Shape,
  strategy: Strategy,
  tamper?: Tamper,
): Promise<Failure | undefined> {
  const chance = Chance.of(seed, 'faults');
  const plain: Scenario = { program: generate(seed, shape), faults: [], suspendsEarly: chance.hit(0.5) };
  const first = await check(plain, tamper);
  if (hasFailed(first)) return { scenario: plain, checked: first };
  for (const faults of strategy(chance, first.simulated.points.length, (first.expected.endedAt ?? 10_000) + 1)) {
    const scenario = { ...plain, faults };
    const checked = await check(scenario, tamper);
    if (hasFailed(checked)) return { scenario, checked };
  }
  return undefined;
}
