// Restores a budget and the costs of its tree from PostgreSQL, so that a loss of Redis does not refill it.

import type { ChargeStore } from '../costs/postgres-store.js';
import type { BudgetStore } from './store.js';

/** A pass misses the charges that arrive during it, and the next pass adds them. */
const MAX_PASSES = 5;

/** `since`: as for ChargeStore.record(). */
export async function restoreBudget(
  { budgets, charges }: { readonly budgets: BudgetStore; readonly charges?: ChargeStore | undefined },
  root: string,
  since: number | undefined,
): Promise<void> {
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    const record = await charges?.record(root, since);
    if (record === undefined || !(await budgets.restore(root, record))) return;
  }
}
