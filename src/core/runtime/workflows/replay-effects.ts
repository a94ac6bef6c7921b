// Predicts what the replay of a dead task does with the steps in its history.
import { isInternal } from './history.js';
import { readProgress } from './read-progress.js';
import type { WorkflowStore } from './store.js';

/** The names of steps. */
export interface ReplayEffects {
  /** They have a result that stays valid. */
  readonly kept: readonly string[];
  /** They have finished, and run again because they followed an undone step. */
  readonly outdated: readonly string[];
  /** Their code has failed, and runs again. */
  readonly failed: readonly string[];
  /** The workflow has the option renewKeys. */
  readonly renewsKeys?: boolean;
}

/** undefined: the task has no history. */
export async function replayEffects(workflows: WorkflowStore, id: string): Promise<ReplayEffects | undefined> {
  const history = await workflows.find(id);
  if (history === undefined) return undefined;
  const progress = await readProgress(workflows, history);
  const discarded = new Set(progress.compensation.outdated);
  const finished = [...progress.steps.values()]
    .filter(({ name, error, undo }) => error === undefined && !undo && !isInternal(name))
    .map(({ name }) => name);
  return {
    // An approval is requested again if the edit changes its question.
    kept: finished.filter((name) => !discarded.has(name) && progress.steps.get(name)!.kind !== 'approval'),
    outdated: finished.filter((name) => discarded.has(name)),
    failed: progress.reusingKeys(),
    renewsKeys: progress.compensation.renewsKeys,
  };
}
