// Reads the options that the commands which submit tasks share: budgets, labels, tags and unique keys.

import { InvalidInput } from '../../../base/errors/errors.js';
import { validate } from '../../../base/validation/validate.js';
import { type Amounts, amounts, type OnBudgetSpent, onBudgetSpent } from '../../../core/policies/budgets/contract.js';
import { requiredTags } from '../../../core/queue/routing/contract.js';
import { readLabels } from '../../../core/queue/task/labels.js';
import type { SubmitOptions } from '../../../core/tasks/client.js';
import { type RootFields, taskLabels } from '../../../core/tasks/contract.js';
import type { Options } from '../program/command.js';
import { optional, text } from '../program/command.js';
import { quote, readDuration } from './option-values.js';

/** Returns only the fields that were given. */
export function readRootOptions(options: Options): RootFields {
  const { budget, onBudgetSpent } = readBudgetOptions(options);
  const typed = [options.label ?? []].flat() as string[];
  const bad = typed.find((label) => label.indexOf('=') < 1);
  if (bad !== undefined)
    throw InvalidInput('--label', `${quote(bad)} is not a name and a value, such as customer=acme`);
  return {
    ...(budget && { budget }),
    ...(onBudgetSpent && { on_budget_spent: onBudgetSpent }),
    ...(typed.length > 0 && { labels: validate(taskLabels, readLabels(typed), '--label') }),
  };
}

/** Reads values such as usd=5. `what` names the option or argument in errors. */
export function readAmounts(given: readonly string[], what: string): Amounts {
  const entries = given.map((one) => {
    const [, unit, amount] = /^([^=]+)=(\d+(?:\.\d+)?)$/.exec(one) ?? [];
    if (unit === undefined) throw InvalidInput(what, `'${one}' is not a unit and an amount, such as usd=5`);
    return [unit, Number(amount)];
  });
  return validate(amounts, Object.fromEntries(entries), what);
}

function readBudgetOptions(options: Readonly<Record<string, unknown>>): {
  readonly budget?: Amounts;
  readonly onBudgetSpent?: OnBudgetSpent;
} {
  const given = [options.budget ?? []].flat() as string[];
  const policy = validate(onBudgetSpent.optional(), options.onBudgetSpent, '--on-budget-spent');
  if (given.length > 0) return { budget: readAmounts(given, '--budget'), onBudgetSpent: policy };
  if (policy !== undefined) throw InvalidInput('--on-budget-spent', 'it has no effect without --budget');
  return {};
}

export function readUnique(options: Options): SubmitOptions['unique'] {
  const [key, span] = [text(options, 'unique'), text(options, 'uniqueFor')];
  const readMs = (typed: string, flag: string): number => Math.ceil(readDuration(typed, flag));
  const debounceMs = optional(options, 'debounce', readMs);
  const maxWaitMs = optional(options, 'maxWait', readMs);
  if (maxWaitMs !== undefined && debounceMs === undefined) throw InvalidInput('--max-wait', 'it needs --debounce');
  if (key === undefined) {
    if (debounceMs !== undefined) throw InvalidInput('--debounce', 'it needs a key; add --unique');
    if (span !== undefined) throw InvalidInput('--unique-for', 'it needs a key; add --unique');
    if (options.uniqueReplace === true) throw InvalidInput('--unique-replace', 'it needs a key; add --unique');
    return undefined;
  }
  if (key === '' || key.length > 256) throw InvalidInput('--unique', 'a key has 1 to 256 characters');
  if (debounceMs !== undefined && span !== undefined)
    throw InvalidInput('--debounce', 'it cannot be used with --unique-for');
  if (options.uniqueReplace === true) {
    if ((debounceMs ?? span) === undefined) return { key, replace: true };
    throw InvalidInput('--unique-replace', 'it cannot be used with --debounce or --unique-for');
  }
  if (span === undefined) return debounceMs === undefined ? { key } : { key, debounceMs, maxWaitMs };
  if (span === 'until_started' || span === 'until_finished') return { key, for: span };
  return { key, for: readDuration(span, '--unique-for') / 1000 };
}

export const readRequires = ({ requires }: Options): { readonly requires?: string[] } =>
  requires === undefined ? {} : { requires: validate(requiredTags, [requires].flat(), '--requires') };
