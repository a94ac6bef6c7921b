// The schema of an entry in the list of executions. An execution is a root with all its descendants.
import { z } from 'zod';
import { taskId } from '../../../base/names.js';
import { sourceId, taskState } from '../../../core/tasks/contract.js';

export const executionState = z.enum(['running', 'completed', 'failed', 'cancelled']).meta({
  description: 'running: the root has not ended; it may be queued or waiting. failed: a task of the root is dead.',
});
export type ExecutionState = z.infer<typeof executionState>;

export const listedExecution = z.strictObject({
  id: taskId,
  name: z.string().meta({ description: 'The capability, workflow or pattern. For a run: its first capabilities.' }),
  source_id: sourceId.optional(),
  state: executionState,
  task: z
    .strictObject({ status: taskState, waiting_for: z.array(z.string()) })
    .optional()
    .meta({ description: 'Set if the root is a single task, such as a workflow.' }),
  run: z
    .strictObject({ total: z.int(), done: z.int(), failed: z.int() })
    .optional()
    .meta({ description: 'Set if the root is a run: its own tasks. `done` includes `failed`.' }),
  descendants: z.int().meta({ description: 'The number of tasks that handlers have submitted below the root.' }),
  error: z.string().optional().meta({ description: 'The start of the error message of its first dead task.' }),
  tool_error: z
    .string()
    .optional()
    .meta({ description: "The latest error of a tool call in one of the root's first 20 tasks." }),
  summary: z.string().optional().meta({ description: 'The input of its first task, as one short line.' }),
  cost: z.record(z.string(), z.number()).meta({ description: 'What the whole tree has spent, by unit.' }),
  tenant: z.string().optional().meta({ description: "The tenant of the root's first task." }),
  labels: z.record(z.string(), z.string()),
  submitted_at: z.string(),
  finished_at: z.string().optional(),
});
export type ListedExecution = z.infer<typeof listedExecution>;
