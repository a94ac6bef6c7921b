// Validates a run before anything is stored: unique keys, known dependencies and no cycles. Iterative and linear in
// time, so it handles a chain of 200,000 tasks.

import { InvalidInput } from '../../../../base/errors/errors.js';
import { CyclicRun, DuplicateTask, UnknownDependency } from '../../task/errors.js';

export interface RunShape {
  readonly key: string;
  readonly after: readonly string[];
}

/**
 * Throws DUPLICATE_TASK, UNKNOWN_DEPENDENCY or CYCLIC_RUN. The `path` in the details of CYCLIC_RUN ends with its first
 * key.
 */
export function validateRun(tasks: readonly RunShape[]): void {
  // A Map, since a key may be 'constructor' or '__proto__'.
  const position = new Map<string, number>();
  tasks.forEach((task, i) => {
    if (position.has(task.key)) throw DuplicateTask(task.key);
    position.set(task.key, i);
  });
  for (const task of tasks) {
    for (const dependency of task.after) {
      if (!position.has(dependency)) throw UnknownDependency(task.key, dependency);
    }
  }
  const cycle = findCycle(tasks, position);
  if (cycle !== undefined) throw CyclicRun(shortCycle(cycle), { details: { path: shortCycle(cycle) } });
}

/** Limits for adding tasks to a run. An addition is one atomic step, which must not block the store for long. */
export const ADDED_TASKS = 500;
export const ADDED_DEPENDENCIES = 5000;

/** Throws INVALID_INPUT if an addition is too large. A new run may have any size. */
export function validateAddition(tasks: readonly { readonly dependencies: readonly unknown[] }[]): void {
  const dependencies = tasks.reduce((sum, task) => sum + task.dependencies.length, 0);
  if (tasks.length <= ADDED_TASKS && dependencies <= ADDED_DEPENDENCIES) return;
  const max = `at most ${ADDED_TASKS} tasks with ${ADDED_DEPENDENCIES} dependencies can be added to a run per call`;
  throw InvalidInput('The run', `${max}, but ${tasks.length} with ${dependencies} were given`);
}

const MAX_SHOWN = 12;

/** For a message: a cycle may have every task of the run. */
export const shortCycle = (keys: readonly string[]): readonly string[] =>
  keys.length <= MAX_SHOWN ? keys : [...keys.slice(0, MAX_SHOWN - 3), '...', ...keys.slice(-2)];

/** A cycle among tasks whose keys and dependencies are valid. It ends with its first key. */
export const cycleIn = (tasks: readonly RunShape[]): string[] | undefined =>
  findCycle(tasks, new Map(tasks.map(({ key }, i) => [key, i])));

const UNSEEN = 0;
const ON_PATH = 1;
const DONE = 2;

/** Depth-first search from each task. Reaching a task on the current path means there is a cycle. */
function findCycle(tasks: readonly RunShape[], position: ReadonlyMap<string, number>): string[] | undefined {
  const seen = new Uint8Array(tasks.length);
  const nextEdge = new Uint32Array(tasks.length);
  for (let start = 0; start < tasks.length; start++) {
    if (seen[start] !== UNSEEN) continue;
    const path = [start];
    seen[start] = ON_PATH;
    while (path.length > 0) {
      const here = path[path.length - 1]!;
      const dependency = tasks[here]!.after[nextEdge[here]!++];
      if (dependency === undefined) {
        seen[here] = DONE;
        path.pop();
        continue;
      }
      const there = position.get(dependency)!;
      if (seen[there] === ON_PATH) {
        const keys = path.slice(path.indexOf(there)).map((i) => tasks[i]!.key);
        return [...keys, dependency];
      }
      if (seen[there] === UNSEEN) {
        seen[there] = ON_PATH;
        path.push(there);
      }
    }
  }
  return undefined;
}
