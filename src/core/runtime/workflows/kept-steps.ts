// Finds the steps that an edited input does not reach, because a replay reuses their records.
import { isInternal } from './history.js';
import { readProgress } from './read-progress.js';
import type { WorkflowStore } from './store.js';

/** The names of the steps of a dead task that have a result and stay valid, in the order in which they ended. */
export async function keptSteps(workflows: WorkflowStore, id: string): Promise<string[]> {
  const history = await workflows.find(id);
  if (history === undefined) return [];
  const { steps, outdated } = await readProgress(workflows, history);
  const discarded = new Set(outdated);
  return [...steps.values()]
    .filter(({ name, error, undo }) => error === undefined && !undo && !discarded.has(name) && !isInternal(name))
    .map(({ name }) => name);
}
