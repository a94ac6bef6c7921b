// The approvals inbox and the history of decisions. The operations that decide are in tasks.ts and sessions.ts.

import { z } from 'zod';
import { fromCursor, pageQuery, tenantFilter, toCursor } from '../../base/paging.js';
import { page } from '../../base/validation/named-schemas.js';
import { readLabels } from '../../core/queue/task/labels.js';
import { inbox, pastDecision } from '../../modules/views/approvals/contract.js';
import { readDecisions } from '../../modules/views/approvals/decisions.js';
import { readInbox } from '../../modules/views/approvals/inbox.js';
import { storeQuery } from './operation.js';
import { listOf } from './scoping.js';
import { aboutFilters } from './task-filters.js';

const position = z.string().regex(/^\d{13} [\w./-]{1,160}$/);
const journalId = z.string().regex(/^\d{1,19}-\d{1,19}$/);

export const listInbox = storeQuery({
  id: 'listInbox',
  path: 'GET /api/v1/approvals/inbox',
  command: 'approvals',
  role: 'viewer',
  scope: listOf('id'),
  summary: 'List everything that waits for a person, longest waiting first',
  description: 'Tasks with their open questions, including tool calls and budget requests, and actions of sessions.',
  input: z.strictObject({ tenant: tenantFilter, ...pageQuery }),
  output: inbox,
  answer: 'A page of the inbox.',
  async run(stores, { tenant, limit, cursor }) {
    const { next, ...found } = await readInbox(stores, limit, fromCursor('inbox', position, cursor), tenant);
    return { ...found, ...(next && { next: toCursor('inbox', next) }) };
  },
});

export const listDecisions = storeQuery({
  id: 'listDecisions',
  path: 'GET /api/v1/approvals/decisions',
  command: 'approvals',
  role: 'operator',
  scope: listOf('task'),
  summary: 'List approvals and refusals, newest first',
  description:
    'The decisions that the journal records, whether a person, a program or a rule made them. A page with `next` may be short or empty.',
  input: z.strictObject({ tenant: tenantFilter, ...aboutFilters, ...pageQuery }),
  output: page('DecisionPage', pastDecision),
  answer: 'A page of decisions.',
  async run(stores, { tenant, label, source_id: sourceId, limit, cursor }) {
    const about = { tenant, labels: readLabels(label), sourceId };
    const { items, next } = await readDecisions(stores, limit, fromCursor('decisions', journalId, cursor), about);
    return { items, ...(next && { next: toCursor('decisions', next) }) };
  },
});

export const operations = [listInbox, listDecisions];
