// Schemas of autonomy: the share of tasks and runs that ended without a person.
import { z } from 'zod';

/** What a person can do for a task. */
export const DEEDS = [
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
export type Deed = (typeof DEEDS)[number];

/** The share that a fleet should reach. */
export const TARGET = 0.95;

const counted = z.strictObject({
  ended: z.int().meta({ description: 'Those that completed or died, and those that a person cancelled or refused.' }),
  by_itself: z.int().meta({ description: 'Those that completed, and for which nobody had to do anything.' }),
  share: z.number().nullable().meta({ description: '`by_itself` / `ended`, from 0 to 1. null: none ended.' }),
});

const series = counted.extend({
  days: z.array(counted.extend({ day: z.string() })).meta({ description: 'By day (UTC), the oldest first.' }),
  deeds: z.array(z.strictObject({ deed: z.enum(DEEDS), times: z.int() })).meta({
    description: 'For how many people did what, the most frequent first. freed: an operator freed a lock of the task.',
  }),
});
export type AutonomySeries = z.infer<typeof series>;

const types = (of: string) =>
  z
    .array(series.extend({ type: z.string() }))
    .meta({ description: `${of}, those with the most ended first; at most 200.` });

export const autonomy = z.strictObject({
  target: z.number().meta({ description: 'The share to reach.' }),
  tasks: series.meta({ description: 'All tasks.' }),
  runs: series.meta({ description: 'All runs of several tasks.' }),
  capabilities: types('The tasks of each capability'),
  workflows: types("The runs with each label `workflow_type`; 'none' for those without it"),
});
export type Autonomy = z.infer<typeof autonomy>;
