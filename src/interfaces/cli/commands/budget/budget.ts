// `muster budget raise`: raises the limits of a budget.

import { raiseBudget } from '../../../operations/budgets.js';
import { readAmounts } from '../../input/task-options.js';
import { performs } from '../../program/performs.js';

export const budgetRaise = performs(
  raiseBudget,
  ({ output, answer: budget, given }) =>
    output.result(budget, () => {
      const units = Object.entries(budget.limits).map(
        ([unit, limit]) => `${budget.spent[unit] ?? 0} of ${limit} ${unit}`,
      );
      const still = budget.status === 'available' ? '' : '; it is still spent';
      return `${budget.root}: ${units.join(' and ')} spent${still}${given.replay ? `; ${budget.replayed} replayed` : ''}`;
    }),
  { readers: { 'unit=amount': (amounts: string[]) => ({ limits: readAmounts(amounts, 'The new budget') }) } },
);
