// Reads the options --budget and --on-budget-spent.
import { InvalidInput } from '../../../base/errors/errors.js';
import { validate } from '../../../base/validation/validate.js';
import { type Amounts, amounts, type OnBudgetSpent, onBudgetSpent } from '../../../core/policies/budgets/contract.js';

/** Reads values such as usd=5. `what` names the option or argument in errors. */
export function readAmounts(given: readonly string[], what: string): Amounts {
  const entries = given.map((one) => {
    const [, unit, amount] = /^([^=]+)=(\d+(?:\.\d+)?)$/.exec(one) ?? [];
    if (unit === undefined) throw InvalidInput(what, `'${one}' is not a unit and an amount, such as usd=5`);
    return [unit, Number(amount)];
  });
  return validate(amounts, Object.fromEntries(entries), what);
}

export function readBudgetOptions(options: Readonly<Record<string, unknown>>): {
  readonly budget?: Amounts;
  readonly onBudgetSpent?: OnBudgetSpent;
} {
  const given = [options.budget ?? []].flat() as string[];
  const policy = validate(onBudgetSpent.optional(), options.onBudgetSpent, '--on-budget-spent');
  if (given.length > 0) return { budget: readAmounts(given, '--budget'), onBudgetSpent: policy };
  if (policy !== undefined) throw InvalidInput('--on-budget-spent', 'it has no effect without --budget');
  return {};
}
