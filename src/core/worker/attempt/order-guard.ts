// Handles a wait of a client for a task that is queued behind the waiting task itself. The store detects only the
// cycles of suspended tasks, and such a wait does not suspend.

import type { NewTaskStore } from '../../queue/submit/store.js';
import { WaitCycle } from '../../queue/task/errors.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import type { TaskCommands } from '../../tasks/commands.js';

type Tasks = NewTaskStore & TaskLookup;

/** The maximum number of tasks of an awaited run that are checked. */
const MAX_CHECKED = 1000;

/** Rejects with WAIT_CIRCLE if `target`, a task or a run, cannot finish before task `id` with `orderKey` has. */
export async function refuseWaitBehind(tasks: Tasks, id: string, orderKey: string, target: string): Promise<void> {
  const behind = await findBehind(tasks, id, orderKey, target);
  if (behind !== undefined)
    throw WaitCycle(
      behind,
      `it has the order key '${orderKey}' of task ${id}, so it starts only after ${id} has ended`,
    );
}

/** In the same case, the compensation task `id` gives up the key that it has inherited from its workflow. */
export async function makeWayFor(
  { tasks, taskCommands }: { readonly tasks: Tasks; readonly taskCommands: TaskCommands },
  id: string,
  target: string,
): Promise<void> {
  const orderKey = (await tasks.find(id))?.order_key;
  if (orderKey !== undefined && (await findBehind(tasks, id, orderKey, target)) !== undefined)
    taskCommands.release(await tasks.giveUpOrder(id));
}

async function findBehind(tasks: Tasks, id: string, orderKey: string, target: string): Promise<string | undefined> {
  const isTask = (await tasks.missing([target])).length === 0;
  const awaited = isTask ? [target] : (await tasks.runTasks(target)).slice(0, MAX_CHECKED);
  const places = await Promise.all(awaited.map((other) => tasks.placeInOrder(other, orderKey)));
  return awaited.find((_, i) => places[i]?.head === id && places[i].ahead > 0);
}
