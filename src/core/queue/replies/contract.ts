// The schemas of the replies to published tasks and runs. schemas/task-reply.json and run-reply.json are generated from
// them.
import { z } from 'zod';
import { errorRecord } from '../../../base/errors/schema.js';
import { valueRef } from '../../data/values/contract.js';
import { run, task, taskOutcome } from '../../tasks/contract.js';

const refusal = z.looseObject({
  id: z.string().optional().meta({ description: 'The id of the message, if it has one.' }),
  status: z.literal('refused'),
  error: errorRecord,
});
export type Refusal = z.infer<typeof refusal>;

export const taskReply = z.union([
  taskOutcome.extend({
    output_blob: valueRef.optional().meta({
      description: 'Replaces an `output` that is in the blob store. GET /api/v1/tasks/{id}/result returns the value.',
    }),
  }),
  refusal,
]);

const runOutcome = run
  .extend({
    status: z.enum(['completed', 'failed']),
    tasks: z.array(task.pick({ id: true, key: true, status: true, reason: true, error: true }).loose()).meta({
      description: 'Its tasks in the order of submission. An error has only its code and message.',
    }),
    omitted_tasks: z.int().optional().meta({ description: 'The number of tasks that did not fit into the message.' }),
  })
  .loose();
export type RunReply = z.infer<typeof runOutcome>;

export const runReply = z.union([runOutcome, refusal]);
