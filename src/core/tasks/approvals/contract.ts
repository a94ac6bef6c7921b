// Schemas of the approvals of a task.
import { z } from 'zod';
import { json } from '../../../base/json/value.js';
import { name } from '../../../base/names.js';
import { gives } from '../../../base/validation/named-schemas.js';

export const approvalQuestion = gives(
  'ApprovalQuestion',
  z.strictObject({
    kind: z.enum(['start', 'question', 'tool', 'budget', 'untrusted']).meta({
      description:
        'start: the task needs approval to run. question: a handler, workflow or graph asks. tool: a model calls a tool. budget: a spent budget asks for more. untrusted: a guarded capability got work from outside the fleet.',
    }),
    key: z.string().meta({ description: 'Pass it as `key` to approve or refuse.' }),
    question: z.string().optional().meta({ description: 'Pass it as `question`, so that no other one is answered.' }),
    /** The risk of the action, from 0 (harmless) to 1. */
    risk: z.number().optional(),
    schema: json.optional().meta({ description: 'The JSON Schema of the `data` of an approval.' }),
    needs_data: z.boolean().optional().meta({ description: 'True if an approval without `data` is rejected.' }),
    rejected: z.string().optional().meta({ description: 'Why the `data` of the last approval was rejected.' }),
    /** When the request expires. */
    expires_at: z.string().optional(),
  }),
);
export type ApprovalQuestion = z.infer<typeof approvalQuestion>;
export type DataTerms = Pick<ApprovalQuestion, 'schema' | 'needs_data' | 'rejected'>;

/**
 * waiting: the task has not ended. unknown: the task was cancelled, or expired before a manager checked it. wrong: an
 * operator marked the approval as wrong.
 */
export const OUTCOMES = ['waiting', 'succeeded', 'failed', 'unknown', 'wrong'] as const;

/** An approval granted by a rule. */
export const givenApproval = z.strictObject({
  rule: name.meta({ description: 'The capability whose rule granted the approval.' }),
  approval: z
    .string()
    .optional()
    .meta({ description: "The key of the handler's approval. Absent for the approval to start the task." }),
  risk: z.number(),
  threshold: z.number().meta({ description: 'The threshold at that time.' }),
  at: z.string(),
  outcome: z.enum(OUTCOMES),
  reason: z.string().optional().meta({ description: 'Why an operator marked the approval as wrong.' }),
});
export type GivenApproval = z.infer<typeof givenApproval>;
