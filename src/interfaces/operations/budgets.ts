// Operations on budgets.

import { z } from 'zod';
import { taskId } from '../../base/names.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { amounts, budget, raisedBudget } from '../../core/policies/budgets/contract.js';
import { readBudget } from '../../core/policies/budgets/tasks/client.js';
import { operation, storeQuery } from './operation.js';
import { workOf } from './scoping.js';

const params = z.strictObject({ root: taskId.meta({ description: 'The root, or any task or run of its tree.' }) });

const showBudget = storeQuery({
  id: 'showBudget',
  path: 'GET /api/v1/budgets/{root}',
  command: 'budget show',
  role: 'viewer',
  scope: { work: ({ root }) => [workOf(root, 'tree')] },
  summary: 'Show the combined usage of the tasks under a root',
  description: 'The root is the run whose handlers submitted the other tasks, directly or indirectly.',
  params,
  output: gives('Budget', budget),
  answer: 'The limits, the usage, and the number of tasks submitted on behalf of the root.',
  errors: ['TASK_NOT_FOUND'],
  run: (stores, { root }) => readBudget(stores, root),
});

export const raiseBudget = operation({
  id: 'raiseBudget',
  path: 'POST /api/v1/budgets/{root}/raise',
  command: 'budget raise',
  role: 'operator',
  scope: { work: ({ root }) => [workOf(root, 'tree')] },
  summary: 'Raise the limits of a budget; tasks that wait for it continue',
  params,
  input: takes(
    'BudgetRaise',
    z.strictObject({
      limits: amounts.meta({ description: 'The new totals by unit, such as { "usd": 20 }.' }),
      replay: z.boolean().default(false).meta({ description: 'Also replay the tasks that died of the spent budget.' }),
    }),
  ),
  output: gives('RaisedBudget', raisedBudget),
  answer: 'The budget, and the number of replayed tasks.',
  errors: ['TASK_NOT_FOUND'],
  changes: ({ root, limits, replay }) => ({
    action: 'budget.raise',
    object: root,
    details: { limits, replay },
    isDecision: true,
  }),
  run: ({ client, actor: by, label: byLabel }, { root, limits, replay }) =>
    client.budgets.raise(root, limits, { replay, by, byLabel }),
});

export const operations = [showBudget, raiseBudget];
