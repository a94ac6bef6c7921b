// Forecasts how many other tasks a cancellation would end through their failure rules.

import { joinTaskId, splitTaskId } from '../../base/names.js';
import type { CoreInstance } from '../../core/instance.js';
import type { Waitlisted } from '../../core/policies/backlog/waitlist/held.js';
import { graphOf } from '../../core/queue/submit/prepare.js';
import type { Task } from '../../core/tasks/contract.js';
import { eachTask } from '../../core/tasks/views/list.js';
import type { RepairFilter } from './repair.js';

const PAGE = 500;

type Edge = readonly [dependency: string, dependent: string];

/** Includes the dependents of dependents. */
export async function countDependents(
  { ports }: CoreInstance,
  { run, root, tenant }: RepairFilter,
  cancelled: readonly Task[],
): Promise<number> {
  const ids = cancelled.filter(({ key }) => key !== '').map(({ id }) => id);
  if (ids.length === 0) return 0;
  const edges: Edge[] = [];
  const blocked = eachTask(ports.tasks, { run, root, tenant, states: ['blocked'], outline: true, limit: PAGE });
  for await (const task of blocked)
    for (const { task: key, on_failure } of task.after)
      if (on_failure !== 'continue') edges.push([joinTaskId(task.run, key), task.id]);
  return countReached(ids, edges);
}

/** The same for a run that is not stored yet. */
export function countWaitlistedDependents({ entry, outlines }: Waitlisted): number {
  if (!('run' in entry)) return 0;
  const { keyed, dependencies } = graphOf(entry.run);
  const edges = keyed.flatMap((task, i) =>
    dependencies[i]!.filter(({ rule }) => rule !== 'continue').map(({ key }): Edge => [key, task.key]),
  );
  const keys = outlines.map(({ id }) => splitTaskId(id).key);
  return countReached(keys, edges);
}

function countReached(cancelled: readonly string[], edges: readonly Edge[]): number {
  const edgesFrom = Map.groupBy(edges, ([dependency]) => dependency);
  const ended = new Set(cancelled);
  // The loop also visits the ids that it adds.
  for (const id of ended) for (const [, dependent] of edgesFrom.get(id) ?? []) ended.add(dependent);
  return ended.size - cancelled.length;
}
