// Lists the tasks that are awaiting a person's approval.
import { splitTaskId } from '../../../base/names.js';
import type { TaskStore } from '../../../core/stores.js';
import { dataTermsOf } from '../../../core/tasks/approvals/questions.js';
import { withPaths } from '../tree/paths.js';
import type { WaitingApproval } from './contract.js';

/** Longest waiting first. `from` is the previous page's `next`. */
export async function listApprovals(
  store: Pick<TaskStore, 'approvals' | 'findTreeTasks' | 'observe'>,
  limit: number,
  from?: string,
  tenant?: string,
): Promise<{ readonly items: WaitingApproval[]; readonly next?: string }> {
  const { tasks, next } = await store.approvals(limit, from, tenant);
  const rejections = await Promise.all(tasks.map(({ id, approvals }) => rejectionsOf(store, id, approvals)));
  const items = tasks.map(({ id, tenant: own, capability, since, labels, approvals, risks, questions }, i) => ({
    task: id,
    ...splitTaskId(id),
    capability,
    ...(own !== undefined && { tenant: own }),
    labels: { ...labels },
    since: new Date(since).toISOString(),
    approvals: [...approvals],
    ...(risks && { risks: { ...risks } }),
    ...(questions && { questions: { ...questions } }),
    ...rejections[i],
  }));
  return { items: await withPaths(store, items, ({ task }) => task, tenant), ...(next !== undefined && { next }) };
}

async function rejectionsOf(
  store: Pick<TaskStore, 'observe'>,
  id: string,
  keys: readonly string[],
): Promise<Pick<WaitingApproval, 'rejected'>> {
  const terms = await Promise.all(keys.map((key) => dataTermsOf(store, id, key)));
  const entries = terms.flatMap(({ rejected }, i) => (rejected === undefined ? [] : [[keys[i], rejected]]));
  return entries.length === 0 ? {} : { rejected: Object.fromEntries(entries) };
}
