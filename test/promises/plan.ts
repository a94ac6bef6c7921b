// The plan of a trial, as a string such as `chat kill@refund deploy@approval seed=7`, and how plans are drawn.
import { Chance } from 'muster/testing';
import { DISTURBANCE_NAMES, type DisturbanceName, disturbance } from './disturbances.js';
import type { Moment } from './timeline.js';
import { WAY_NAMES, type WayName } from './ways/index.js';

export interface Plan {
  readonly way: WayName;
  readonly disturbances: readonly { readonly name: DisturbanceName; readonly moment: Moment }[];
  /** Draws the accounts, the amounts, the other customer's decision and the age of a snapshot. */
  readonly seed: number;
}

export const planText = ({ way, disturbances, seed }: Plan): string =>
  [way, ...disturbances.map(({ name, moment }) => `${name}@${moment}`), `seed=${seed}`].join(' ');

export function oneOf<T extends string>(what: string, value: string | undefined, known: readonly T[]): T {
  if (known.includes(value as T)) return value as T;
  throw new Error(`'${value ?? ''}' is not ${what}. Next: use one of ${known.join(', ')}.`);
}

export function parsePlan(text: string): Plan {
  const [, words, seed = 1] = /^(.*?)(?:\s+seed=(\d+))?$/s.exec(text.trim())!;
  const [way, ...rest] = words!.split(/\s+/);
  const disturbances = rest.map((word) => {
    const [given, moment] = word.split('@');
    const name = oneOf('a disturbance', given, DISTURBANCE_NAMES);
    return { name, moment: oneOf(`a moment of ${name}`, moment, disturbance(name).moments) };
  });
  if (!canCombine(disturbances.map(({ name }) => name))) throw new Error(CANNOT_COMBINE);
  return { way: oneOf('a way', way, WAY_NAMES), disturbances, seed: Number(seed) };
}

export const needsServers = ({ disturbances }: Plan): boolean =>
  disturbances.some(({ name }) => disturbance(name).needs === 'servers');

export const CANNOT_COMBINE =
  'Real servers cannot skip time, so `queue` is not paired with a kill or a failure of a store.';
const canCombine = (names: readonly DisturbanceName[]): boolean =>
  new Set(names.flatMap((name) => disturbance(name).needs ?? [])).size < 2;

export const PAIRS = DISTURBANCE_NAMES.flatMap((first, i) =>
  DISTURBANCE_NAMES.slice(i + 1).map((second) => [first, second]),
).filter(canCombine);

/** The undisturbed trial, each disturbance alone, and that many different pairs. */
export function drawPlans(way: WayName, seed: number, pairs: number): Plan[] {
  const chance = Chance.of(seed, way);
  const left = [...PAIRS];
  const draw = (names: readonly DisturbanceName[]): Plan => ({
    way,
    disturbances: names.map((name) => ({ name, moment: chance.one(disturbance(name).moments) })),
    seed: chance.from(1, 9999),
  });
  return [
    draw([]),
    ...DISTURBANCE_NAMES.map((name) => draw([name])),
    ...PAIRS.slice(0, pairs).map(() => draw(left.splice(chance.below(left.length), 1)[0]!)),
  ];
}
