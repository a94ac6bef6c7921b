// Reads a list of the SDK page by page. A list that ended silently would leave the caller's remaining work undone.
import { InvalidInput } from './errors/call-errors.js';

const MAX_PAGE = 1000;

type Pages<T, Cursor> = (
  size: number,
  after: Cursor | undefined,
) => Promise<{ readonly items: readonly T[]; readonly next?: Cursor | undefined }>;

/** A list of the SDK: complete, unless the caller has given a `limit`. Rejects with INVALID_INPUT. */
export async function readList<T, Cursor>(limit: number | undefined, read: Pages<T, Cursor>): Promise<T[]> {
  if (limit !== undefined && !(Number.isInteger(limit) && limit >= 1))
    throw InvalidInput('The limit', 'it must be a whole number of at least 1');
  const wanted = limit ?? Number.POSITIVE_INFINITY;
  const found: T[] = [];
  let after: Cursor | undefined;
  do {
    const page = await read(Math.min(MAX_PAGE, wanted - found.length), after);
    found.push(...page.items);
    after = page.next;
  } while (after !== undefined && found.length < wanted);
  return found.slice(0, wanted);
}
