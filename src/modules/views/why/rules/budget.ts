// Explains a task that waits for its budget, or died of it. Part of why.ts.
import type { ErrorRecord } from '../../../../base/errors/record.js';
import { raiseCommand, readBudgetTarget, spentTenantOf, usageTexts } from '../../../../core/policies/budgets/rules.js';
import type { StoredBudget } from '../../../../core/policies/budgets/store.js';
import type { Task } from '../../../../core/tasks/contract.js';
import { approveText } from './approval.js';
import { commandText, type Explained, type StoredTaskSnapshot } from './snapshot.js';

export const budgetWaitOf = ({ waiting_for }: Task): ReturnType<typeof readBudgetTarget> =>
  waiting_for.map(readBudgetTarget).find((wait) => wait !== undefined);

export function explainBudgetWait(snapshot: StoredTaskSnapshot): Explained | undefined {
  const { task, budgetAsk, question } = snapshot;
  const root = budgetWaitOf(task)?.root;
  if (root === undefined) return undefined;
  if (snapshot.tenantBudget !== undefined) return explainTenantWait(snapshot, snapshot.tenantBudget);
  const facts = { waiting_for: task.waiting_for, attempt: task.attempt, root, asker: budgetAsk?.task };
  if (budgetAsk === undefined)
    return {
      reason: 'suspended',
      sentence: `Suspended: the budget of '${root}' was decided on, so it resumes within a minute`,
      facts,
    };
  const how = approveText(snapshot, budgetAsk);
  const sentence = `Suspended: the budget of '${root}' is spent, and asks for more${how}${question === undefined ? '' : `. ${question}`}`;
  return { reason: 'suspended', sentence, facts };
}

function explainTenantWait(snapshot: StoredTaskSnapshot, budget: StoredBudget): Explained {
  const { waiting_for, attempt } = snapshot.task;
  const { name: tenant, resetsAt } = budget.tenant!;
  const usage = usageTexts(budget);
  const resets_at = new Date(resetsAt).toISOString();
  const how = commandText(snapshot, ` with '${raiseCommand(budget)}'`);
  const sentence =
    usage.length === 0
      ? `Suspended: the budget of the tenant '${tenant}' was removed, so it resumes within a minute`
      : `Suspended: the tenant '${tenant}' has spent ${usage.join(' and ')}. It resumes at ${resets_at}, or when the budget is raised${how}`;
  return { reason: 'suspended', sentence, facts: { waiting_for, attempt, tenant, resets_at } };
}

/** For a task that waits for suspended tasks: the approval that holds up its tree, if there is one. */
export function budgetBelow(snapshot: StoredTaskSnapshot): string {
  const { budgetAsk } = snapshot;
  if (budgetAsk === undefined) return '';
  const how = approveText(snapshot, budgetAsk);
  return `. The budget of its tree is spent, and asks for more${how}`;
}

export function budgetDeath(snapshot: StoredTaskSnapshot): string | undefined {
  const { error, root, run } = snapshot.task;
  if (error?.code !== 'BUDGET_SPENT') return undefined;
  const { tenant } = spentTenantOf(error as ErrorRecord) ?? {};
  const owner = tenant === undefined ? `'${root ?? run}'` : `the tenant '${tenant}'`;
  return snapshot.plain === true ? `the budget of ${owner} was spent` : `BUDGET_SPENT: ${error.message}`;
}
