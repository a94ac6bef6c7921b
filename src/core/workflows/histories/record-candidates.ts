// Finds the histories that a RecordQuery may select, newest first, without reading their tasks or entries.
import { chronologicalKey } from '../../../base/paging.js';
import { type RecordQuery, UNFINISHED } from './record.js';
import type { ListPlace, StoredWorkflow, WorkflowStore } from './store.js';

const PAGE = 200;

export async function* candidatesOf(
  store: WorkflowStore,
  query: RecordQuery,
  signal?: AbortSignal,
): AsyncGenerator<StoredWorkflow> {
  for await (const page of pagesOf(store, query)) {
    signal?.throwIfAborted();
    yield* page.filter((stored) => mayBeSelected(query, stored));
  }
}

async function* pagesOf(store: WorkflowStore, { ids, phases }: RecordQuery): AsyncGenerator<readonly StoredWorkflow[]> {
  if (ids !== undefined) return yield* pagesAt(store, (await store.findMany([...new Set(ids)])).map(placeOf));
  if (phases?.every((phase) => UNFINISHED.includes(phase))) return yield* pagesAt(store, await store.unfinished());
  // Not by type: the store knows only the type that began a history.
  let after: ListPlace | undefined;
  do {
    const page = await store.list({ limit: PAGE, ...(after && { after }) });
    yield page.found;
    after = page.next;
  } while (after !== undefined);
}

const placeOf = ({ id, startedAt }: StoredWorkflow): ListPlace => ({ id, openedAt: startedAt });

async function* pagesAt(store: WorkflowStore, places: readonly ListPlace[]): AsyncGenerator<StoredWorkflow[]> {
  const keys = places.map(chronologicalKey).sort().reverse();
  for (let from = 0; from < keys.length; from += PAGE) {
    const ids = keys.slice(from, from + PAGE).map((key) => key.slice(key.indexOf(' ') + 1));
    const found = new Map((await store.findMany(ids)).map((stored) => [stored.id, stored]));
    yield ids.flatMap((id) => found.get(id) ?? []);
  }
}

/** Most workflows have completed, which is final, so their tasks need not be read to reject them. */
function mayBeSelected({ types, phases }: RecordQuery, stored: StoredWorkflow): boolean {
  const { hasTask, isHidden, ended, type, laterVersions = [] } = stored;
  if (!hasTask || isHidden === true) return false;
  if (ended?.as !== 'completed') return true;
  const holders = [type, ...laterVersions.map(([capability]) => capability)];
  return (phases?.includes('completed') ?? true) && (types?.some((one) => holders.includes(one)) ?? true);
}
