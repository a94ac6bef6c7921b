// The order of a pattern's steps.
import type { PatternStep } from './contract.js';

export type Steps = Readonly<Record<string, PatternStep>>;
export type Dependencies = ReadonlyMap<string, readonly string[]>;

/** The steps that must end before each step. */
export function dependenciesOf(steps: Steps): Dependencies {
  const names = Object.keys(steps);
  return new Map(names.map((name, i) => [name, steps[name]!.after ?? (i === 0 ? [] : [names[i - 1]!])]));
}

/** The transitive dependencies of a step. */
export function ancestors(name: string, after: Dependencies): ReadonlySet<string> {
  const found = new Set<string>();
  const left = [...after.get(name)!];
  for (let next = left.pop(); next !== undefined; next = left.pop()) {
    if (found.has(next)) continue;
    found.add(next);
    left.push(...after.get(next)!);
  }
  return found;
}
