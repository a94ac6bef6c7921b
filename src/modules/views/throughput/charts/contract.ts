// The schema of charts: throughput, failures, latency, queue depth, utilization and cost over time.
import { z } from 'zod';

export const chartRange = z.enum(['hour', 'day', 'week']);
export type ChartRange = z.infer<typeof chartRange>;

const percentiles = z.strictObject({ p50: z.int(), p95: z.int(), p99: z.int() }).nullable();
export type Percentiles = NonNullable<z.infer<typeof percentiles>>;

const point = z.strictObject({
  completed: z.int(),
  dead: z.int().meta({ description: 'Excludes tasks that never ran because a dependency failed.' }),
  retried: z.int().meta({ description: 'Failed attempts that will be retried.' }),
  queue_ms: percentiles.meta({ description: 'How long attempts waited to start, to within 10%. null: none started.' }),
  run_ms: percentiles.meta({ description: 'How long completed attempts ran, to within 10%. null: none completed.' }),
  queued: z.number().nullable().meta({
    description: 'The mean number of tasks that waited for an agent. null: not sampled, as for labels.',
  }),
  utilization: z.number().nullable().meta({
    description: 'The mean share of slots in use, from 0 to 1. null: not sampled, or there were no slots.',
  }),
  cost: z.record(z.string(), z.number()).meta({ description: 'The reported usage, by unit.' }),
});
export type ChartPoint = z.infer<typeof point>;

const series = z.strictObject({
  points: z.array(point.nullable()).meta({ description: 'One per period, oldest first. null: not recorded.' }),
  overall: point.meta({ description: 'All recorded periods together.' }),
});
export type ChartSeries = z.infer<typeof series>;

export const charts = z.strictObject({
  from: z.string().meta({ description: 'When the first period began.' }),
  period_ms: z.int().meta({ description: 'The length of each period. The last period is still in progress.' }),
  total: series.meta({ description: 'The whole fleet.' }),
  groups: z.array(series.extend({ name: z.string() })).meta({
    description: 'The capabilities or label values with the largest share of the work, failures, queue or cost.',
  }),
  other: series.optional().meta({ description: 'The total minus `groups`, including tasks without the label.' }),
  names: z.array(z.string()).meta({ description: 'All recorded capabilities or label values, for `only`.' }),
  labels: z.array(z.string()).meta({ description: 'The recorded label names, for `by`.' }),
});
export type Charts = z.infer<typeof charts>;
