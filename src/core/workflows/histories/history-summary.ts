// What the replay of a dead letter needs to know about the history of a task above it.
import type { Entry } from './history.js';
import { readProgress } from './read-progress.js';
import type { StoredWorkflow, WorkflowStore } from './store.js';

/**
 * received: a step has the task's result. pending: a step waits for the task, or will when the code runs again.
 * given up: its steps have ended without a result, or have other tasks now.
 * abandoned: like pending, but a failed attempt may have done without it.
 * outdated: it may have been given the result of a step that is undone.
 */
export type Awaited = 'received' | 'pending' | 'given up' | 'abandoned' | 'outdated';

export interface HistorySummary {
  /** By id: every task that a step has ever waited for. */
  readonly tasks: ReadonlyMap<string, Awaited>;
  /** The tasks that began after a step with a result and `undo`. They are outdated if the workflow fails. */
  readonly followUndoable: ReadonlySet<string>;
  readonly hasApprovals: boolean;
  /** The last dead letter with whose edited input the code has run. */
  readonly editedIn: string | undefined;
}

export async function summarizeHistory(store: WorkflowStore, history: StoredWorkflow): Promise<HistorySummary> {
  const tasks = new Map<string, Awaited>();
  const latestByStep = new Map<string, string>();
  const followUndoable = new Set<string>();
  const outdated = new Set<string>();
  let hasUndoableResult = false;
  let hasApprovals = false;
  const { steps, repeats } = await readProgress(store, history, (entry) => {
    hasApprovals ||= entry.kind === 'approval' || (entry.kind === 'wait' && entry.for === 'approval');
    if (entry.kind === 'undo' && entry.names.length > 0) {
      for (const task of followUndoable) outdated.add(task);
      hasUndoableResult = false;
    }
    if ('undo' in entry && entry.kind !== 'wait')
      hasUndoableResult ||= (entry.output ?? entry.output_blob ?? entry.files ?? null) !== null;
    const [step, task] = awaitedIn(entry);
    if (step === undefined || task === undefined) return;
    if (entry.kind === 'wait') {
      outdated.delete(task);
      if (hasUndoableResult) followUndoable.add(task);
    }
    latestByStep.set(step, task);
    tasks.set(task, 'given up');
  });
  for (const [name, task] of latestByStep) {
    const end = steps.get(name);
    if (end?.error === undefined && tasks.get(task) !== 'received') tasks.set(task, end ? 'received' : 'pending');
  }
  for (const task of repeats.abandoned) if (tasks.get(task) === 'pending') tasks.set(task, 'abandoned');
  for (const task of outdated) if (tasks.get(task) === 'pending') tasks.set(task, 'outdated');
  return { tasks, followUndoable, hasApprovals, editedIn: repeats.editedIn };
}

function awaitedIn(entry: Entry): readonly [step?: string, task?: string | undefined] {
  if (entry.kind === 'wait' && entry.for === 'task') return [entry.step, entry.target];
  return entry.kind === 'task' ? [entry.name, entry.task] : [];
}
