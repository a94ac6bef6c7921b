// Orders compensation in a cancelled tree: a workflow is undone after its descendants have ended and been undone.

import { markOver, membersOf } from '../../queue/graph/cancellation/members.js';
import { rootOfTask } from '../../queue/task/lineage.js';
import type { TreeTask } from '../../queue/task/lookup.js';
import { hasUndoKey } from '../../queue/task/rules/of-workflow.js';
import type { TaskStore } from '../../stores.js';
import { isFinal, type Task } from '../../tasks/contract.js';

/** The compensation task checks again when these have ended. */
const MAX_AWAITED = 100;

/** Reads in progress. The workflows of a tree are cancelled together, and each needs the same list. */
const reads = new WeakMap<TaskStore, Map<string, Promise<TreeTask[]>>>();

/** The tasks that must end before a workflow is undone. Empty unless it is in a cancelled tree. */
export async function tasksBeforeUndo(tasks: TaskStore, workflow: Task): Promise<readonly string[]> {
  const mark = await markOver(tasks, workflow);
  if (mark === undefined) return [];
  const root = rootOfTask(workflow);
  const members = await sharedMembers(tasks, root, `${root} ${mark.top} ${mark.at}`);
  // A compensation task counts if its workflow does.
  const subjectOf = ({ id, parent }: TreeTask): string => (hasUndoKey(id) ? parent! : id);
  const below = members.filter(
    (task) => !isFinal(task.status) && task.path.includes(workflow.id) && subjectOf(task) !== workflow.id,
  );
  const covered = new Set((await tasks.covered(root, below.map(subjectOf))).map(({ id }) => id));
  return below
    .filter((task) => covered.has(subjectOf(task)))
    .slice(0, MAX_AWAITED)
    .map(({ id }) => id);
}

/** Any read that began after a mark was stored lists all tasks that the mark covers. `name` identifies the mark. */
function sharedMembers(tasks: TaskStore, root: string, name: string): Promise<TreeTask[]> {
  const open = reads.getOrInsertComputed(tasks, () => new Map());
  if (!open.has(name))
    open.set(
      name,
      membersOf(tasks, root).finally(() => open.delete(name)),
    );
  return open.get(name)!;
}
