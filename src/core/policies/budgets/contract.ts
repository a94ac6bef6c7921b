// Schemas of budgets. A budget limits the combined usage of a task and all tasks submitted on its behalf.
import { z } from 'zod';
import { name, runId, taskId } from '../../../base/names.js';
import type { Duration } from '../../../base/time/temporal.js';

const MAX_UNITS = 10;
const amount = z.number().min(0).max(1e12);

export const amounts = z.record(name, amount).refine((units) => Object.keys(units).length <= MAX_UNITS, {
  error: `at most ${MAX_UNITS} units`,
});
/** Amounts by unit, such as { tokens: 200000, usd: 5 }. Unit names are arbitrary. */
export type Amounts = Readonly<Record<string, number>>;
/** Rounds away floating-point error, so that three times 0.1 is 0.3. */
export const exact = (amount: number): number => Number(amount.toPrecision(15));

export const onBudgetSpent = z.enum(['fail', 'ask']).meta({
  description:
    'What happens to tasks once the budget is spent. fail (default): they die with BUDGET_SPENT. ask: they are suspended, and one approval asks for more.',
});
export type OnBudgetSpent = z.infer<typeof onBudgetSpent>;

/** The fields with which a submission, schedule or trigger sets the budget of a new root. */
export const budgetFields = {
  budget: amounts.optional().meta({
    description:
      'The total that the tasks of this run and their descendants may spend, as amounts by unit, such as usd or tokens.',
  }),
  on_budget_spent: onBudgetSpent.optional(),
} as const;
export type BudgetTerms = Readonly<z.infer<z.ZodObject<typeof budgetFields>>>;

export const budget = z.strictObject({
  root: runId.meta({ description: 'The run that owns the budget.' }),
  descendants: z.int().min(0).meta({ description: 'How many tasks were submitted on its behalf, at any depth.' }),
  /** The most that the tree may spend, by unit. */
  limits: amounts,
  /** The reported usage, by unit. */
  spent: amounts,
  reserved: amounts.meta({ description: 'What running handlers have reserved and not yet settled.' }),
  status: z.enum(['available', 'spent', 'asking', 'refused']).meta({
    description: 'Only an available budget lets tasks start. asking: an approval is open. refused: it was refused.',
  }),
  on_budget_spent: onBudgetSpent,
  asker: taskId.optional().meta({ description: 'While the budget is asking: the task to approve or refuse.' }),
});
export type Budget = z.infer<typeof budget>;

export const raisedBudget = budget.extend({
  replayed: z.int().min(0).meta({ description: 'The number of dead tasks that were replayed.' }),
});
export type RaisedBudget = z.infer<typeof raisedBudget>;

export interface ReserveOptions {
  /**
   * Reject with BUDGET_RESERVED if other reservations are in the way and none of them ends for this long. Default: 15
   * minutes, or 30 to 45 seconds if this attempt holds a reservation itself.
   */
  readonly timeoutMs?: Duration;
}
