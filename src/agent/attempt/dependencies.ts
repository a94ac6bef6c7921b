// Implements context.dependencies().

import type { TaskStore } from '../../features/tasks/store.js';
import { markOfResult, type Untrusted } from '../../features/tasks/untrusted/contract.js';
import type { Values } from '../../features/values/values.js';

/**
 * The results of the completed tasks that a task depends on, by key. With `signal`, waits for an unavailable blob store
 * until the signal aborts. `onUntrusted`: called before an untrusted result is returned.
 */
export async function dependenciesOf(
  { tasks, values }: { readonly tasks: TaskStore; readonly values: Values },
  id: string,
  signal?: AbortSignal,
  onUntrusted?: (mark: Untrusted) => Promise<void>,
): Promise<Record<string, unknown>> {
  const results: Record<string, unknown> = Object.create(null);
  for (let [key, outcome] of Object.entries(await tasks.dependencies(id))) {
    // The store has marked the task already, unless a repair or an earlier version released it.
    const mark = markOfResult(outcome);
    if (mark !== undefined) await onUntrusted?.(mark);
    if (outcome.output_blob !== undefined)
      outcome = await (signal === undefined ? values.load(outcome) : values.loadThroughOutages(outcome, signal));
    if (outcome.status === 'completed') results[key] = outcome.output ?? null;
  }
  return results;
}
