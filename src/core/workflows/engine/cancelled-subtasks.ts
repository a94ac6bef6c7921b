// A task that is replayed in a cancelled tree finds that its subtasks were cancelled with the tree. A cancelled task
// cannot be replayed, so their steps get new tasks.
import { findOrSurvivor } from '../../queue/task/merged.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import type { TaskView } from './task-view.js';

export async function isCancelledWithTree({ client }: Host, view: TaskView, id: string): Promise<boolean> {
  return (await view.call(() => findOrSurvivor(client.instance.ports.tasks, id)))?.reason === 'tree_cancelled';
}

/** Drops the waits for such tasks. Call before the code runs. */
export async function dropCancelledWaits(host: Host, view: TaskView, history: History): Promise<void> {
  if (!history.wasDead) return;
  const waits = [...history.progress.waits.values()].filter((wait) => wait.for === 'task');
  const isCancelled = await Promise.all(waits.map(({ target }) => isCancelledWithTree(host, view, target!)));
  const names = waits.filter((_, i) => isCancelled[i]).map(({ step }) => step);
  if (names.length > 0) await history.append([{ kind: 'repeat', names, keepsKeys: true }]);
}
