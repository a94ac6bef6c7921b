// Lists workflows by type, status, version, release and tenant. Their store selects only by type, since most of the
// others follow from a workflow's task.

import type { TaskCursor } from '../../queue/task/lookup.js';
import type { CoreStores } from '../../stores.js';
import type { Task } from '../../tasks/contract.js';
import type { Status, WorkflowState } from './contract.js';
import type { StoredWorkflow, WorkflowQuery } from './store.js';
import { viewWorkflow } from './view.js';

/** The number of workflows that one read examines for a status. */
const SEARCH_BATCH_SIZE = 200;
/** A request stops searching after this many reads, which examine at least 100,000 workflows. */
const MAX_READS = 500;

type Source = Pick<CoreStores, 'workflows' | 'tasks'>;

export interface WorkflowFilter {
  readonly status?: Status | undefined;
  readonly version?: string | undefined;
  readonly release?: string | undefined;
  readonly tenant?: string | undefined;
}

export interface WorkflowPage {
  readonly items: WorkflowState[];
  readonly next?: WorkflowQuery['after'];
}

/** Newest first. A page is short only at the end of the list, or after MAX_READS. */
export async function pageOfWorkflows(
  stores: Source,
  query: WorkflowQuery,
  filter: WorkflowFilter = {},
): Promise<WorkflowPage> {
  const items: WorkflowState[] = [];
  const isFiltered = Object.values(filter).some((value) => value !== undefined);
  let { after } = query;
  for (let reads = 0; reads < MAX_READS && items.length < query.limit; reads++) {
    const wanted = query.limit - items.length;
    const limit = !isFiltered || reads === 0 ? wanted : SEARCH_BATCH_SIZE;
    const { found, next } = await stores.workflows.list({ ...query, ...(after && { after }), limit });
    const views = await Promise.all(found.map((each) => viewIf(stores, each, filter)));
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

export interface TenantWorkflowQuery extends WorkflowFilter {
  readonly tenant: string;
  readonly type?: string | undefined;
  readonly limit: number;
}

/** Searches the tasks of a tenant, and so has their order. A page is short only at the end, or after MAX_READS. */
export async function pageOfTenantWorkflows(
  stores: Source,
  { type, limit, ...filter }: TenantWorkflowQuery,
  from?: TaskCursor,
): Promise<{ readonly items: WorkflowState[]; readonly next?: TaskCursor }> {
  const items: WorkflowState[] = [];
  let place = from;
  for (let reads = 0; reads < MAX_READS && items.length < limit; reads++) {
    const wanted = limit - items.length;
    const read = (count: number) => stores.tasks.page({ tenant: filter.tenant, outline: true, limit: count }, place);
    let page = await read(reads === 0 ? wanted : SEARCH_BATCH_SIZE);
    let views = await viewsOf(page.tasks);
    // A cursor is only known for the end of a read.
    while (views.length > wanted) {
      page = await read(page.tasks.findIndex(({ id }) => id === views[wanted - 1]!.workflow_id) + 1);
      views = await viewsOf(page.tasks);
    }
    items.push(...views);
    if (page.next === undefined) return { items };
    place = page.next;
  }
  return { items, next: place };

  async function viewsOf(tasks: readonly { readonly id: string }[]): Promise<WorkflowState[]> {
    const found = await stores.workflows.findMany(tasks.map(({ id }) => id));
    const listed = found.filter((one) => one.isHidden !== true && (type ?? one.type) === one.type);
    const views = await Promise.all(listed.map((one) => viewIf(stores, one, filter)));
    const byId = new Map(listed.map(({ id }, i) => [id, views[i]]));
    return tasks.flatMap(({ id }) => byId.get(id) ?? []);
  }
}

/** undefined: the workflow does not match the filter. */
export async function viewIf(
  { tasks }: Source,
  stored: StoredWorkflow,
  { status, version, release, tenant }: WorkflowFilter,
): Promise<WorkflowState | undefined> {
  if (version !== undefined && version !== stored.codeVersion) return undefined;
  // Most workflows have completed, which is final, so their tasks need not be read.
  if (stored.ended?.as === 'completed' && (status ?? 'completed') !== 'completed') return undefined;
  const task = stored.hasTask ? await tasks.find(stored.id) : undefined;
  if (tenant !== undefined && !(task?.tenant === tenant && isHistoryOf(stored, task))) return undefined;
  if (release !== undefined && release !== task?.release) return undefined;
  const view = viewWorkflow(stored, task);
  return (status ?? view.status) === view.status ? view : undefined;
}

/** A history may outlast its task, whose id another tenant can then use. */
export const isHistoryOf = ({ owner }: StoredWorkflow, task: Task): boolean =>
  owner === undefined || owner === Date.parse(task.submitted_at);
