// Schemas of autonomy: the share of tasks and runs that finished without human intervention.
import { z } from 'zod';

/** The kinds of human intervention in a task. */
export const HUMAN_ACTIONS = [
  'approved',
  'refused',
  'edited',
  'replayed',
  'cancelled',
  'freed',
  'voted',
  'paused',
  'restored',
] as const;
export type HumanAction = (typeof HUMAN_ACTIONS)[number];

/** The share that a fleet should reach. */
export const TARGET = 0.95;

const counted = z.strictObject({
  ended: z
    .int()
    .meta({ description: 'The number that completed, failed permanently, or were cancelled or refused by a person.' }),
  by_itself: z.int().meta({ description: 'The number that completed without human intervention.' }),
  share: z.number().nullable().meta({ description: '`by_itself` / `ended`, from 0 to 1. null if none ended.' }),
});

const series = counted.extend({
  days: z.array(counted.extend({ day: z.string() })).meta({ description: 'By day (UTC), oldest first.' }),
  deeds: z.array(z.strictObject({ deed: z.enum(HUMAN_ACTIONS), times: z.int() })).meta({
    description:
      "The number affected by each kind of intervention, most frequent first. freed: an operator released the task's lock.",
  }),
});
export type AutonomySeries = z.infer<typeof series>;

const types = (of: string) =>
  z
    .array(series.extend({ type: z.string() }))
    .meta({ description: `${of}, sorted by the number ended, highest first; at most 200.` });

export const autonomy = z.strictObject({
  target: z.number().meta({ description: 'The target share.' }),
  tasks: series.meta({ description: 'All tasks.' }),
  runs: series.meta({ description: 'All runs of several tasks.' }),
  capabilities: types('The tasks of each capability'),
  workflows: types("The runs with each label `workflow_type`; 'none' for those without it"),
});
export type Autonomy = z.infer<typeof autonomy>;
