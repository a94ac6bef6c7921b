// Attaches budgets to the kernel. gate.ts checks them before a handler starts.

import { InvalidInput } from '../../../base/errors/errors.js';
import { splitTaskId } from '../../../base/names.js';
import { hashArguments } from '../../../base/redis/fields.js';
import type { Policy, Provision } from '../../queue/policy.js';
import { isRepeatable } from '../../queue/submit/request.js';
import type { CoreStores } from '../../stores.js';
import { budgetTaskFields } from './keys.js';
import { checkBudgetTerms, openBudget, openKeyedBudget } from './open.js';

export const budgetsPolicy: Policy = {
  name: 'budgets',
  check: ({ terms }) => checkBudgetTerms(terms),
  fields: ({ lineage }) => hashArguments(budgetTaskFields, { budgeted: lineage?.budgeted }),
  provision(stores, submission) {
    const { request, origin } = submission;
    const mayBeKnown = isRepeatable(request) && request.appendTo === undefined;
    const isAffected = request.terms.budget !== undefined || (mayBeKnown && origin.root === undefined);
    return isAffected ? openRootBudget(stores, submission, mayBeKnown) : undefined;
  },
  addDescendants: ({ budgets }, root, count, max) => budgets.descend(root, count, max),
};

/**
 * Sets the budget of a new root. Throws INVALID_INPUT if the submitter is a handler. With `mayBeKnown`, a task or run
 * with this id may already exist, and then keeps its budget.
 */
async function openRootBudget(
  { tasks, budgets }: CoreStores,
  { id, origin: { root, hops = 0 }, request: { terms }, backup }: Provision,
  mayBeKnown: boolean,
): Promise<undefined> {
  if (hops > 0 && root !== undefined)
    throw InvalidInput('The budget', `tasks that a handler submits share the budget of their root '${root}'`);
  const owner = root ?? splitTaskId(id).run;
  if (!mayBeKnown) return void (await openBudget(budgets, owner, terms));
  const isKnown = async (each: string) => ((await tasks.find(each)) ?? (await tasks.findRun(each))) !== undefined;
  await openKeyedBudget(budgets, owner, terms, async (isUsed) => {
    if ((await isKnown(id)) || (owner !== id && (await isKnown(owner)))) return true;
    // A recovery restores the budget before it stores the task.
    return isUsed && (await backup?.recover(owner)) === true;
  });
}
