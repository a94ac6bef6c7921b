// Opens the budget of a new root.
import { InvalidInput } from '../../base/errors/errors.js';
import type { BudgetTerms } from './contract.js';
import { type BudgetStore, NO_BUDGET } from './store.js';

/** Throws INVALID_INPUT if the terms have a policy but no budget. */
export function checkBudgetTerms({ budget, on_budget_spent }: BudgetTerms): void {
  if (on_budget_spent !== undefined && budget === undefined)
    throw InvalidInput('The budget', "'on_budget_spent' has no effect without a budget; set a budget too");
}

/** Call before storing the root's first task. Idempotent, and a no-op without a budget. */
export async function openBudget(
  budgets: Pick<BudgetStore, 'open'>,
  root: string,
  terms: BudgetTerms,
  replaces?: number,
): Promise<void> {
  checkBudgetTerms(terms);
  if (terms.budget !== undefined) await budgets.open(root, terms.budget, terms.on_budget_spent, replaces);
}

/**
 * The same for a root whose id comes from an idempotency key. A root that `exists` keeps its budget. A budget outlives
 * its tasks, so one that an expired root with this id has used is replaced.
 */
export async function openKeyedBudget(
  budgets: Pick<BudgetStore, 'open' | 'find'>,
  root: string,
  terms: BudgetTerms,
  exists: (isUsed: boolean) => Promise<boolean>,
): Promise<void> {
  // Read first: usage from before the root was found missing cannot be that of a concurrent submission.
  const { spent, round, asker, refused, descendants } = (await budgets.find(root)) ?? NO_BUDGET;
  const isUsed = Object.keys(spent).length + descendants > 0 || (asker ?? refused) !== undefined;
  if (await exists(isUsed)) return;
  await openBudget(budgets, root, terms, isUsed ? round : undefined);
}
