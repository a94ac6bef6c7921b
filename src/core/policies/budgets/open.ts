// Opens the budget of a new root.
import { InvalidInput } from '../../../base/errors/errors.js';
import { digestOf } from '../../../base/json/digest.js';
import { checkUnits } from '../costs/units.js';
import type { BudgetTerms } from './contract.js';
import { type BudgetStore, NO_BUDGET } from './store.js';

/** Throws INVALID_INPUT if the terms have a policy but no budget, or a misspelt unit. */
export function checkBudgetTerms({ budget, on_budget_spent }: BudgetTerms): void {
  if (on_budget_spent !== undefined && budget === undefined)
    throw InvalidInput('The budget', "'on_budget_spent' has no effect without a budget; set a budget too");
  if (budget !== undefined) checkUnits(budget);
}

/** Call before storing the root's first task. Idempotent, and a no-op without a budget. */
export async function openBudget(budgets: Pick<BudgetStore, 'open'>, root: string, terms: BudgetTerms): Promise<void> {
  checkBudgetTerms(terms);
  if (terms.budget !== undefined) await budgets.open(root, terms.budget, terms.on_budget_spent);
}

/**
 * The same for a root whose id comes from an idempotency key. A root that `exists` keeps its budget. A budget outlives
 * its tasks, so that of an expired root with this id is discarded, even if the new root has none.
 */
export async function openKeyedBudget(
  budgets: Pick<BudgetStore, 'open' | 'find'>,
  root: string,
  terms: BudgetTerms,
  exists: (isUsed: boolean) => Promise<boolean>,
): Promise<void> {
  // Read first: usage from before the root was found missing cannot be that of a concurrent submission.
  const { limits, spent, round, asker, refused, descendants } = (await budgets.find(root)) ?? NO_BUDGET;
  const isUsed = Object.keys(spent).length + descendants > 0 || (asker ?? refused) !== undefined;
  const isStale = isUsed || (Object.keys(limits).length > 0 && digestOf(limits) !== digestOf(terms.budget ?? {}));
  if ((terms.budget === undefined && !isStale) || (await exists(isUsed))) return;
  await budgets.open(root, terms.budget ?? {}, terms.on_budget_spent, isStale ? round : undefined);
}
