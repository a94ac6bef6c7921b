// What the replay of a dead letter needs to know about the history of a task above it.
import type { Entry } from './history.js';
import { readProgress } from './read-progress.js';
import type { StoredWorkflow, WorkflowStore } from './store.js';

/**
 * received: a step has the task's result. pending: a step waits for the task, or will when the code runs again.
 * given up: its steps have ended without a result, or have other tasks now.
 */
export type Awaited = 'received' | 'pending' | 'given up';

export interface HistorySummary {
  /** By id: every task that a step has ever waited for. */
  readonly tasks: ReadonlyMap<string, Awaited>;
  readonly hasApprovals: boolean;
}

export async function summarizeHistory(store: WorkflowStore, history: StoredWorkflow): Promise<HistorySummary> {
  const tasks = new Map<string, Awaited>();
  const latestByStep = new Map<string, string>();
  let hasApprovals = false;
  const { steps } = await readProgress(store, history, (entry) => {
    hasApprovals ||= entry.kind === 'approval' || (entry.kind === 'wait' && entry.for === 'approval');
    const [step, task] = awaitedIn(entry);
    if (step === undefined || task === undefined) return;
    latestByStep.set(step, task);
    tasks.set(task, 'given up');
  });
  for (const [name, task] of latestByStep) {
    const end = steps.get(name);
    if (end?.error === undefined && tasks.get(task) !== 'received') tasks.set(task, end ? 'received' : 'pending');
  }
  return { tasks, hasApprovals };
}

function awaitedIn(entry: Entry): readonly [step?: string, task?: string | undefined] {
  if (entry.kind === 'wait' && entry.for === 'task') return [entry.step, entry.target];
  return entry.kind === 'task' ? [entry.name, entry.task] : [];
}
