// Applies the answer to a budget's question. The approver's process does this immediately, and the asker does it again
// when it resumes. Only the first call changes the budget.

import type { ReadyTask } from '../../../queue/task/store-types.js';
import type { TaskCommandsDeps } from '../../../tasks/commands.js';
import type { StoredAnswer } from '../../../tasks/rules/approvals.js';
import type { Amounts } from '../contract.js';
import { budgetTarget } from '../rules.js';

export interface BudgetAnswer {
  readonly round: number;
  /** The JSON of a StoredAnswer. */
  readonly text: string;
  readonly isRefusal: boolean;
}

type AnswerDeps = Pick<TaskCommandsDeps, 'budgets' | 'charges' | 'tasks' | 'emitter'>;

/** Resolves to the tasks that resume, which the caller must dispatch. */
export async function applyAnswer(
  { budgets, charges, tasks, emitter }: AnswerDeps,
  root: string,
  { round, text, isRefusal }: BudgetAnswer,
): Promise<readonly ReadyTask[]> {
  const { by = 'an operator', note: reason = '', data, asked } = JSON.parse(text) as StoredAnswer;
  if (isRefusal) {
    const { isChanged } = await budgets.refuse(root, round, `${by} refused to raise it (${reason}).`);
    if (isChanged) emitter.emit('budget.refused', { root, by, reason });
  } else {
    const offered = (await budgets.find(root))?.offers.findLast(({ question }) => question === asked?.question)?.limits;
    const { isChanged, limits } = await budgets.raise(root, (data as Amounts | undefined) ?? offered ?? {}, round);
    if (isChanged) emitter.emit('budget.raised', { root, limits, by });
  }
  await charges?.flush(root);
  return tasks.resumeFor(budgetTarget(root, round));
}
