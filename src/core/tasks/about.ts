// Selects the items of a list by what their work is about, where the list has no index for that.

import { splitTaskId } from '../../base/names.js';
import type { TaskLookup } from '../queue/task/lookup.js';
import type { Labels } from './contract.js';
import { hasLabels } from './queries/records.js';
import type { TaskListing } from './queries/store.js';
import { idsOfSource } from './source-id.js';
import type { LabelFilter } from './views/list.js';

export interface About {
  readonly tenant?: string | undefined;
  readonly labels?: LabelFilter | undefined;
  /** Selects the work that this message id or idempotency key has started, with its descendants. */
  readonly sourceId?: string | undefined;
}

export async function whichAreAbout<Item extends { readonly task: string; readonly labels?: Labels | undefined }>(
  tasks: TaskListing & TaskLookup,
  items: readonly Item[],
  { tenant, labels, sourceId }: About,
): Promise<Item[]> {
  const labeled = items.filter((item) => hasLabels(item.labels, labels));
  if (sourceId === undefined) return labeled;
  const sources = new Set([sourceId, ...(await idsOfSource(tasks, sourceId, tenant))]);
  const stored = await Promise.all(labeled.map(({ task }) => tasks.find(task)));
  return labeled.filter(({ task }, i) =>
    [task, splitTaskId(task).run, stored[i]?.root].some((id) => id && sources.has(id)),
  );
}
