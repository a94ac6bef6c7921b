// Describes the tasks of a waitlisted message as they would be stored, so that a repair can apply its filter to them.

import { graphOf } from '../../../queue/submit/prepare.js';
import type { SingleTaskSpec, TaskState } from '../../../tasks/contract.js';
import type { FilteredTask } from '../../../tasks/queries/records.js';
import type { Entry } from './entry.js';

type Fields = Pick<
  SingleTaskSpec,
  'capability' | 'tenant' | 'labels' | 'requires' | 'assigned_to' | 'constraints' | 'not_before' | 'delay_ms'
>;

/** In the order of the message. A run without an id gets its id when it is stored, so its ticket stands in. */
export function outlinesOf(entry: Entry, now: number): FilteredTask[] {
  const submitted_at = new Date(entry.since).toISOString();
  if ('task' in entry) {
    const { id, root, message } = entry.task;
    return [{ ...describe(message, false, now), id, root, submitted_at }];
  }
  const { id: root = entry.ticket.digest, labels } = entry.run;
  return graphOf(entry.run).keyed.map((task) => ({
    ...describe(task, (task.after?.length ?? 0) > 0, now),
    id: `${root}.${task.key}`,
    root,
    labels,
    submitted_at,
  }));
}

function describe(task: Fields, hasDependencies: boolean, now: number) {
  const { capability, tenant, labels, requires, assigned_to, constraints, not_before = '', delay_ms = 0 } = task;
  let status: TaskState = Date.parse(not_before) > now || delay_ms > 0 ? 'scheduled' : 'ready';
  if (hasDependencies || constraints?.requires_approval === true) status = 'blocked';
  return { status, capability, tenant, labels, requires, assigned_to };
}
