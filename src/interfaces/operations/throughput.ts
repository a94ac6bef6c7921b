// The operations that show the fleet's figures over time.
import { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import { name } from '../../base/names.js';
import { many } from '../../base/paging.js';
import { timestamp } from '../../base/time/timestamp.js';
import { gives } from '../../base/validation/named-schemas.js';
import { chartRange, charts } from '../../modules/views/throughput/charts/contract.js';
import { RANGES } from '../../modules/views/throughput/charts/measures.js';
import { chartsOf, MAX_GROUPS } from '../../modules/views/throughput/charts/report.js';
import { throughput } from '../../modules/views/throughput/contract.js';
import { throughputOf } from '../../modules/views/throughput/rules.js';
import { KEPT_MS, MINUTE_MS } from '../../modules/views/throughput/store.js';
import { storeQuery } from './operation.js';

const HOURS = KEPT_MS / 3_600_000;

export const showThroughput = storeQuery({
  id: 'showThroughput',
  path: 'GET /api/v1/throughput',
  command: 'throughput',
  role: 'viewer',
  summary: 'How many tasks completed, died and were retried in each minute, and how long they took',
  description: `The process in which a task ends counts it. The counts are kept for ${HOURS} hours.`,
  input: z.strictObject({
    since: timestamp.optional().meta({ description: `Default: an hour before \`until\`; at most ${HOURS} hours ago.` }),
    until: timestamp.optional().meta({ description: 'Default: now.' }),
    capability: many(name).meta({ description: 'Only this capability; repeat the parameter for several.' }),
  }),
  output: gives('Throughput', throughput),
  answer: 'The numbers by minute.',
  async run({ throughput: store, now }, { since, until, capability }) {
    const nowMs = await now();
    const toMs = Math.min(nowMs, until === undefined ? nowMs : Date.parse(until));
    const fromMs = since === undefined ? toMs - 59 * MINUTE_MS : Date.parse(since);
    if (fromMs > toMs) throw InvalidInput('The query', 'since: it is after `until`, or in the future');
    if (toMs < nowMs - KEPT_MS)
      throw InvalidInput('The query', `until: the numbers are kept for ${HOURS} hours; ask for a later time`);
    const [first, last] = [Math.max(fromMs, nowMs - KEPT_MS), toMs].map((ms) => Math.floor(ms / MINUTE_MS));
    return throughputOf(first!, await store.read(first!, last!), capability);
  },
});

export const showCharts = storeQuery({
  id: 'showCharts',
  path: 'GET /api/v1/charts',
  command: 'charts',
  role: 'viewer',
  summary: 'Throughput, failures, latency, queue depth, utilization and cost over an hour, a day or a week',
  description: 'API processes record the figures. A period in which none was running is null.',
  input: z.strictObject({
    range: chartRange.default('hour').meta({ description: 'Its periods last 1 minute, 15 minutes or 2 hours.' }),
    by: z
      .string()
      .regex(/^(capability|label:.{1,64})$/s, "must be 'capability' or 'label:NAME'")
      .optional()
      .meta({ description: 'Group by `capability`, or by `label:NAME`.' }),
    only: many(z.string()).meta({
      description: `A group to show; repeat the parameter for up to ${MAX_GROUPS}. Default: the largest.`,
    }),
  }),
  output: gives('Charts', charts),
  answer: 'The figures by period.',
  async run({ throughput: store, now }, query) {
    const { range, by, only } = query;
    if (only !== undefined && by === undefined) throw InvalidInput('The query', 'only: it requires `by`');
    if (only !== undefined && only.length > MAX_GROUPS)
      throw InvalidInput('The query', `only: at most ${MAX_GROUPS} groups are allowed`);
    const { periodMs, periods } = RANGES[range];
    const last = Math.floor((await now()) / periodMs);
    const first = last - periods + 1;
    return chartsOf(first, await store.readPeriods(range, first, last), query);
  },
});

export const operations = [showThroughput, showCharts];
