// Changes the pin of a task, and the copy from which the task is recovered after a loss of Redis.

import type { CoreInstance } from '../../../core/instance.js';
import type { Repin } from '../../../core/policies/releases/pin-store.js';

/** Resolves to false if the task has changed. The copy comes first, so that an interrupted call can be repeated. */
export async function repin(
  { ports: { tasks, workflows }, taskCommands }: CoreInstance,
  request: Repin,
): Promise<boolean> {
  const copy = async (release: string | null = null): Promise<void> => {
    if (workflows.submissions !== undefined) await workflows.write(request.id, { set: { release } });
  };
  await copy(request.to);
  const { outcome, ready } = await tasks.repin(request);
  taskCommands.release(ready);
  if (outcome === 'moved') return true;
  const task = await tasks.find(request.id);
  await copy(task?.pinned ? task.release : request.from);
  return false;
}
