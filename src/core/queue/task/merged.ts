// Resolves the id of a merged submission to the task that runs in its place.

import { propertyOf } from '../../../base/errors/record.js';
import type { TaskStore } from '../../stores.js';

/**
 * Calls `act` with the id. If that rejects with TASK_NOT_FOUND and the id was merged into another task, calls it again
 * with the id of that task. The ids of stored tasks therefore cost no additional read.
 */
export async function orSurvivor<T>(
  tasks: Pick<TaskStore, 'survivorOf'>,
  id: string,
  act: (id: string) => Promise<T>,
): Promise<T> {
  try {
    return await act(id);
  } catch (error) {
    const survivor = propertyOf(error, 'code') === 'TASK_NOT_FOUND' ? await tasks.survivorOf(id) : undefined;
    if (survivor === undefined) throw error;
    return act(survivor);
  }
}

/** The task with this id, or the one into which the id was merged. */
export async function findOrSurvivor(
  tasks: Pick<TaskStore, 'find' | 'survivorOf'>,
  id: string,
): ReturnType<TaskStore['find']> {
  const task = await tasks.find(id);
  const survivor = task === undefined ? await tasks.survivorOf(id) : undefined;
  return survivor === undefined ? task : tasks.find(survivor);
}

/** The ids, with that of each merged submission replaced by the id of its task. */
export async function survivorsOf(
  tasks: Pick<TaskStore, 'missing' | 'survivorOf'>,
  ids: readonly string[],
): Promise<string[]> {
  const missing = new Set(ids.length === 0 ? [] : await tasks.missing(ids));
  return Promise.all(ids.map(async (id) => (missing.has(id) ? ((await tasks.survivorOf(id)) ?? id) : id)));
}
