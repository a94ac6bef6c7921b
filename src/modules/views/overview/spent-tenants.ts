// Reports the tenants whose budgets stop their tasks.
import { raiseCommand, usageTexts } from '../../../core/policies/budgets/rules.js';
import type { BudgetStore, StoredBudget } from '../../../core/policies/budgets/store.js';
import { tenantBudget } from '../../../core/policies/budgets/tenant.js';
import type { Need } from './contract.js';

export async function readSpentTenants(budgets: BudgetStore, limit: number): Promise<StoredBudget[]> {
  const found = await Promise.all(
    (await budgets.stoppedTenants(limit)).map((name) => budgets.find(tenantBudget(name))),
  );
  return found.filter((budget): budget is StoredBudget => budget?.tenant?.hasStopped === true);
}

export function spentTenantNeed(budget: StoredBudget): Need {
  const { name, per, resetsAt } = budget.tenant!;
  const usage = usageTexts(budget);
  const fate = budget.onSpent === 'wait' ? 'wait' : 'die with BUDGET_SPENT';
  return {
    kind: 'tenant_spent',
    title: `The tenant ${name} has spent ${usage.join(' and ')} ${per === 'day' ? 'today' : 'this month'}`,
    note: `Its tasks that need more ${fate} until the budget is raised or resets.`,
    until: new Date(resetsAt).toISOString(),
    count: 0,
    tenant: name,
    command: raiseCommand(budget),
  };
}
