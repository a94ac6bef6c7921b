// Schemas of the recent outcomes that a handler reads. See docs/guides/rehearsal.md.
import { z } from 'zod';
import { name, taskId } from '../../../base/names.js';
import { untrusted } from '../../queue/task/untrusted/contract.js';

export const DEFAULT_OUTCOMES = 10;
export const MAX_OUTCOMES = 25;
const MAX_CAPABILITIES = 5;

export const outcomeOptions = z.object({
  capabilities: z
    .array(name)
    .max(MAX_CAPABILITIES)
    .optional()
    .meta({ description: "Whose outcomes to read. Default: the task's own capability." }),
  limit: z
    .int()
    .min(1)
    .max(MAX_OUTCOMES)
    .optional()
    .meta({ description: `Default: ${DEFAULT_OUTCOMES}.` }),
  comments: z.boolean().optional().meta({
    description: "Include refusals and approvals, with their questions and comments, which may be another user's.",
  }),
  untrusted: z.boolean().optional().meta({
    description:
      "true: include the outcomes of untrusted tasks, which marks the reader. false: exclude them. Default: include those whose mark has the source of the reader's mark.",
  }),
});

export interface OutcomeOptions {
  /** At most 5. Default: the reader's own capability. */
  readonly capabilities?: readonly string[] | undefined;
  /** At most 25. Default: 10. */
  readonly limit?: number | undefined;
  /** Includes refusals and approvals, with their questions and comments, which may be another user's. Default: false. */
  readonly comments?: boolean | undefined;
  /**
   * true: includes the outcomes of untrusted tasks, and marks the reader if it receives one. false: excludes them.
   * Default: includes those whose mark has the same source as the reader's mark, so it never marks the reader.
   */
  readonly untrusted?: boolean | undefined;
}

export const recentOutcome = z.strictObject({
  kind: z.enum(['failed', 'refused', 'approved']).meta({
    description: 'failed: the task is dead. refused: an approval was refused. approved: one was given with a comment.',
  }),
  /** The task that had this outcome. */
  task: taskId,
  /** The capability of that task. */
  capability: z.string(),
  at: z.string().meta({ description: 'When the task failed, or the decision was made.' }),
  text: z.string().meta({ description: 'The error message or the comment, redacted and truncated.' }),
  code: z.string().optional().meta({ description: 'The error code of a failure.' }),
  question: z.string().optional().meta({ description: 'What the approver was asked, redacted and truncated.' }),
  untrusted: untrusted.optional(),
});
export type RecentOutcome = z.infer<typeof recentOutcome>;
