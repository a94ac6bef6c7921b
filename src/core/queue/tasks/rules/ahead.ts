// Counts the ready tasks that will run before a given one, for `muster task why`.
import type { PriorityClass } from '../../../../base/priority.js';

export interface QueuedTask {
  readonly id: string;
  readonly capability: string;
  readonly priority: PriorityClass;
  /** The broker has confirmed its message. */
  readonly dispatched: boolean;
  readonly readyAt: number;
  /** An earlier attempt has run, and it is in a pick list. */
  readonly isStarted?: true | undefined;
  readonly assignedTo?: string | undefined;
  readonly requires?: readonly string[] | undefined;
  readonly pinnedTo?: string | undefined;
}

/**
 * Returns the count per priority class. Started work goes first. Queues preserve the order in which tasks became ready,
 * and tasks not yet published come last. The outbox order is unusable here, because it changes when a manager rechecks an entry.
 */
export function countAhead(ready: readonly QueuedTask[], id: string): [number, number, number, number] {
  const byClass: [number, number, number, number] = [0, 0, 0, 0];
  const own = ready.findIndex((task) => task.id === id);
  // The task was claimed in the meantime.
  if (own < 0) return byClass;
  const task = ready[own]!;
  ready.forEach((other, i) => {
    if (other.capability !== task.capability || i === own || other.priority > task.priority) return;
    if ((other.assignedTo ?? task.assignedTo) !== (task.assignedTo ?? other.assignedTo)) return;
    if (other.priority < task.priority || goesFirst(other, task, i < own)) byClass[other.priority] += 1;
  });
  return byClass;
}

/** Within one class. `before`: the outbox lists `other` first. */
export function goesFirst(other: QueuedTask, task: QueuedTask, before: boolean): boolean {
  if (other.isStarted !== task.isStarted) return other.isStarted === true;
  if (other.dispatched !== task.dispatched) return other.dispatched;
  return other.readyAt === task.readyAt ? before : other.readyAt < task.readyAt;
}
