// The schema of an execution: the tasks of a tree and the steps of their handlers, placed in time.
import { z } from 'zod';
import { runId, taskId } from '../../../base/names.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { cost, estimated } from '../../../core/policies/costs/contract.js';
import { taskState } from '../../../core/tasks/contract.js';

const segment = z.strictObject({
  kind: z.enum(['queued', 'running', 'waiting', 'retry_delay']).meta({
    description: 'queued: ready for an agent. retry_delay: between a failed attempt and the next.',
  }),
  from: z.int().meta({ description: 'In ms after `started_at` of the execution.' }),
  to: z.int().meta({ description: 'Likewise. A segment in progress ends at the time of the read.' }),
  attempt: z.int().optional().meta({ description: 'From 1. Set if the node has several attempts.' }),
  failed: z.literal(true).optional().meta({ description: 'The attempt failed, or its agent was lost.' }),
  reason: z
    .enum(['dependencies', 'schedule', 'limit', 'budget', 'tasks', 'sleep', 'event', 'approval', 'vote', 'lock'])
    .optional()
    .meta({ description: 'What a `waiting` segment waits for, if that is known.' }),
});
export type Segment = z.infer<typeof segment>;

const TASK_KINDS = ['task', 'workflow', 'undo'] as const;
const STEP_KINDS = ['code', 'model', 'tool', 'sleep', 'event', 'approval', 'vote', 'lock', 'node'] as const;
const MARK_KINDS = ['checkpoint', 'restore'] as const;

const node = z.strictObject({
  id: z.string().meta({ description: 'The id of the task, or `<task id>#<step name>`. It is the same in every read.' }),
  parent: z.string().optional().meta({ description: 'The id of the parent node.' }),
  name: z.string().meta({ description: 'The step name, or else the key within the run, or else the capability.' }),
  kind: z.enum([...TASK_KINDS, ...STEP_KINDS, ...MARK_KINDS]).meta({
    description:
      'task, workflow and undo are tasks. A step that starts a task is one node with that task. node: all runs of one node of a graph. A checkpoint or restore takes no time.',
  }),
  state: z.enum([...taskState.options, 'expired']).meta({
    description:
      'A step is running, suspended (it waits), retrying, completed, dead (it failed) or cancelled. `expired`: the task is no longer stored.',
  }),
  task: taskId.optional().meta({ description: 'For a step: the task whose handler ran it. Absent for a task.' }),
  step: z.int().optional().meta({
    description: 'For a step that has ended or waits: its number in the history of `task`.',
  }),
  parent_step: z.int().optional().meta({
    description: 'For a task that a step started: the number of that step in the history of its parent task.',
  }),
  history: z
    .strictObject({ began: z.int(), ended: z.int().optional() })
    .optional()
    .meta({ description: 'Positions in the history: it follows each sibling whose `ended` is at most its `began`.' }),
  skipped: z.literal(true).optional().meta({ description: 'The task is cancelled because it was skipped.' }),
  outcome: z.enum(['approved', 'refused', 'expired']).optional().meta({
    description: 'How an approval ended. `expired` is also set for a wait for an event.',
  }),
  unread: z.enum(['answered', 'expired']).optional().meta({
    description: 'The approval takes no decision any more, but no agent has resumed its task yet.',
  }),
  retried: z
    .strictObject({ error: z.strictObject({ code: z.string(), message: z.string() }) })
    .optional()
    .meta({ description: 'For a step: its latest attempt that failed and was retried.' }),
  capability: z.string().optional(),
  model: z.string().optional(),
  attempts: z.int().optional().meta({ description: 'Set if there are several. Resuming after a wait is not counted.' }),
  undone: z.literal(true).optional().meta({
    description: 'The step was undone, repeated or dropped by a restore, so the workflow no longer uses its result.',
  }),
  segments: z
    .array(segment)
    .meta({ description: 'At least one, unless the task has expired. In order, and disjoint.' }),
  after: z
    .array(z.string())
    .optional()
    .meta({ description: 'The ids of the nodes that it depends on in a run or pattern, at most 1,000.' }),
  error: z
    .strictObject({
      code: z.string(),
      message: z.string().meta({ description: 'One line: the innermost cause.' }),
      origin: z.boolean().meta({ description: 'false: it only passes on the failure of a descendant or dependency.' }),
    })
    .optional()
    .meta({ description: 'Why it is dead, cancelled or retrying.' }),
  cost: cost.optional().meta({ description: 'The usage of this node, without that of its descendants.' }),
});
export type ExecutionNode = z.infer<typeof node>;

export const execution = gives(
  'Execution',
  z.strictObject({
    root: runId,
    name: z.string().meta({ description: 'The name of the root task, or of the run.' }),
    state: z.enum(['running', 'completed', 'failed', 'cancelled']).meta({
      description: 'The state of the root task, or of the run.',
    }),
    live: z.boolean().meta({ description: 'Whether any task has not finished.' }),
    labels: z.record(z.string(), z.string()),
    started_at: z.string(),
    total: z.strictObject({
      tasks: z.int().meta({ description: 'The number of stored tasks, including omitted ones.' }),
      states: z.partialRecord(taskState, z.int()).meta({ description: 'The number of tasks in each state.' }),
      duration_ms: z.int().meta({ description: 'Until the last task finished, or until now.' }),
      running_ms: z.int().meta({ description: 'The part of that time in which anything was running.' }),
      cost,
      estimated,
    }),
    nodes: z.array(node).meta({
      description:
        'Depth first: each node is followed by its descendants. Siblings are in the order of the history, or else of their starts.',
    }),
    omitted: z
      .strictObject({ nodes: z.int(), cost })
      .optional()
      .meta({ description: 'The nodes beyond the limit of 20,000. Failed and unfinished nodes are listed first.' }),
    truncated: z.literal(true).optional().meta({
      description:
        'The tree has more than 100,000 tasks or history entries. The others are neither listed nor counted.',
    }),
  }),
);
export type Execution = z.infer<typeof execution>;
