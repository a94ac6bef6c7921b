// Decides whether a handler may start or resume under a spent budget. policy.ts decides for handlers that are running.

import type { CoreInstance } from '../../../instance.js';
import { isGuestMark } from '../../../ports/exposure/contract.js';
import type { AttemptEnd } from '../../../queue/attempt/rules/verdict.js';
import { failedWith } from '../../../queue/attempt/settle.js';
import { type Lineage, pathOf } from '../../../queue/task/lineage.js';
import { hasUndoKey, undoneBy } from '../../../queue/task/rules/of-workflow.js';
import { handoffKeyOf } from '../../../queue/task/rules/reserved-keys.js';
import { isFinal } from '../../../tasks/contract.js';
import { isSpent, spentError, suspends } from '../rules.js';
import type { StoredBudget } from '../store.js';
import { showInStream } from './notice.js';
import { awaitAnswer, type BudgetedAttempt } from './question.js';
import { refusalOfUncreated } from './unknown-tenants.js';

/** The part of admitAttempt() for one of the attempt's budgetsOf(). Safe to repeat. */
export async function admitUnderBudget(
  instance: CoreInstance,
  attempt: BudgetedAttempt,
  lineage: Lineage,
  budgetId: string,
): Promise<{ readonly end: AttemptEnd } | { readonly budget: StoredBudget | undefined }> {
  const { budgets, tasks, workflows } = instance.ports;
  const { id, token, root } = attempt;
  for (;;) {
    const budget = await budgets.find(budgetId);
    // The asker resumes after every answer: an approval, a refusal or a raise by an operator.
    if (budget?.asked === id)
      await showInStream(instance.ports, id, budget.round - 1, {
        state: budget.refused === undefined ? 'raised' : 'refused',
      });
    if (budget?.tenant?.isCreated === false) {
      const refusal = await refusalOfUncreated(instance.ports, budget.tenant.name, isGuestMark(lineage.untrusted));
      if (refusal !== undefined && !(await isUnderWay(instance, attempt, lineage))) {
        instance.emitter.emit('tenant.unknown', { tenant: budget.tenant.name, alike: refusal.alike, task: id });
        return { end: failedWith(refusal.error, { retryable: false }) };
      }
    }
    if (budget === undefined || !isSpent(budget)) return { budget };
    if (await isCompensating(instance, id, lineage, budget.tenant !== undefined)) return { budget: undefined };
    const history = await workflows.find(id);
    // A handler with recorded steps is resuming, not starting. It has to collect results and handle failures.
    const hasBegun = history !== undefined && history.token > 0 && !(await handedOff(instance, attempt, history.token));
    const isRefused = hasBegun && budget.refused !== undefined && (await wasStopped(instance, attempt, history.token));
    if (hasBegun && budget.asker !== id && !isRefused) {
      if (budget.refused !== undefined) await tasks.once(id, token, resumedKeyOf(budget), 'true');
      return { budget };
    }
    await announceStop(instance, budget);
    if (!suspends(budget)) return { end: failedWith(spentError(root, budget), { retryable: false }) };
    const suspension = await awaitAnswer(instance, attempt, budget);
    if (suspension !== undefined) return { end: { ...suspension, keepsLocks: hasBegun && history.isHidden !== true } };
  }
}

/**
 * Whether an earlier version has accepted the task, or it has recorded steps, undoes some, or is part of such work.
 * Ending it would leave effects half done.
 */
async function isUnderWay(instance: CoreInstance, { id, tenant }: BudgetedAttempt, lineage: Lineage): Promise<boolean> {
  const { workflows, tasks, budgets } = instance.ports;
  const [since, [task]] = await Promise.all([budgets.requireTenants(), tasks.findTreeTasks([id])]);
  if (task !== undefined && task.submittedAt < since) return true;
  if (lineage.parent !== undefined && (await tasks.find(lineage.parent))?.tenant === tenant) return true;
  return ((await workflows.find(id))?.token ?? 0) > 0 || isCompensating(instance, id, lineage, true);
}

/** Call when a budget stops a task. For a tenant's budget, the first call makes that known. */
export async function announceStop({ ports, emitter }: CoreInstance, budget: StoredBudget): Promise<void> {
  const { tenant, round, limits, spent } = budget;
  if (tenant === undefined || tenant.hasStopped) return;
  if (!(await ports.budgets.stopTenant(tenant.name, round, tenant.resetsAt))) return;
  const resets_at = new Date(tenant.resetsAt).toISOString();
  emitter.emit('tenant.budget_spent', { tenant: tenant.name, limits, spent, resets_at });
}

const resumedKeyOf = ({ round }: StoredBudget): string => `#budget-resumed:${round}`;

/** Whether the handler resumed after this refusal. It may then run steps, in order to handle the failure. */
export async function resumedAfterRefusal(
  { ports }: CoreInstance,
  { id, token }: BudgetedAttempt,
  budget: StoredBudget,
): Promise<boolean> {
  return (await ports.tasks.once(id, token, resumedKeyOf(budget))).outcome === 'kept';
}

const stopKeyOf = (token: number): string => `#budget-stop:${token}`;

/** Records that the budget suspends this attempt's handler, so that a refusal ends the task instead of resuming it. */
export async function recordStop({ ports }: CoreInstance, { id, token }: BudgetedAttempt): Promise<void> {
  await ports.tasks.once(id, token, stopKeyOf(token), 'true');
}

async function wasStopped({ ports }: CoreInstance, { id, token }: BudgetedAttempt, earlier: number): Promise<boolean> {
  return (await ports.tasks.once(id, token, stopKeyOf(earlier))).outcome === 'kept';
}

/** Whether the `earlier` attempt handed the task off. The recipient is starting, although the task has a history. */
async function handedOff({ ports }: CoreInstance, { id, token }: BudgetedAttempt, earlier: number): Promise<boolean> {
  const handoffs = await ports.tasks.handoffs(id);
  const { accepted = false } = JSON.parse(handoffs.at(-1)?.answer ?? '{}') as { accepted?: boolean };
  return accepted && (await ports.tasks.once(id, token, handoffKeyOf(earlier, handoffs.length))).outcome === 'kept';
}

/**
 * Whether the task undoes the steps of a workflow, or descends from a task that does. Such a task always starts.
 * A tenant chooses the keys, inputs and parents of its tasks, so its budget exempts only compensation that is in
 * progress for a workflow of the same capability.
 */
export async function isCompensating(
  { ports: { tasks, workflows } }: CoreInstance,
  id: string,
  lineage: Lineage,
  ofTenant: boolean,
): Promise<boolean> {
  for (const candidate of [...pathOf(lineage), id].filter(hasUndoKey)) {
    const task = await tasks.find(candidate);
    const workflow = undoneBy(task?.parameters);
    if (task === undefined || workflow === undefined) continue;
    if (!ofTenant) return true;
    if (task.attempt === 0 || isFinal(task.status)) continue;
    const history = await workflows.find(workflow);
    if (history?.type === task.capability && history.isHidden !== true) return true;
  }
  return false;
}
