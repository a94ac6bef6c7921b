// The schema of a task tree, as `client.tree()`, `muster task tree` and the HTTP API return it.
import { z } from 'zod';
import { runId, taskId } from '../../../base/names.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { taskState } from '../../../core/tasks/contract.js';

/** Unlike a budget, a sum over many tasks may have any number of units. */
const cost = z.record(z.string(), z.number());

const totals = z.strictObject({
  tasks: z.int().meta({ description: 'The number of stored tasks.' }),
  states: z.partialRecord(taskState, z.int()).meta({ description: 'The number of tasks in each state.' }),
  cost: cost.meta({ description: 'The usage that the tasks reported, by unit.' }),
  duration_ms: z.int().meta({
    description: 'The time from the first submission until the last task finished, or until now.',
  }),
});
export type TreeTotals = z.infer<typeof totals>;

const node = z.strictObject({
  /** The id of the task. */
  id: taskId,
  /** The task that submitted it. */
  parent: taskId.optional(),
  depth: z.int().meta({ description: 'The number of ancestors in this tree.' }),
  name: z.string().meta({ description: 'The step name, or else the key within the run, or else the capability.' }),
  /** Its capability. */
  capability: z.string().optional(),
  status: z.enum([...taskState.options, 'expired']).meta({
    description: '`expired`: the task is no longer stored, but it has descendants that are.',
  }),
  reason: z.string().optional().meta({ description: 'Why the task is dead or cancelled.' }),
  error: z.strictObject({ code: z.string(), message: z.string() }).optional().meta({
    description: 'The error of a dead task. Set for the first 50 that did not fail because of a dependency.',
  }),
  /** Set if a cancellation from above stops at this task. */
  detached: z.literal(true).optional(),
  /** When it was stored. */
  submitted_at: z.string().optional(),
  duration_ms: z.int().optional().meta({ description: 'The time from submission to finish, or until now.' }),
  running_ms: z.int().optional().meta({
    description: 'How long the current or final attempt ran. Absent if the handler was ever suspended.',
  }),
  cost: cost.meta({ description: 'The usage that this task reported, by unit.' }),
  subtree: totals.meta({ description: 'This task and all its descendants, including folded ones.' }),
  folded: totals.optional().meta({ description: 'The children that are not listed, and their descendants.' }),
});
export type TreeNode = z.infer<typeof node>;

export const taskTree = gives(
  'TaskTree',
  z.strictObject({
    /** The id of the tree's root. */
    root: runId,
    /** The totals of the whole tree. */
    total: totals,
    nodes: z.array(node).meta({
      description: 'Depth first: each task is followed by its descendants. Siblings are in submission order.',
    }),
    folded: totals.optional().meta({ description: 'The top-level tasks that are not listed, and their descendants.' }),
    truncated: z.literal(true).optional().meta({
      description: 'The tree has more than 100,000 tasks. The others are neither listed nor counted.',
    }),
  }),
);
export type TaskTree = z.infer<typeof taskTree>;
