// Describes a decision about a task for the journal.
import { splitTaskId } from '../../../base/names.js';
import type { Names } from '../../../base/time/clock.js';
import { type Decider, type Decision, detailsOf, recordable } from '../../journal/decisions.js';
import type { TaskStore } from '../../stores.js';

interface Deps {
  readonly tasks: Pick<TaskStore, 'find' | 'findRun' | 'outlines'>;
  readonly names: Names;
}

export interface Deciding extends Decider, Pick<Decision, 'action' | 'object' | 'reason'> {
  readonly details?: Decision['details'] | undefined;
}

/** `id`: the task or run that the decision is about. Without it, the decision has no tenant and no labels. */
export async function decisionAbout(
  { tasks, names }: Deps,
  id: string | undefined,
  given: Deciding,
): Promise<Decision> {
  const { by: actor, action, object, reason } = given;
  const task = id === undefined ? undefined : await taskOf(tasks, id);
  // A task of format 1 has no copy of its run's labels.
  const run = task === undefined || task.key === '' ? undefined : await tasks.findRun(task.run);
  const subject = task && { ...task, labels: { ...task.labels, ...run?.labels } };
  const details = { ...given.details, ...detailsOf(given, subject) };
  const ifStart = action.startsWith('task.') ? { input: recordable(task?.parameters), risk: task?.risk } : undefined;
  return { id: names.name(20), actor, action, object, reason, details, ifStart };
}

/** For a run, its first task. */
async function taskOf(tasks: Deps['tasks'], id: string): ReturnType<TaskStore['find']> {
  const task = await tasks.find(id);
  if (task !== undefined || splitTaskId(id).key !== '') return task;
  const [first] = await tasks.outlines({ run: id, limit: 1 });
  return first && tasks.find(first.id);
}
