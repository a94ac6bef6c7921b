// Follows a cursor that begins and ends at '0', as those of SCAN and its relatives do.

/** Yields the pages that are not empty. */
export async function* cursorPages(next: (cursor: string) => Promise<[string, string[]]>): AsyncGenerator<string[]> {
  let cursor = '0';
  do {
    const [following, page] = await next(cursor);
    cursor = following;
    if (page.length > 0) yield page;
  } while (cursor !== '0');
}
