// A table of tasks that shows their paths beside their ids.
import { table } from './output.js';

/** Like table(), with a column 'name' after the first. It is omitted if no row has a path. */
export function namedTable(
  titles: readonly string[],
  rows: readonly (readonly string[])[],
  paths: readonly (string | undefined)[],
): string[] {
  if (paths.every((path) => path === undefined)) return table(titles, rows);
  return table(
    titles.toSpliced(1, 0, 'name'),
    rows.map((row, i) => row.toSpliced(1, 0, paths[i] ?? '')),
  );
}
