// Finds the open approvals of a task's descendants, for which the task itself appears only to be waiting.

import { rootOfTask } from '../../../core/queue/task/lineage.js';
import type { TaskLookup } from '../../../core/queue/task/lookup.js';
import { APPROVAL } from '../../../core/queue/task/rules/reserved-keys.js';
import { handlerQuestions } from '../../../core/tasks/approvals/questions.js';
import type { Task } from '../../../core/tasks/contract.js';
import type { EffectStore } from '../../../core/tasks/effects/store.js';
import type { TaskListing } from '../../../core/tasks/queries/store.js';
import { readPaths } from '../tree/paths.js';
import type { OpenApproval } from './rules/snapshot.js';

const PAGE = 100;
const MAX_PAGES = 10;

/**
 * The approval that has waited longest. Searches the tenant's 1,000 oldest approvals instead of the tree, which may be
 * far larger. Descendants that findTreeTasks() hides from the caller are skipped.
 */
export async function approvalBelow(
  tasks: EffectStore & TaskListing & TaskLookup,
  task: Task,
  now: number,
): Promise<OpenApproval | undefined> {
  const tree = await tasks.treeTasks(rootOfTask(task), { limit: 2 });
  if (tree.tasks.length < 2 && tree.next === undefined) return undefined;
  let from: string | undefined;
  for (let pages = 0; pages < MAX_PAGES; pages++) {
    const page = await tasks.approvals(PAGE, from, task.tenant);
    const found = page.tasks.length === 0 ? [] : await tasks.findTreeTasks(page.tasks.map(({ id }) => id));
    const below = new Set(found.filter(({ path }) => path.includes(task.id)).map(({ id }) => id));
    for (const { id, approvals } of page.tasks.filter((each) => below.has(each.id))) {
      const [first] = approvals.length === 0 ? [{ key: APPROVAL }] : await handlerQuestions(tasks, id, approvals, now);
      if (first !== undefined) return { ...first, task: id, path: (await readPaths(tasks, [id])).get(id) };
    }
    from = page.next;
    if (from === undefined) break;
  }
  return undefined;
}
