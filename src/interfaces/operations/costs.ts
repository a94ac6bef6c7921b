// The operation that sums the usage that handlers reported.

import { gives } from '../../base/validation/named-schemas.js';
import { costQuery, costReport } from '../../core/policies/costs/contract.js';
import { readCosts } from '../../core/policies/costs/read.js';
import { KEPT_DAYS } from '../../core/policies/costs/rules.js';
import { readLabels } from '../../core/queue/task/labels.js';
import { storeQuery } from './operation.js';
import { workOf } from './scoping.js';

export const showCosts = storeQuery({
  id: 'showCosts',
  path: 'GET /api/v1/costs',
  command: 'cost',
  role: 'viewer',
  scope: { work: ({ root }) => [workOf(root, 'tree')], filters: { unless: ({ root }) => root !== undefined } },
  summary: 'Sum reported usage by task, step, capability, model, label or day',
  description: `Includes tasks without a budget. Totals by day are kept for ${KEPT_DAYS} days, and the costs of a tree for 30 days after its last report.`,
  input: costQuery,
  output: gives('CostReport', costReport),
  answer: 'The total and its groups.',
  errors: ['TASK_NOT_FOUND'],
  run: async (stores, { label, ...query }) => readCosts(stores, query, readLabels(label), await stores.now()),
});

export const operations = [showCosts];
