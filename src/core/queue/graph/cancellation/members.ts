// Reads the members of a tree that cancellation is concerned with.

import { isFinal } from '../../../tasks/contract.js';
import { rootOfTask } from '../../task/lineage.js';
import type { TaskLookup, TreeCursor, TreeTask } from '../../task/lookup.js';
import { hasUndoKey } from '../../task/rules/of-workflow.js';
import type { CancellationStore, CancelMark } from './store.js';

const PAGE = 5000;

export async function membersOf(tasks: TaskLookup, root: string): Promise<TreeTask[]> {
  const pages: (readonly TreeTask[])[] = [];
  let from: TreeCursor | undefined;
  do {
    const page = await tasks.treeTasks(root, { limit: PAGE, from });
    pages.push(page.tasks);
    from = page.next;
  } while (from !== undefined);
  return pages.flat();
}

/** The number of unfinished descendants of a task, without compensation. */
export async function countContinuing(tasks: TaskLookup, id: string): Promise<number> {
  const task = await tasks.find(id);
  // Most cancelled tasks have never started. Reading the tree for each of them would take quadratic time.
  if (task === undefined || task.attempt === 0) return 0;
  const continues = (member: TreeTask): boolean =>
    !isFinal(member.status) &&
    member.path.includes(id) &&
    ![...member.path.slice(member.path.indexOf(id) + 1), member.id].some(hasUndoKey);
  return (await membersOf(tasks, rootOfTask(task))).filter(continues).length;
}

/** The mark that covers a task, if any. */
export async function markOver(
  tasks: Pick<CancellationStore, 'covered'>,
  task: Parameters<typeof rootOfTask>[0],
): Promise<CancelMark | undefined> {
  return (await tasks.covered(rootOfTask(task), [task.id]))[0]?.mark;
}
