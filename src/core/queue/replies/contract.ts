// The schema of the reply to a published task. schemas/task-reply.json is generated from it.
import { z } from 'zod';
import { errorRecord } from '../../../base/errors/schema.js';
import { valueRef } from '../../data/values/contract.js';
import { taskOutcome } from '../../tasks/contract.js';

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
