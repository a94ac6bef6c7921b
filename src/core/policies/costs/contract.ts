// Schemas of cost reports: the usage that handlers reported, summed by task, step, capability, model, label or day.
import { z } from 'zod';
import { runId, show, taskId } from '../../../base/names.js';
import { many } from '../../../base/paging.js';

export const MAX_GROUPS = 10_000;

/** Sums by unit. Unlike a single report, a sum has no maximum. */
export const cost = z.record(z.string(), z.number());

export const MAX_MODEL_NAME = 200;
export const modelName = z
  .string()
  .min(1)
  .max(MAX_MODEL_NAME)
  .meta({ description: 'The language model that was paid.' });

export interface UsageOptions {
  /** The language model that was paid, for costs by model. At most 200 characters. */
  readonly model?: string | undefined;
}

const saved = cost.optional().meta({ description: 'What answers from the cache of model calls would have cost.' });

export const estimated = cost.optional().meta({
  description: 'The part of the cost that Muster estimated, because a call ended without reporting its usage.',
});

const day = z.iso.date({ error: (issue) => `${show(issue.input)} is not a day, such as 2026-01-31` });

export const costQuery = z.strictObject({
  by: z
    .string()
    .regex(/^(task|step|capability|model|day|label:[\s\S]{1,64}|tenant)$/, {
      error: (issue) =>
        `${show(issue.input)} is not a grouping: use task, step, capability, model, tenant, day or label:<name>`,
    })
    .default('capability')
    .meta({ description: 'The grouping: task (needs `root`), step, capability, model, tenant, day, or label:<name>.' }),
  root: taskId.optional().meta({ description: 'Only the tree of this task or run. Any member of the tree will do.' }),
  label: many(z.string().min(1).max(321)).meta({
    description: 'Only tasks with this label: `name=value`, or `name` for any value. If repeated, all must match.',
  }),
  tenant: z.string().min(1).max(256).optional().meta({ description: 'Only tasks of this tenant.' }),
  from: day.optional().meta({
    description: 'The first day, in UTC. Default: 29 days before `to`; with `root`, the beginning.',
  }),
  to: day.optional().meta({ description: 'The last day, in UTC. Default: today.' }),
  limit: z.coerce
    .number()
    .int()
    .min(1)
    .max(MAX_GROUPS)
    .default(100)
    .meta({ description: 'The maximum number of groups.' }),
});

export const costReport = z.strictObject({
  /** What the usage is grouped by. */
  by: z.string(),
  /** The tree that the report covers, if the query named one. */
  root: runId.optional(),
  /** The first day, in UTC. */
  from: day.optional(),
  /** The last day, in UTC. */
  to: day.optional(),
  total: cost.meta({ description: 'The sum of `items`, `rest` and `omitted`.' }),
  estimated,
  saved,
  items: z
    .array(
      z.strictObject({
        key: z.string().nullable().meta({
          description:
            'The task id, step, capability, model, tenant, label value or day. null: usage without a step, a model, a tenant or the label.',
        }),
        name: z.string().optional().meta({ description: 'For a task: its step, or else its capability.' }),
        cost,
        estimated,
        saved,
      }),
    )
    .meta({ description: 'Days in order. Other groups with the most expensive first.' }),
  rest: z.strictObject({ groups: z.int(), cost }).optional().meta({ description: 'The groups beyond `limit`.' }),
  omitted: cost.optional().meta({
    description: 'Usage whose group is unknown, because its day had too many distinct steps and label values.',
  }),
  uncertain: cost.optional().meta({
    description:
      'Usage that may or may not match `label` and `tenant`, for the same reason. It is not part of `total`.',
  }),
});
export type CostReport = z.infer<typeof costReport>;
