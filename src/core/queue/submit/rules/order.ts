// The limits of order keys, and the checks that a run with order keys must pass.

import { countOf } from '../../../../base/counts.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { splitTaskId } from '../../../../base/names.js';
import type { NewTask } from '../store.js';
import { ADDED_DEPENDENCIES, ADDED_TASKS, cycleIn, shortCycle } from './graph.js';

/** The maximum number of unfinished tasks per order key. Must match MAX_TASKS in order.lua. */
export const MAX_PER_ORDER_KEY = 10_000;

/** How a task can be inconsistent with the queue of its order key. */
export const ORDER_FAULTS = {
  missing: 'is not in the queue of its order key',
  left: 'is still in the queue of its order key',
  early: 'does not wait for the earlier tasks of its order key',
  stalled: 'waits for its turn, and no unfinished task holds its order key',
} as const;
export type OrderFault = keyof typeof ORDER_FAULTS;

/** How many of the tasks have each order key. */
export function countByOrderKey(tasks: readonly NewTask[]): Map<string, number> {
  return countOf(tasks.flatMap(({ orderKey }) => orderKey ?? []));
}

/**
 * Throws INVALID_INPUT if the order of the tasks contradicts their dependencies, or if they cannot take their positions
 * in one atomic step. Two runs that interleaved could wait for each other.
 */
export function validateOrder(tasks: readonly NewTask[]): void {
  if (tasks.every(({ orderKey }) => orderKey === undefined)) return;
  const dependencies = tasks.reduce((sum, task) => sum + task.dependencies.length, 0);
  if (tasks.length > ADDED_TASKS || dependencies > ADDED_DEPENDENCIES)
    throw InvalidInput(
      'The run',
      `a run with order keys is submitted with at most ${ADDED_TASKS} tasks and ${ADDED_DEPENDENCIES} dependencies, but it has ${tasks.length} and ${dependencies}; add the rest to the run in batches`,
    );
  const keys = new Set(tasks.map(({ id }) => splitTaskId(id).key));
  const lastOf = new Map<string, string>();
  const shapes = tasks.map(({ id, orderKey, dependencies }) => {
    const { key } = splitTaskId(id);
    const after = dependencies.map((dependency) => dependency.key).filter((other) => keys.has(other));
    if (orderKey === undefined) return { key, after };
    const previous = lastOf.get(orderKey);
    lastOf.set(orderKey, key);
    return { key, after: previous === undefined ? after : [...after, previous] };
  });
  const cycle = cycleIn(shapes);
  if (cycle !== undefined)
    throw InvalidInput(
      'The run',
      `tasks with the same order key run in the order listed, so these would wait for each other: ${shortCycle(cycle).join(' -> ')}; list each task after those that it depends on`,
    );
}
