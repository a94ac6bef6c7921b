// The fields by which operations select tasks.
import { z } from 'zod';
import { agentName, name, runId, taskId } from '../../base/names.js';
import { many, pageQuery, tenantFilter } from '../../base/paging.js';
import { timestamp } from '../../base/time/timestamp.js';
import { sourceId, taskState } from '../../core/tasks/contract.js';

export const listQuery = {
  state: many(taskState).meta({ description: 'Only tasks in this state; repeat the parameter for several states.' }),
  capability: name.optional(),
  ...pageQuery,
};

export const label = many(z.string().min(1).max(321)).meta({
  description: 'Only tasks with this label: `name=value`, or `name` for any value. If repeated, all must match.',
});

/** The filters of a list whose items belong to tasks. A page may then be short or empty. */
export const aboutFilters = {
  label,
  source_id: sourceId.optional().meta({
    description: 'Only the work that this message id or idempotency key has started, with its descendants.',
  }),
};

/** The filters of the list and of repairs, besides `state` and `capability`. */
export const taskFilters = {
  tenant: tenantFilter,
  id: many(taskId).meta({ description: 'Only the task with this id; may be repeated.' }),
  source_id: sourceId.optional().meta({ description: 'Only tasks with this message id or idempotency key.' }),
  run: runId.optional(),
  root: taskId.optional().meta({ description: 'Only the tasks of one tree: the id of its root or of any member.' }),
  parent: taskId.optional().meta({ description: 'Only the tasks that this task submitted.' }),
  label,
  since: timestamp.optional().meta({
    description: 'Only tasks submitted at or after this time. Tasks added to an older run are not found.',
  }),
  until: timestamp.optional().meta({ description: 'Only tasks submitted at or before this time.' }),
  agent: z.string().min(1).max(128).optional().meta({
    description: 'The agent, or the instance, that runs the task or ran it last.',
  }),
  assigned_to: agentName.optional().meta({ description: 'Only tasks that are addressed to this agent.' }),
  pinned_to: z.string().min(1).max(128).optional().meta({ description: 'Only tasks that are pinned to this release.' }),
  requires: many(z.string().min(1).max(64)).meta({ description: 'Only tasks that require this tag; may be repeated.' }),
  text: z.string().min(1).max(500).optional().meta({
    description:
      'A case-insensitive substring of the id, capability, pattern or step name, label values, error message or tool errors.',
  }),
};
