// Counts and sums by name. The names keep the order of their first occurrence.

export const addCount = <Name>(counts: Map<Name, number>, name: Name, amount = 1): void =>
  void counts.set(name, (counts.get(name) ?? 0) + amount);

/** How often each name occurs. */
export function countOf(names: Iterable<string>): Map<string, number> {
  const counts = new Map<string, number>();
  for (const name of names) addCount(counts, name);
  return counts;
}

export const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0);
