// Reads the options --budget, --on-budget-spent and --label of a command that starts a tree of tasks.

import { InvalidInput } from '../../../base/errors/errors.js';
import { validate } from '../../../base/validation/validate.js';
import { readLabels } from '../../../core/queue/task/labels.js';
import { type RootFields, taskLabels } from '../../../core/tasks/contract.js';
import type { Options } from '../program/command.js';
import { readBudgetOptions } from './budget-options.js';
import { quote } from './option-values.js';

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
