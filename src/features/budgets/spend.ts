// Debits the budget that a task shares with all tasks of its root.
import { validate } from '../../base/validation/validate.js';
import { modelName } from '../costs/contract.js';
import { type ChargeDeps, type ChargeOptions, recordCharge } from '../costs/record.js';
import type { Spender } from '../costs/rules.js';
import type { ChargeStore } from '../costs/store.js';
import { type Amounts, amounts } from './contract.js';
import type { BudgetStore, StoredBudget } from './store.js';

/** Records usage, even beyond the limit, and ends the reservation `settles`. Resolves to the updated budget. */
export async function spend(
  deps: ChargeDeps & { readonly ports: { readonly budgets: BudgetStore; readonly charges?: ChargeStore } },
  spender: Spender,
  used: Amounts,
  { settles, ...options }: ChargeOptions & { readonly settles?: string } = {},
): Promise<StoredBudget> {
  const usage = validate(amounts, used, 'The usage');
  if (spender.model !== undefined) validate(modelName, spender.model, 'The model');
  const budget = await recordCharge(deps, spender, usage, options, (charge) =>
    deps.ports.budgets.spend(charge, settles),
  );
  // Losing this charge would refill the budget. Managers store the other charges.
  if (Object.keys(budget.limits).length > 0) await deps.ports.charges?.flush(spender.root);
  return budget;
}
