// Finds the steps that could run twice if a dead letter is replayed after its task has expired.
import type { TaskLookup } from '../../queue/task/lookup.js';
import { readProgress } from './read-progress.js';
import type { WorkflowStore } from './store.js';

/** The steps of an expired task that may have taken effect since its death, and whose tasks have expired too. */
export async function forgottenSteps(
  { workflows, tasks }: { readonly workflows: WorkflowStore; readonly tasks: TaskLookup },
  id: string,
): Promise<string[]> {
  const history = await workflows.find(id);
  if (history === undefined) return [];
  const { waits, repeats } = await readProgress(workflows, history);
  const steps = new Map<string, string>(Array.from(repeats.failedTasks, ([name, task]) => [task, name]));
  for (const wait of waits.values()) if (wait.for === 'task') steps.set(wait.target!, wait.step);
  if (history.undo !== undefined) steps.set(history.undo, 'undo');
  const missing = steps.size === 0 ? [] : await tasks.missing([...steps.keys()]);
  return missing.map((task) => `'${steps.get(task)}' (${task})`);
}
