// `muster budget raise`: raises the limits of a budget.
import { raiseBudget } from '../../../operations/budgets.js';
import { checked, perform } from '../../../operations/operation.js';
import { readAmounts } from '../../input/budget-options.js';
import type { Output } from '../../output/output.js';
import type { Options } from '../../program/command.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';

export async function budgetRaise(output: Output, words: readonly unknown[], options: Options): Promise<void> {
  const [root, ...amounts] = words.flat() as string[];
  const limits = readAmounts(amounts, 'The new budget');
  const given = checked(raiseBudget, { root, limits, replay: options.replay === true }, 'The budget');
  return withClient(async (client) => {
    const budget = await perform(raiseBudget, cliCaller(client), given);
    output.result(budget, () => {
      const units = Object.entries(budget.limits).map(
        ([unit, limit]) => `${budget.spent[unit] ?? 0} of ${limit} ${unit}`,
      );
      const still = budget.status === 'available' ? '' : '; it is still spent';
      return `${budget.root}: ${units.join(' and ')} spent${still}${given.replay ? `; ${budget.replayed} replayed` : ''}`;
    });
  });
}
