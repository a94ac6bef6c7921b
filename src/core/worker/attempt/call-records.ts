// The records that a task keeps about its calls, beside their results. A record cannot be changed, so a list is a series
// of records, numbered from 1, and a second record withdraws a failure.

import { digestOf } from '../../../base/json/digest.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import { CALL } from '../../queue/task/rules/reserved-keys.js';
import type { Task } from '../../tasks/contract.js';
import type { EffectStore } from '../../tasks/effects/store.js';

const MAX_BATCH = 1000;

export const recordOf = (...identity: readonly unknown[]): string => CALL + digestOf(identity);
export const failureKey = (record: string, number: number): string => `${record}:failure ${number}`;
export const withdrawalKey = (record: string, number: number): string => `${failureKey(record, number)}:thrown`;

/** The records whose keys are `prefix` and a number, in order. */
export async function readList<T>(tasks: EffectStore, id: string, prefix: string): Promise<T[]> {
  const list: T[] = [];
  for (let count = 4; ; count = Math.min(count * 4, MAX_BATCH)) {
    const keys = Array.from({ length: count }, (_, i) => prefix + (list.length + i + 1));
    const found = await tasks.observe({ id, keys });
    if (found.outcome !== 'seen') return list;
    for (const json of found.values) {
      if (json === undefined) return list;
      list.push(JSON.parse(json) as T);
    }
  }
}

/** In order. A failure that was withdrawn is null. */
export async function readFailures<T>(tasks: EffectStore, id: string, record: string): Promise<(T | null)[]> {
  const failures: (T | null)[] = [];
  for (let number = 1; ; number++) {
    const found = await tasks.observe({ id, keys: [failureKey(record, number), withdrawalKey(record, number)] });
    const [failure, withdrawal] = found.outcome === 'seen' ? found.values : [];
    if (failure === undefined) return failures;
    failures.push(withdrawal === undefined ? (JSON.parse(failure) as T) : null);
  }
}

/** Changes when an attempt fails or the task is replayed, but not when it waits or is interrupted. */
export const retryOf = (
  task: Pick<Task, 'deaths' | 'failed_attempts' | 'rate_limited' | 'outage'> | undefined,
): string =>
  `${task?.deaths ?? 0}.${(task?.failed_attempts ?? 0) + (task?.rate_limited ?? 0) + (task?.outage?.failures ?? 0)}`;

export const hasEverFailed = (task: Task | undefined): boolean =>
  task === undefined || task.outage !== undefined || task.failed_attempts + task.lost_attempts + (task.deaths ?? 0) > 0;

/** `submitted`: a task or a run. A run counts only if all of it was cancelled, since no task of it may run twice. */
export async function wasCancelledWithTree(tasks: TaskLookup, submitted: unknown): Promise<boolean> {
  const { id, tasks: members = [id] } = Object(submitted);
  if (!Array.isArray(members) || !members.every((each) => typeof each === 'string')) return false;
  const found = await tasks.findTreeTasks(members);
  return found.length === members.length && found.every(({ reason }) => reason === 'tree_cancelled');
}
