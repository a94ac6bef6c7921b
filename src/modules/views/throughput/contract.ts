// The schema of throughput: the number and duration of finished tasks per minute.
import { z } from 'zod';

const counts = z.array(z.int());
export const series = z.strictObject({
  completed: counts,
  dead: counts,
  retried: counts.meta({ description: 'Failed attempts that will be retried.' }),
  typical_ms: z.array(z.int().nullable()).meta({
    description: 'The median duration of the completed attempts, to within 10%. null if there were none.',
  }),
});
export type Series = z.infer<typeof series>;

/** Every list has one number per minute, oldest first. */
export const throughput = z.strictObject({
  from: z.string().meta({ description: 'When the first minute began.' }),
  to: z.string().meta({ description: 'When the last minute ends. This may be in the future.' }),
  total: series.meta({ description: 'The totals of all capabilities, including unlisted ones.' }),
  capabilities: z.array(series.extend({ capability: z.string() })).meta({
    description: 'Up to 200 capabilities with finished or retried tasks, busiest first.',
  }),
});
export type Throughput = z.infer<typeof throughput>;
