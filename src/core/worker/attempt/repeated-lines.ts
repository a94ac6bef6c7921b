// A plain handler runs from its start each time it resumes after a wait. The lines that it logs again on the way are
// stored only once. They are compared by content, since the code really runs, and may have something new to say.

import { addCount } from '../../../base/counts.js';
import { readLogs } from '../../data/output/logs/read.js';
import type { StoredLine } from '../../data/output/logs/rules.js';
import type { Author, Items } from '../../data/output/store.js';
import type { CoreInstance } from '../../instance.js';

const contentOf = ({ level, message, fields }: Omit<StoredLine, 'at'>): string =>
  JSON.stringify([level, message, fields]);

/** Resolves to a filter for the lines of this attempt, which accepts those that are new. */
export async function newLinesFilter(instance: CoreInstance, { id }: Author): Promise<(line: Items) => boolean> {
  // A task without a history has never waited.
  if ((await instance.ports.workflows.find(id)) === undefined) return () => true;
  const stored = new Map<string, number>();
  for await (const line of readLogs(instance, id, {})) if (line.step === undefined) addCount(stored, contentOf(line));
  return ({ items, step }) => {
    const content = contentOf(JSON.parse(items[0]!));
    const left = step === undefined ? (stored.get(content) ?? 0) : 0;
    if (left > 0) stored.set(content, left - 1);
    return left === 0;
  };
}
