// Metrics of limits.

import { addCount } from '../../../base/counts.js';
import { gauge, many, type Now, readingFrom } from '../../../base/telemetry/define-metric.js';

interface Usage {
  readonly key: string;
  readonly pattern?: string;
  readonly inUse: number;
  readonly waiting: readonly { readonly tasks: number }[];
}

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface LimitSources {
  /** LimitStore.list(): the waiting tasks and the slots in use, by limit. */
  limits?(): Now<readonly Usage[]>;
}

const read = readingFrom<LimitSources>();

/** All keys under one pattern share a series, so that the number of series does not grow with the number of keys. */
function sumByLimit(limits: readonly Usage[], count: (limit: Usage) => number) {
  const sums = new Map<string, number>();
  for (const limit of limits) addCount(sums, limit.pattern ?? limit.key, count(limit));
  return [...sums].map(([limit, sum]) => [{ limit }, sum] as const);
}

export const tasksLimited = gauge(
  'muster_tasks_limited',
  'Tasks waiting for a limit.',
  { limit: many },
  read('limits', (limits) => sumByLimit(limits, ({ waiting }) => waiting.reduce((sum, { tasks }) => sum + tasks, 0)), {
    sums: true,
  }),
);
export const limitSlotsUsed = gauge(
  'muster_limit_slots_used',
  'Slots of a limit that running tasks hold.',
  { limit: many },
  read('limits', (limits) => sumByLimit(limits, ({ inUse }) => inUse), { sums: true }),
);
