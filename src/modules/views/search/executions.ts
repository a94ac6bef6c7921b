// Lists executions, newest first. The work for one page is bounded, however much is stored.
import { inBatches } from '../../../base/in-batches.js';
import { splitTaskId } from '../../../base/names.js';
import type { RunCursor, TaskCursor } from '../../../core/queue/task/lookup.js';
import { hasLabels } from '../../../core/tasks/queries/records.js';
import type { PageFilter } from '../../../core/tasks/queries/store.js';
import { isOfTenant } from '../../../core/tasks/views/list.js';
import type { ExecutionState, ListedExecution } from './contract.js';
import { describeRoot, type SearchStores } from './describe.js';

/** `capability` and `text` must match one of the root's own tasks, and `tenant` every task of the tree. */
export interface ExecutionFilter extends Pick<PageFilter, 'labels' | 'since' | 'until' | 'limit' | 'text' | 'tenant'> {
  readonly states?: readonly ExecutionState[] | undefined;
  readonly capability?: string | undefined;
}

export interface ExecutionPage {
  readonly items: ListedExecution[];
  /** Unset once everything has been searched. A page with `next` may be short or empty. */
  readonly next?: TaskCursor;
}

interface Candidates {
  readonly ids: readonly string[];
  readonly next: TaskCursor | undefined;
}

/** The store bounds each of these reads. */
const MAX_READS = 5;
/** Each root is read with its parameters, which may be large. */
const ROOTS_AT_ONCE = 5;
/** An offset beyond the last task of any run. */
const END = 2 ** 31;
const after = ({ at, run }: RunCursor): TaskCursor => ({ at, run, offset: END });

/** Paging neither skips nor repeats an execution. `from` is the previous page's `next`. */
export async function listExecutions(
  stores: SearchStores,
  filter: ExecutionFilter,
  from?: TaskCursor,
): Promise<ExecutionPage> {
  const read = (filter.text ?? filter.capability) === undefined ? byRuns : byTasks;
  // A search reads a limited range, so the work whose source id is the text comes first, however old it is.
  const exact = await withSourceId(stores, filter);
  const items = from === undefined ? await describeWanted(stores, exact, filter) : [];
  let place = from;
  for (let reads = 0; reads < MAX_READS && items.length < filter.limit; reads++) {
    const { ids, next } = await read(stores, { ...filter, limit: filter.limit - items.length }, place);
    const others = ids.filter((id) => !exact.includes(id));
    items.push(...(await describeWanted(stores, others, filter)));
    if (next === undefined) return { items };
    place = next;
  }
  return { items, next: place };
}

/** Leaves room for one more item, since only the search yields a cursor. */
async function withSourceId(
  { tasks }: SearchStores,
  { text, states: _, ...filter }: ExecutionFilter,
): Promise<string[]> {
  if (text === undefined || filter.limit === 1) return [];
  const found = await tasks.page({ ...filter, sourceId: text, roots: true, outline: true, limit: filter.limit - 1 });
  return found.tasks.map(({ id }) => id);
}

async function describeWanted(stores: SearchStores, ids: readonly string[], filter: ExecutionFilter) {
  const found: (ListedExecution | undefined)[] = [];
  for (const some of inBatches(ids, ROOTS_AT_ONCE))
    found.push(...(await Promise.all(some.map((id) => describeOwn(stores, id, filter.tenant)))));
  return found.flatMap((one) =>
    one && (filter.states?.includes(one.state) ?? true) && hasLabels(one.labels, filter.labels) ? [one] : [],
  );
}

async function describeOwn(stores: SearchStores, id: string, tenant: string | undefined) {
  const found = await describeRoot(stores, id);
  if (found === undefined || tenant === undefined) return found;
  // Checked last, so that the counts and costs include no task that was added in between.
  const parts = [{ root: splitTaskId(id).run }, { run: id }];
  const areOwn = await Promise.all(parts.map((part) => isOfTenant(stores.tasks, part, tenant)));
  return areOwn.every(Boolean) ? found : undefined;
}

/** A run's record does not distinguish a failure from a cancellation. */
const RUN_STATES: Readonly<Record<ExecutionState, readonly string[]>> = {
  running: ['open', 'running'],
  completed: ['completed'],
  failed: ['failed'],
  cancelled: ['failed'],
};

async function byRuns({ tasks }: SearchStores, filter: ExecutionFilter, from?: TaskCursor): Promise<Candidates> {
  const states = filter.states?.flatMap((state) => RUN_STATES[state]);
  const { runs, next } = await tasks.runs({ ...filter, states, roots: true }, from);
  return { ids: runs.map(({ run }) => run.id), next: next && after(next) };
}

async function byTasks({ tasks }: SearchStores, filter: ExecutionFilter, from?: TaskCursor): Promise<Candidates> {
  const { tasks: found, next } = await tasks.page({ ...filter, states: undefined, roots: true, outline: true }, from);
  const runs = await Promise.all([...new Set(found.map(({ run }) => run))].map((run) => tasks.findRun(run)));
  // Another program may publish a standalone task with an id of the form '<run>.<key>'.
  const ids = [...new Set(found.map(({ id, run }) => (runs.some((stored) => stored?.id === run) ? run : id)))];
  // One match is enough, so the rest of that run is skipped.
  return { ids, next: next && next.run === ids.at(-1) ? after(next) : next };
}
