// Implements context.dependencies() and context.dependency().

import { InvalidInput } from '../../../base/errors/errors.js';
import { list, shorten } from '../../../base/wording.js';
import type { Values } from '../../data/values/values.js';
import { NoDependencyResult } from '../../queue/task/errors.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import { markOfResult, type Untrusted } from '../../queue/task/untrusted/contract.js';
import type { TaskWaitStore } from '../../queue/waits/store.js';
import type { TaskMessage, TaskOutcome } from '../../tasks/contract.js';
import type { Context } from './context.js';
import type { Expected } from './dependency-result.js';

const MAX_LISTED_KEYS = 20;

export interface DependencyReader {
  readonly tasks: TaskLookup & TaskWaitStore;
  readonly values: Values;
  readonly instance: string;
  /** If set, a read waits for an unavailable blob store until the signal aborts. */
  readonly signal?: AbortSignal;
  /** Called before an untrusted result is returned. */
  readonly onUntrusted?: (mark: Untrusted) => Promise<void>;
}

/**
 * The results of the completed tasks that a task depends on, by key. With `only`, it has that key alone, or rejects with
 * NO_DEPENDENCY_RESULT.
 */
export async function dependenciesOf(
  { tasks, values, instance, signal, onUntrusted }: DependencyReader,
  id: string,
  only?: string,
): Promise<Record<string, unknown>> {
  const inRun = Object.entries(await tasks.dependencies(id));
  const all = inRun.length > 0 ? inRun : await namedInMessage(tasks, id, instance);
  if (only !== undefined && !all.some(([key]) => key === only)) throw unknownKey(only, all);
  const results: Record<string, unknown> = Object.create(null);
  for (let [key, outcome] of all) {
    if (only !== undefined && key !== only) continue;
    // The store has marked the task already, unless a repair or format 1 released it.
    const mark = markOfResult(outcome);
    if (mark !== undefined) await onUntrusted?.(mark);
    if (outcome.output_blob !== undefined)
      outcome = await (signal === undefined ? values.load(outcome) : values.loadThroughOutages(outcome, signal));
    if (outcome.status === 'completed') results[key] = outcome.output ?? null;
    else if (only !== undefined) throw notCompleted(key, outcome);
  }
  return results;
}

/** context.dependency(). `read` is dependenciesOf() for one key. */
export function dependencyMethod(read: (key: string) => Promise<Record<string, unknown>>): Context['dependency'] {
  return (async (key: string, expected?: Expected) => {
    if (typeof key !== 'string')
      throw InvalidInput('The key of a dependency', "it must be a string, as in context.dependency('scan', scan)");
    const result = (await read(key))[key];
    if (expected === undefined) return result;
    // Loaded on first use, since most handlers have no dependencies.
    const { checkedResult } = require('./dependency-result.js') as typeof import('./dependency-result.js');
    return checkedResult(key, result, expected);
  }) as Context['dependency'];
}

export function unknownKey(key: string, known: readonly (readonly [string, unknown])[]): Error {
  const keys = known.map(([name]) => `'${name}'`);
  const has = keys.length === 0 ? 'it has none' : `it depends on ${list(keys, MAX_LISTED_KEYS)}`;
  return NoDependencyResult(
    key,
    `the task has no such dependency; ${has}`,
    "correct the key, or add it to the task's 'after'",
  );
}

function notCompleted(key: string, { id, status, reason, error }: TaskOutcome): Error {
  const cause = error === undefined ? '' : `: ${shorten(error.message).replace(/\.$/, '')}`;
  const state = reason?.includes('skipped') ? 'was skipped' : `is ${status}`;
  const next = 'if the task can run without it, first check that context.dependencies() has the key';
  return NoDependencyResult(key, `it ${state} (${reason}${cause})`, next, { details: { task: id, status, reason } });
}

/** Rejects unless all have completed, since a handler may take the absence of a failed check for success. */
async function namedInMessage(
  tasks: DependencyReader['tasks'],
  id: string,
  instance: string,
): Promise<[string, TaskOutcome][]> {
  const { results_of = [] } = JSON.parse((await tasks.body(id)) ?? '{}') as Partial<TaskMessage>;
  return Promise.all(
    results_of.map(async ({ key, task }) => {
      const outcome = await tasks.watch(task, instance);
      if (typeof outcome === 'object' && !('run' in outcome) && outcome.status === 'completed') return [key, outcome];
      throw InvalidInput(`The dependency '${key}' of task '${id}'`, `task '${task}' has not completed, or has expired`);
    }),
  );
}
