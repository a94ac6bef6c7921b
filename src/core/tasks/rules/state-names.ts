// The names under which the CLI and the dashboard show task states. JSON and the API use the states themselves.
import { addCount } from '../../../base/counts.js';
import { isSkipped } from '../../../base/skipped.js';
import type { TaskState } from '../contract.js';

const NAMES: Readonly<Record<TaskState, string>> = {
  blocked: 'blocked',
  scheduled: 'scheduled',
  limited: 'limited',
  ready: 'queued',
  dispatched: 'queued',
  running: 'running',
  suspended: 'suspended',
  retrying: 'retrying',
  completed: 'completed',
  dead: 'failed',
  cancelled: 'cancelled',
};

export const STATE_NAMES: readonly string[] = [...new Set(Object.values(NAMES))];

/** Any other word, such as 'expired', is returned unchanged. */
export const stateName = (state: string): string => (Object.hasOwn(NAMES, state) ? NAMES[state as TaskState] : state);

/** Like stateName(), but tells a skipped task from a cancelled one. */
export const stateNameOf = (task: { readonly status: string; readonly reason?: string | undefined }): string =>
  isSkipped(task) ? 'skipped' : stateName(task.status);

/** The states that a user means by a state or its name. Empty if the word is neither. */
export const statesNamed = (word: string): TaskState[] =>
  (Object.keys(NAMES) as TaskState[]).filter((state) => state === word || NAMES[state] === word);

/** Adds up the counts of states that have the same name. */
export function countsByName(counts: Iterable<readonly [state: string, count: number]>): [string, number][] {
  const sums = new Map<string, number>();
  for (const [state, count] of counts) addCount(sums, stateName(state), count);
  return [...sums];
}
