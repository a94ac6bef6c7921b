// The trees of a schedule's earlier tasks, to which its overlap policy applies. Detached subtrees do not count, because
// a cancellation does not reach them either.
//
// Invariant: a task that has completed blocks nothing through its follow-ups.

import { membersOf } from '../queue/graph/cancellation/members.js';
import type { TreeTask } from '../queue/task/lookup.js';
import { hasUndoKey } from '../queue/task/rules/of-workflow.js';
import type { CoreStores, TaskStore } from '../stores.js';
import { isArchived } from '../tasks/archived.js';
import type { TaskCommands } from '../tasks/commands.js';
import { isFinal } from '../tasks/contract.js';

export interface ScheduledTreesDeps {
  readonly tasks: TaskStore;
  readonly stores: Pick<CoreStores, 'archives' | 'partitions'>;
  readonly taskCommands: TaskCommands;
}

export interface UnfinishedTree {
  readonly root: string;
  /** One of the tasks that keep it unfinished. */
  readonly busy: string;
}

/** A root that is itself detached still owns its descendants. */
const isAttached = (root: string, { id, detached, detachedAncestor = root }: TreeTask): boolean =>
  id === root || (detached !== true && detachedAncestor === root);

/** The unfinished members that no completed task has left behind. */
function activeAmong(root: string, members: readonly TreeTask[]): TreeTask[] {
  const incomplete = new Set(members.filter(({ status }) => status !== 'completed').map(({ id }) => id));
  // Retention may have deleted an ancestor, whatever its outcome.
  const isOwed = ({ path }: TreeTask): boolean => path.every((id) => incomplete.has(id));
  return members.filter((task) => !isFinal(task.status) && isAttached(root, task) && isOwed(task));
}

export class ScheduledTrees {
  readonly #deps: ScheduledTreesDeps;

  constructor(deps: ScheduledTreesDeps) {
    this.#deps = deps;
  }

  /** Those of `roots` whose trees are unfinished. `withHandlers`: also while a cancelled handler has not returned. */
  async unfinished(roots: readonly string[], withHandlers: boolean): Promise<UnfinishedTree[]> {
    const busy = await Promise.all(roots.map((root) => this.#busyTask(root, withHandlers)));
    return roots.flatMap((root, i) => (busy[i] === undefined ? [] : { root, busy: busy[i] }));
  }

  /** Whether a task has ended and its handler has not returned, or it is an unfinished compensation. */
  async isStopping(id: string): Promise<boolean> {
    const { tasks } = this.#deps;
    const [task] = await tasks.findTreeTasks([id]);
    if (task === undefined) return false;
    return isFinal(task.status) ? tasks.isStopping(id) : [id, ...task.path].some((each) => hasUndoKey(each));
  }

  async #busyTask(root: string, withHandlers: boolean): Promise<string | undefined> {
    const { tasks, stores } = this.#deps;
    if (stores.partitions === undefined && (await isArchived(stores, root))) return undefined;
    const [top] = await tasks.findTreeTasks([root]);
    if (top === undefined || top.status === 'completed') return undefined;
    if (!isFinal(top.status)) return root;
    // This comes first, because a handler may register compensation until it returns.
    const stopping = withHandlers ? await this.#stoppingTask(top) : undefined;
    if (stopping !== undefined) return stopping;
    // Reading a tree is not atomic: a task may add a child and fail during it. So read until no member is new.
    for (let known = 0; ;) {
      const members = await membersOf(tasks, root);
      const [active] = activeAmong(root, members);
      if (active !== undefined || members.length <= known) return active?.id;
      known = members.length;
    }
  }

  async #stoppingTask(top: TreeTask): Promise<string | undefined> {
    const { tasks } = this.#deps;
    const mayRun = (task: TreeTask): boolean =>
      task.attempt > 0 && task.status !== 'completed' && isAttached(top.id, task);
    const below = (await membersOf(tasks, top.id)).filter(({ id }) => id !== top.id);
    const started = [top, ...below].filter(mayRun);
    const answers = await Promise.all(started.map(({ id }) => tasks.isStopping(id)));
    return started[answers.indexOf(true)]?.id;
  }

  /** Cancels a task with `note`, and its descendants. */
  async cancel(root: string, note: string): Promise<void> {
    await this.#deps.taskCommands.cancel(root, { note });
  }
}
