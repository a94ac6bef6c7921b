// The result of a code review.
import { z } from 'zod';
import { commitFields } from './context.js';
import { findingSchema } from './risk-rules.js';

export const codeReviewOutput = z.object({
  ...commitFields,
  base: z.string().describe('Full id of the base commit'),
  verdict: z.enum(['approve', 'comment', 'request_changes']),
  summary: z.string(),
  risk: z
    .number()
    .describe('From 0 (harmless) to 1, based on the findings and the size of the change. 1 if anything is unchecked'),
  unchecked: z.array(z.string()).default([]).describe('The checks that were skipped, and why'),
  counts: z.object({ error: z.int(), warning: z.int(), info: z.int() }),
  changed: z.object({ files: z.int(), added: z.int(), deleted: z.int() }),
  findings: z.array(findingSchema).describe('The most severe first, at most 200'),
  omitted: z.int().describe('Number of findings not listed; `counts` includes them'),
  checks: z.array(z.object({ name: z.string(), status: z.enum(['done', 'skipped']), note: z.string() })),
  model: z
    .object({ name: z.string(), summary: z.string() })
    .nullable()
    .default(null)
    .describe('Summary by a language model. Its comments are findings with the rule language-model'),
  files: z.array(z.string()).describe('Absolute paths of the written reports'),
});

export type CodeReviewOutput = z.infer<typeof codeReviewOutput>;
