// Selects few combinations that together contain every possible pair of values.
type Dimensions = Readonly<Record<string, readonly string[]>>;
export type Combination<D extends Dimensions> = { readonly [Name in keyof D]: D[Name][number] };

export function allCombinations<D extends Dimensions>(dimensions: D): Combination<D>[] {
  let all: object[] = [{}];
  for (const [name, values] of Object.entries(dimensions))
    all = all.flatMap((partial) => values.map((value) => ({ ...partial, [name]: value })));
  return all as Combination<D>[];
}

function pairsIn(combination: object): string[] {
  const entries = Object.entries(combination);
  return entries.flatMap((first, i) => entries.slice(i + 1).map((second) => `${first} ${second}`));
}

/** Greedy: takes the combination with the most missing pairs until none is missing. The seed decides ties. */
export function pairwise<C extends object>(possible: readonly C[], seed: number): C[] {
  const candidates = possible.map((combination) => ({ combination, pairs: pairsIn(combination) }));
  const missing = new Set(candidates.flatMap(({ pairs }) => pairs));
  const selected: C[] = [];
  while (missing.size > 0) {
    const gains = candidates.map(({ pairs }) => pairs.filter((pair) => missing.has(pair)).length);
    const top = Math.max(...gains);
    const best = candidates.filter((_, i) => gains[i] === top);
    const { combination, pairs } = best[((Math.abs(seed) + selected.length) * 7919) % best.length]!;
    selected.push(combination);
    for (const pair of pairs) missing.delete(pair);
  }
  return selected;
}
