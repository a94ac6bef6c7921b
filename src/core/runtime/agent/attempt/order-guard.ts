// Refuses a wait of `context.client` for a task that is queued behind the waiting task itself. The store detects only
// the cycles of suspended tasks, and such a wait does not suspend.

import { WaitCycle } from '../../../queue/tasks/errors.js';
import type { TaskStore } from '../../../queue/tasks/store.js';

/** The maximum number of tasks of an awaited run that are checked. */
const MAX_CHECKED = 1000;

/** Rejects with WAIT_CIRCLE if `target`, a task or a run, cannot finish before task `id` with `orderKey` has. */
export async function refuseWaitBehind(tasks: TaskStore, id: string, orderKey: string, target: string): Promise<void> {
  const isTask = (await tasks.missing([target])).length === 0;
  const awaited = isTask ? [target] : (await tasks.runTasks(target)).slice(0, MAX_CHECKED);
  const places = await Promise.all(awaited.map((other) => tasks.placeInOrder(other, orderKey)));
  const behind = awaited.find((_, i) => places[i]?.head === id && places[i].ahead > 0);
  if (behind !== undefined)
    throw WaitCycle(
      behind,
      `it has the order key '${orderKey}' of task ${id}, so it starts only after ${id} has ended`,
    );
}
