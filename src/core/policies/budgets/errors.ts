// Errors of budgets.
import { defineError } from '../../../base/errors/muster-error.js';

export const BudgetSpent = defineError(
  'BUDGET_SPENT',
  { status: 409, retryable: false },
  (owner: string, problem: string, usage: string, command: string) =>
    `The budget of ${owner} ${problem}: its tasks have used ${usage} To continue, run '${command}'.`,
);
export const BudgetReserved = defineError(
  'BUDGET_RESERVED',
  { status: 409, retryable: true },
  (owner: string, reason: string) =>
    `The rest of the budget of ${owner} is reserved, and ${reason}. Settle or release each reservation before waiting for another one, a lock, a task or a response.`,
);
