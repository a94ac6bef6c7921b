// Applies agent-rules.ts to the tasks of the model.

import { AVOID_MS, type Demand, LAST_AVOID_MS, unavailability, type Via } from '../../registry/agent-rules.js';
import { agentsOf } from '../../tasks/memory/assign.js';
import { needsOfTask } from '../../tasks/memory/choice.js';
import type { TaskModel, TaskRecord } from '../../tasks/memory/model.js';

export function demandOf(model: TaskModel, record: TaskRecord): Demand {
  const { task, state, dueAt, readyAt, failedOn } = record;
  const isLast = record.failed >= Math.max(2, task.maxAttempts - 1);
  const mayAwaitPeer =
    failedOn !== undefined &&
    task.assignedTo === undefined &&
    model.now < ((state === 'retrying' && dueAt) || readyAt!) + (isLast ? LAST_AVOID_MS : AVOID_MS);
  return { needs: needsOfTask(model, record), leastConnections: task.leastConnections, failedOn, mayAwaitPeer };
}

export const isUnavailable = (model: TaskModel, instance: string, via: Via): boolean =>
  unavailability(agentsOf(model).conditionOf(instance), via) !== undefined;
