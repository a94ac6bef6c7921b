// Reads from a history how its workflow, and the tasks of its steps, have ended.
import { partitionOf } from '../../../base/partitions.js';
import type { CoreInstance } from '../../instance.js';
import type { Conclusion, RecoveryStore } from '../../ports/recovery/store.js';
import type { Entry, StepEntry } from './history.js';
import type { Progress } from './progress/progress.js';
import { readProgress } from './read-progress.js';
import type { StoredWorkflow } from './store.js';

export const recoveryStoreOf = ({ ports }: CoreInstance, id: string): RecoveryStore =>
  ports.recoveries![partitionOf(id)]!;

/**
 * undefined: it has not ended, or its code has returned and no result is stored. Unless a version before 0.3 ran it, no
 * caller has seen that result.
 */
export async function conclusionOf({ ports }: CoreInstance, history: StoredWorkflow): Promise<Conclusion | undefined> {
  const { id, ended, token } = history;
  if (ended === undefined) return undefined;
  if (ended.as === 'completed') {
    const result = await ports.workflows.submissions!.result(id, token);
    return result === undefined ? undefined : { status: 'completed', ...JSON.parse(result) };
  }
  const status = ended.as === 'cancelled' ? 'cancelled' : 'dead';
  const { reason = status === 'dead' ? 'not_retryable' : 'cancelled_by_request', death } = ended;
  const { error = { code: reason.toUpperCase(), message: `Task ${id} is ${status}.` } } = ended;
  const { untrusted } = await readProgress(ports.workflows, history);
  return { status, reason, error, death, ...(untrusted && { untrusted }) };
}

/** Ends the task of a workflow as its history has ended. */
export async function conclude(
  instance: CoreInstance,
  { id, ended }: StoredWorkflow,
  conclusion: Conclusion,
): Promise<void> {
  // The mark also stops the descendants that return from their messages later.
  if (ended?.withTree) await instance.ports.tasks.markCancelled({ id, isRun: false, by: '' });
  await recoveryStoreOf(instance, id).conclude(id, conclusion);
}

/** `tasks`: by id, including those of steps that were undone or repeated since. */
export async function readStepTasks(
  { ports }: CoreInstance,
  history: StoredWorkflow,
): Promise<{ readonly progress: Progress; readonly tasks: ReadonlyMap<string, Conclusion> }> {
  const tasks = new Map<string, Conclusion>();
  const progress = await readProgress(ports.workflows, history, (entry: Entry) => {
    if (entry.kind === 'task' && entry.task !== undefined) tasks.set(entry.task, conclusionOfStep(entry));
  });
  return { progress, tasks };
}

/** The workflow has acted on a failure, so that task is cancelled: a new dead letter would invite a second effect. */
function conclusionOfStep({ output, output_blob, error, untrusted }: StepEntry): Conclusion {
  const mark = untrusted && { untrusted };
  if (output_blob !== undefined) return { status: 'completed', output_blob, ...mark };
  if (output !== undefined || error === undefined) return { status: 'completed', output, ...mark };
  return { status: 'cancelled', reason: 'cancelled_by_request', error, ...mark };
}
