// The operation that lists and searches executions.

import { z } from 'zod';
import { name } from '../../base/names.js';
import { fromCursor, many, pageQuery, tenantFilter, toCursor } from '../../base/paging.js';
import { gives, page } from '../../base/validation/named-schemas.js';
import { readLabels } from '../../core/queue/task/labels.js';
import { executionState, listedExecution } from '../../modules/views/search/contract.js';
import { listExecutions as list } from '../../modules/views/search/executions.js';
import { TIME_HINT, timeOf } from '../../modules/views/search/rules.js';
import { storeQuery } from './operation.js';
import { listOf } from './scoping.js';
import { placeOfTask } from './tasks.js';

const time = z
  .string()
  .max(40)
  .refine((typed) => timeOf(typed, 0) !== undefined, { error: TIME_HINT })
  .optional();

export const listExecutions = storeQuery({
  id: 'listExecutions',
  path: 'GET /api/v1/executions',
  command: 'search',
  role: 'viewer',
  scope: listOf('id'),
  summary: 'List and search executions, newest first',
  description:
    'Lists the tasks, runs and workflows that no handler submitted. One request searches a limited range, so a page may be short or empty; continue while `next` is set.',
  input: z.strictObject({
    state: many(executionState).meta({ description: 'Only executions in this state; may be repeated.' }),
    label: many(z.string().min(1).max(321)).meta({
      description:
        'Only executions with this label: `name=value`, or `name` for any value. If repeated, all must match.',
    }),
    tenant: tenantFilter.meta({ description: 'Only executions whose tasks all belong to this tenant.' }),
    capability: name.optional().meta({ description: "The capability of one of the root's own tasks." }),
    text: z.string().min(1).max(500).optional().meta({
      description:
        "A case-insensitive substring of the id, capability, pattern name, label values, error message or tool errors of one of the root's own tasks.",
    }),
    since: time.meta({ description: 'The earliest submission: an ISO 8601 time, or an age such as `15m` or `7d`.' }),
    until: time.meta({ description: 'The latest submission, in the same form.' }),
    ...pageQuery,
    limit: z.coerce.number().int().min(1).max(200).default(50).meta({ description: 'Page size.' }),
  }),
  output: page('ExecutionPage', gives('ListedExecution', listedExecution)),
  answer: 'A page of executions.',
  async run(stores, { state: states, label, since, until, cursor, ...rest }) {
    const nowMs = await stores.now();
    const [from, to] = [since, until].map((typed) => (typed === undefined ? undefined : timeOf(typed, nowMs)));
    const filter = { ...rest, states, labels: readLabels(label), since: from, until: to };
    const { items, next } = await list(stores, filter, fromCursor('executions', placeOfTask, cursor));
    return { items, ...(next && { next: toCursor('executions', next) }) };
  },
});

export const operations = [listExecutions];
