// Lists the tasks that are awaiting a person's approval.
import { splitTaskId } from '../../../../base/names.js';
import type { TaskStore } from '../store.js';
import { withPaths } from '../tree-view/paths.js';
import type { WaitingApproval } from './contract.js';

/** Longest waiting first. `from` is the previous page's `next`. */
export async function listApprovals(
  store: Pick<TaskStore, 'approvals' | 'findTreeTasks'>,
  limit: number,
  from?: string,
  tenant?: string,
): Promise<{ readonly items: WaitingApproval[]; readonly next?: string }> {
  const { tasks, next } = await store.approvals(limit, from, tenant);
  const items = tasks.map(({ id, tenant: own, capability, since, labels, approvals, risks, questions }) => ({
    task: id,
    ...splitTaskId(id),
    capability,
    ...(own !== undefined && { tenant: own }),
    labels: { ...labels },
    since: new Date(since).toISOString(),
    approvals: [...approvals],
    ...(risks && { risks: { ...risks } }),
    ...(questions && { questions: { ...questions } }),
  }));
  return { items: await withPaths(store, items, ({ task }) => task, tenant), ...(next !== undefined && { next }) };
}
