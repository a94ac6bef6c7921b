// Counts dead letters by cause. The store has the counts for a filter by capability or fingerprint. Any other filter
// reads its dead letters one page at a time.
import type { Tally, TallyQuery } from '../../core/queue/dead-letters/store.js';
import { type LetterDeps, pagesOf } from './find.js';
import type { LetterFilter } from './rules/filter.js';
import { Tallies } from './rules/tallies.js';

type Stores = Pick<LetterDeps, 'letters' | 'tasks'>;
type Query = Pick<TallyQuery, 'after' | 'limit' | 'times'>;

export const hasStoredCounts = ({ capability: _, fingerprint: __, ...others }: LetterFilter): boolean =>
  Object.values(others).every((value) => value === undefined);

/** May return more than the fingerprints that `after` and `limit` select. */
export function talliesOf(stores: Stores, filter: LetterFilter, query: Query): Promise<readonly Tally[]> {
  if (!hasStoredCounts(filter)) return countLetters(stores, filter, query);
  const { capability, fingerprint } = filter;
  return stores.letters.tallies({ ...query, capability, fingerprint });
}

export async function countLetters(
  stores: Stores,
  filter: LetterFilter,
  { times, except }: Query & { readonly except?: ReadonlyMap<string, unknown> },
): Promise<readonly Tally[]> {
  const tallies = new Tallies(times);
  for await (const page of pagesOf(stores, filter))
    for (const letter of page) if (!except?.has(letter.id)) tallies.add(letter);
  return tallies.all;
}
