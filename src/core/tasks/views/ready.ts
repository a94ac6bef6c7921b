// Lists ready tasks, for the SDK, the CLI and the HTTP API.

import { InvalidInput } from '../../../base/errors/errors.js';
import { PRIORITIES, type Priority } from '../../../base/priority.js';
import { validate } from '../../../base/validation/validate.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import type { TaskListing } from '../queries/store.js';
import { eachTask, type LabelFilter, labelFilter } from './list.js';

type Tasks = TaskListing & TaskLookup;

export interface ReadyForWork {
  /** The id of the task. */
  readonly id: string;
  /** The capability that it needs. */
  readonly capability: string;
  /** Its priority class. */
  readonly priority: Priority;
  /** False if its message has not reached RabbitMQ yet. */
  readonly dispatched: boolean;
}

export const MAX_READY = 10_000;

/** The ready tasks, most urgent first. Rejects with INVALID_INPUT unless `limit` is between 1 and 10,000. */
export async function readyForWork(
  { ports }: { readonly ports: { readonly tasks: Tasks } },
  limit: number | undefined,
  labels: LabelFilter = {},
): Promise<readonly ReadyForWork[]> {
  if (limit !== undefined && (!Number.isInteger(limit) || limit < 1 || limit > MAX_READY))
    throw InvalidInput('limit', `it must be a whole number from 1 to ${MAX_READY}`);
  if (Object.keys(validate(labelFilter, labels, 'labels')).length > 0)
    return readyWithLabels(ports.tasks, limit, labels);
  const found = await ports.tasks.readyTasks(limit ?? MAX_READY);
  if (limit === undefined && found.length === MAX_READY) return readyWithLabels(ports.tasks, limit, labels);
  return found.map(({ id, capability, priority, dispatched }) => ({
    id,
    capability,
    dispatched,
    priority: PRIORITIES[priority],
  }));
}

/** Reads the index of a label, so the cost does not depend on the other ready tasks. */
async function readyWithLabels(tasks: Tasks, limit: number | undefined, labels: LabelFilter): Promise<ReadyForWork[]> {
  const found: (readonly [order: string, task: ReadyForWork])[] = [];
  const filter = { labels, states: ['ready', 'dispatched'], outline: true, limit: MAX_READY };
  for await (const { id, capability, priority, status, ready_at } of eachTask(tasks, filter))
    found.push([`${priority} ${ready_at} ${id}`, { id, capability, priority, dispatched: status === 'dispatched' }]);
  found.sort(([a], [b]) => (a < b ? -1 : 1));
  return found.slice(0, limit).map(([, task]) => task);
}
