// Forecasts how many other tasks a cancellation would end through their failure rules.
import { joinTaskId } from '../../base/names.js';
import type { CoreInstance } from '../../core/instance.js';
import type { Task } from '../../core/queue/tasks/contract.js';
import { eachTask } from '../../core/queue/tasks/views/list.js';
import type { RepairFilter } from './repair.js';

const PAGE = 500;

/** Includes the dependents of dependents. */
export async function countDependents(
  { ports }: CoreInstance,
  { run, root, tenant }: RepairFilter,
  cancelled: readonly Task[],
): Promise<number> {
  const ended = new Set(cancelled.filter(({ key }) => key !== '').map(({ id }) => id));
  const selected = ended.size;
  if (selected === 0) return 0;
  const dependents = new Map<string, string[]>();
  const blocked = eachTask(ports.tasks, { run, root, tenant, states: ['blocked'], outline: true, limit: PAGE });
  for await (const task of blocked) {
    for (const { task: key } of task.after.filter(({ on_failure }) => on_failure !== 'continue')) {
      const dependency = joinTaskId(task.run, key);
      if (!dependents.has(dependency)) dependents.set(dependency, []);
      dependents.get(dependency)!.push(task.id);
    }
  }
  // The loop also visits the ids that it adds.
  for (const id of ended) for (const dependent of dependents.get(id) ?? []) ended.add(dependent);
  return ended.size - selected;
}
