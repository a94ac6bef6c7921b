// Debits the budgets that a task shares with all tasks of its root, and of its tenant.
import { validate } from '../../../base/validation/validate.js';
import { modelName } from '../costs/contract.js';
import type { ChargeStore } from '../costs/postgres-store.js';
import { type ChargeDeps, type ChargeOptions, recordCharge } from '../costs/record.js';
import { type Charge, correctionsOf, estimateIn, type Spender } from '../costs/rules.js';
import { checkUsedUnits } from '../costs/units.js';
import { type Amounts, amounts } from './contract.js';
import { tightest } from './rules.js';
import type { BudgetStore, ChargedBudget, StoredBudget } from './store.js';

export type SpendOptions = ChargeOptions & { readonly settles?: string | undefined };

/**
 * Records usage, even beyond the limit, and ends the reservation `settles`. Resolves to its budgetsOf() afterwards. Usage
 * in a misspelt unit is recorded too, and then rejects with INVALID_INPUT.
 */
export async function spend(
  deps: ChargeDeps & { readonly ports: { readonly budgets: BudgetStore; readonly charges?: ChargeStore } },
  spender: Spender,
  used: Amounts,
  { settles, ...options }: SpendOptions = {},
): Promise<readonly StoredBudget[]> {
  const usage = validate(amounts, used, 'The usage');
  if (spender.model !== undefined) validate(modelName, spender.model, 'The model');
  const { budgets: store, charges } = deps.ports;
  const { limits, budgets } = await recordCharge(deps, spender, usage, options, (charge) =>
    storeCharge(store, charge, settles),
  );
  // Losing this charge would refill the budget. Managers store the other charges.
  if (Object.keys(limits).length > 0) await charges?.flush(spender.root);
  if (!options.isEstimated) checkUsedUnits(usage, limits);
  return budgets;
}

/** Adds a charge to its budgets and to the costs. Safe to repeat. */
export async function storeCharge(store: BudgetStore, charge: Charge, settles: string | undefined) {
  const { tenant } = charge;
  // The two may be in different partitions. The tenant's comes first, so that it has every charge that the costs have.
  const ofTenant =
    tenant === undefined ? [] : [await chargeIn((each) => store.spendOfTenant({ ...each, tenant }, settles), charge)];
  const ofTree = await chargeIn((each) => store.spend(each, settles), charge);
  const budgets: readonly StoredBudget[] = [...ofTenant, ofTree];
  return { ...tightest(budgets), isRepeated: ofTree.isRepeated, replaced: ofTree.replaced, budgets };
}

/** A report replaces the estimate that this budget has counted under its id. It still counts as repeated. */
async function chargeIn(
  add: (charge: Charge) => Promise<ChargedBudget>,
  charge: Charge,
): Promise<ChargedBudget & { readonly replaced?: Amounts }> {
  let budget = await add(charge);
  const { estimate } = budget;
  if (estimate === undefined || estimateIn(charge) !== undefined) return budget;
  for (const correction of correctionsOf(charge, estimate)) budget = await add(correction);
  return { ...budget, isRepeated: true, ...(!budget.isRepeated && { replaced: estimate.used }) };
}
