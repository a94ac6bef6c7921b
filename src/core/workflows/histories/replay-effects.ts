// Predicts what the replay of a dead task does with the steps in its history.
import type { ErrorRecord } from '../../../base/errors/record.js';
import { isInternal } from './history.js';
import { readProgress } from './read-progress.js';
import type { WorkflowStore } from './store.js';

/** The errors with which code states that it had no effect. Any other may be the loss of a response. */
const REFUSALS = ['NonRetryableError', 'NOT_RETRYABLE', 'INVALID_INPUT'];

/** The names of steps. */
export interface ReplayEffects {
  /** They have a result that stays valid. */
  readonly kept: readonly string[];
  /** The results of `kept`, by name. */
  readonly results?: ReadonlyMap<string, unknown>;
  /** They have finished, and run again because they followed an undone step. */
  readonly outdated: readonly string[];
  /** Their code has failed, and runs again. */
  readonly failed: readonly string[];
  /** Those of `failed` that may have taken effect: their errors are not declared final. */
  readonly uncertain?: readonly string[];
  /** By step that runs again: its failed task. */
  readonly failedTasks?: ReadonlyMap<string, string>;
  /** The workflow has the option renewKeys. */
  readonly renewsKeys?: boolean;
}

/** undefined: the task has no history. */
export async function replayEffects(workflows: WorkflowStore, id: string): Promise<ReplayEffects | undefined> {
  const history = await workflows.find(id);
  if (history === undefined) return undefined;
  const lastErrors = new Map<string, ErrorRecord | undefined>();
  const progress = await readProgress(workflows, history, (entry) => {
    if (entry.kind === 'step') lastErrors.set(entry.name, entry.error);
  });
  const failed = progress.reusingKeys();
  const isUncertain = (name: string): boolean => {
    const error = lastErrors.get(name);
    return error === undefined
      ? progress.retries.has(name)
      : !REFUSALS.some((kind) => kind === error.code || kind === error.name);
  };
  const discarded = new Set(progress.compensation.outdated);
  const finished = [...progress.steps.values()]
    .filter(({ name, error, undo }) => error === undefined && !undo && !isInternal(name))
    .map(({ name }) => name);
  // An approval is requested again if the edit changes its question.
  const kept = finished.filter((name) => !discarded.has(name) && progress.steps.get(name)!.kind !== 'approval');
  return {
    kept,
    results: new Map(kept.map((name) => [name, progress.steps.get(name)!.output])),
    outdated: finished.filter((name) => discarded.has(name)),
    failed,
    uncertain: failed.filter(isUncertain),
    failedTasks: progress.repeats.failedTasks,
    renewsKeys: progress.compensation.renewsKeys,
  };
}
