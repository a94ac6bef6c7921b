// Debits the budget that a task shares with all tasks of its root.
import { validate } from '../../base/validation/validate.js';
import { modelName } from '../costs/contract.js';
import { type ChargeDeps, type ChargeOptions, recordCharge } from '../costs/record.js';
import type { Spender } from '../costs/rules.js';
import { type Amounts, amounts } from './contract.js';
import type { BudgetStore, StoredBudget } from './store.js';

/** Records usage, even beyond the limit, and ends the reservation `settles`. Resolves to the updated budget. */
export async function spend(
  deps: ChargeDeps & { readonly ports: { readonly budgets: BudgetStore } },
  spender: Spender,
  used: Amounts,
  { settles, ...options }: ChargeOptions & { readonly settles?: string } = {},
): Promise<StoredBudget> {
  const usage = validate(amounts, used, 'The usage');
  if (spender.model !== undefined) validate(modelName, spender.model, 'The model');
  return recordCharge(deps, spender, usage, options, (charge) => deps.ports.budgets.spend(charge, settles));
}
