// Counts and sums by name. The names keep the order of their first occurrence.

export const addCount = (counts: Map<string, number>, name: string, amount = 1): void =>
  void counts.set(name, (counts.get(name) ?? 0) + amount);

/** How often each name occurs. */
export function countOf(names: Iterable<string>): Map<string, number> {
  const counts = new Map<string, number>();
  for (const name of names) addCount(counts, name);
  return counts;
}
