// Implements context.dependencies().

import { InvalidInput } from '../../../base/errors/errors.js';
import type { Values } from '../../data/values/values.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import { markOfResult, type Untrusted } from '../../queue/task/untrusted/contract.js';
import type { TaskWaitStore } from '../../queue/waits/store.js';
import type { TaskMessage, TaskOutcome } from '../../tasks/contract.js';

type Tasks = TaskLookup & TaskWaitStore;

/**
 * The results of the completed tasks that a task depends on, by key. With `signal`, waits for an unavailable blob store
 * until the signal aborts. `onUntrusted`: called before an untrusted result is returned.
 */
export async function dependenciesOf(
  { tasks, values, instance }: { readonly tasks: Tasks; readonly values: Values; readonly instance: string },
  id: string,
  signal?: AbortSignal,
  onUntrusted?: (mark: Untrusted) => Promise<void>,
): Promise<Record<string, unknown>> {
  const results: Record<string, unknown> = Object.create(null);
  const inRun = Object.entries(await tasks.dependencies(id));
  for (let [key, outcome] of inRun.length > 0 ? inRun : await namedInMessage(tasks, id, instance)) {
    // The store has marked the task already, unless a repair or format 1 released it.
    const mark = markOfResult(outcome);
    if (mark !== undefined) await onUntrusted?.(mark);
    if (outcome.output_blob !== undefined)
      outcome = await (signal === undefined ? values.load(outcome) : values.loadThroughOutages(outcome, signal));
    if (outcome.status === 'completed') results[key] = outcome.output ?? null;
  }
  return results;
}

/** Rejects unless all have completed, since a handler may take the absence of a failed check for success. */
async function namedInMessage(tasks: Tasks, id: string, instance: string): Promise<[string, TaskOutcome][]> {
  const { results_of = [] } = JSON.parse((await tasks.body(id)) ?? '{}') as Partial<TaskMessage>;
  return Promise.all(
    results_of.map(async ({ key, task }) => {
      const outcome = await tasks.watch(task, instance);
      if (typeof outcome === 'object' && !('run' in outcome) && outcome.status === 'completed') return [key, outcome];
      throw InvalidInput(`The dependency '${key}' of task '${id}'`, `task '${task}' has not completed, or has expired`);
    }),
  );
}
