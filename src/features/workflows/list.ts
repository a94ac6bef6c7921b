// Lists workflows by type and status. The status follows from a workflow's task, so no store can select by it.
import type { Stores } from '../stores.js';
import type { Status, WorkflowState } from './contract.js';
import type { StoredWorkflow, WorkflowQuery } from './store.js';
import { viewWorkflow } from './view.js';

/** The number of workflows that one read examines for a status. */
const SEARCH_BATCH_SIZE = 200;
/** A request stops searching after this many reads, which examine at least 100,000 workflows. */
const MAX_READS = 500;

type Source = Pick<Stores, 'workflows' | 'tasks'>;

export interface WorkflowPage {
  readonly items: WorkflowState[];
  readonly next?: WorkflowQuery['after'];
}

/** Newest first. A page is short only at the end of the list, or after MAX_READS. */
export async function pageOfWorkflows(stores: Source, query: WorkflowQuery, status?: Status): Promise<WorkflowPage> {
  const items: WorkflowState[] = [];
  let { after } = query;
  for (let reads = 0; reads < MAX_READS && items.length < query.limit; reads++) {
    const wanted = query.limit - items.length;
    const limit = status === undefined || reads === 0 ? wanted : SEARCH_BATCH_SIZE;
    const { found, next } = await stores.workflows.list({ ...query, ...(after && { after }), limit });
    const views = await Promise.all(found.map((each) => viewIf(stores, each, status)));
    const matches = found.flatMap((stored, i) => (views[i] === undefined ? [] : [{ stored, view: views[i] }]));
    items.push(...matches.slice(0, wanted).map(({ view }) => view));
    if (matches.length > wanted) {
      const { id, startedAt } = matches[wanted - 1]!.stored;
      return { items, next: { id, openedAt: startedAt } };
    }
    if (next === undefined) return { items };
    after = next;
  }
  return { items, next: after };
}

/** undefined: the workflow has another status. */
export async function viewIf(
  { tasks }: Source,
  stored: StoredWorkflow,
  status?: Status,
): Promise<WorkflowState | undefined> {
  // Most workflows have completed, which is final, so their tasks need not be read.
  if (stored.ended?.as === 'completed' && (status ?? 'completed') !== 'completed') return undefined;
  const view = viewWorkflow(stored, stored.hasTask ? await tasks.find(stored.id) : undefined);
  return (status ?? view.status) === view.status ? view : undefined;
}
