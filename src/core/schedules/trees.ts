// The trees of a schedule's earlier tasks, to which its overlap policy applies. Detached subtrees do not count, because
// a cancellation does not reach them either.

import { membersOf } from '../queue/graph/cancellation/members.js';
import type { TreeTask } from '../queue/task/lookup.js';
import { hasUndoKey } from '../queue/task/rules/of-workflow.js';
import type { CoreStores, TaskStore } from '../stores.js';
import { isArchived } from '../tasks/archived.js';
import type { TaskCommands } from '../tasks/commands.js';
import { isFinal } from '../tasks/contract.js';

const MAX_CACHED = 1000;

export interface ScheduledTreesDeps {
  readonly tasks: TaskStore;
  readonly stores: Pick<CoreStores, 'archives' | 'partitions'>;
  readonly taskCommands: TaskCommands;
}

/** A root that is itself detached still owns its descendants. */
const isAttached = (root: string, { id, detached, detachedAncestor = root }: TreeTask): boolean =>
  id === root || (detached !== true && detachedAncestor === root);

const isActive = (root: string, task: TreeTask): boolean => !isFinal(task.status) && isAttached(root, task);

export class ScheduledTrees {
  readonly #deps: ScheduledTreesDeps;
  /** Root -> a member that was unfinished. A queued occurrence checks every second, and a tree may be large. */
  readonly #active = new Map<string, string>();

  constructor(deps: ScheduledTreesDeps) {
    this.#deps = deps;
  }

  /** Those of `roots` whose trees are unfinished. */
  async unfinished(roots: readonly string[]): Promise<string[]> {
    const answers = await Promise.all(roots.map((root) => this.#isUnfinished(root)));
    return roots.filter((_, i) => answers[i]);
  }

  async #isUnfinished(root: string): Promise<boolean> {
    const { tasks, stores } = this.#deps;
    if (stores.partitions === undefined && (await isArchived(stores, root))) return false;
    const [likely] = await tasks.findTreeTasks([this.#active.get(root) ?? root]);
    if (likely !== undefined && isActive(root, likely)) return true;
    this.#active.delete(root);
    // Reading a tree is not atomic: a task may add a child and finish during it. So read until no member is new.
    for (let known = 0; ;) {
      const members = (await membersOf(tasks, root)).filter((task) => isAttached(root, task));
      const active = members.findLast(({ status }) => !isFinal(status));
      if (active !== undefined) {
        if (this.#active.size >= MAX_CACHED) this.#active.clear();
        this.#active.set(root, active.id);
        return true;
      }
      if (members.length <= known) return false;
      known = members.length;
    }
  }

  /** Cancels a task with `note`, and its descendants. */
  async cancel(root: string, note: string): Promise<void> {
    const { tasks, taskCommands } = this.#deps;
    // Retention may delete a root before its descendants finish.
    const isDeleted = (await tasks.missing([root])).length > 0;
    const tops = isDeleted
      ? (await membersOf(tasks, root)).filter(
          (task) => isActive(root, task) && ![...task.path, task.id].some(hasUndoKey),
        )
      : [{ id: root }];
    for (const { id } of tops) await taskCommands.cancel(id, { note });
  }
}
