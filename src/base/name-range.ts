// Reads one page of records that are listed by name, without reading the others.

export interface NameRange {
  /** Exclusive. */
  readonly after?: string | undefined;
  readonly limit?: number | undefined;
}

/** The records of the first names in the range, sorted by name. `load` may omit records, and then gets further names. */
export async function loadRange<T>(
  names: readonly string[],
  { after = '', limit = Number.POSITIVE_INFINITY }: NameRange,
  load: (names: readonly string[]) => Promise<readonly T[]>,
): Promise<T[]> {
  const left = names.filter((name) => name > after).sort();
  let found: T[] = [];
  for (let size = limit; left.length > 0 && found.length < limit; size *= 2)
    found = found.concat(await load(left.splice(0, size)));
  return found.slice(0, limit);
}
