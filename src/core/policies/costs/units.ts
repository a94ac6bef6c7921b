// Detects a budget that would never apply: its unit is misspelt, or is none that a model reports.

import { InvalidInput } from '../../../base/errors/errors.js';
import { closest } from '../../../base/validation/closest.js';
import type { Amounts } from '../budgets/contract.js';
import { amountOf } from '../budgets/rules.js';

/** The units in which model calls are charged. */
export const MODEL_UNITS: readonly string[] = ['usd', 'tokens'];
/** Currencies of their own, which resemble usd. */
const STABLECOINS = ['usdc', 'usdt'];

/** Equal for the spellings of one unit, such as 'api_calls' and 'apicall', or 'usd', 'uds' and 'dollars'. */
function stemOf(unit: string): string {
  const stem = unit.replace(/[-_.]|s$/g, '');
  if (/^(us)?dollar$/.test(stem)) return 'usd';
  return (STABLECOINS.includes(unit) ? undefined : closest(unit, MODEL_UNITS)) ?? stem;
}

/** For the limits of a new budget. Other units are valid, since handlers can report their own. Throws INVALID_INPUT. */
export function checkUnits(limits: Amounts): void {
  for (const unit of Object.keys(limits)) {
    const meant = stemOf(unit);
    if (meant !== unit && MODEL_UNITS.includes(meant))
      throw InvalidInput('The budget', `nothing is charged in '${unit}' (did you mean '${meant}'?)`);
  }
}

/** Throws INVALID_INPUT if the usage escapes a limit by spelling its unit in another way. */
export function checkUsedUnits(used: Amounts, limits: Amounts): void {
  const unreported = Object.keys(limits).filter((unit) => !Object.hasOwn(used, unit));
  for (const unit of Object.keys(used).filter((each) => !Object.hasOwn(limits, each))) {
    const meant = unreported.find((limited) => stemOf(limited) === stemOf(unit));
    if (meant !== undefined)
      throw InvalidInput('The usage', `it is in '${unit}', but the budget limits '${meant}'; use one spelling in both`);
  }
}

/** `spent` includes `used`. A unit is returned only on its first use in a tree, and only if the other one is unused. */
export function misspeltUnits(
  used: Amounts,
  { limits, spent }: { readonly limits: Amounts; readonly spent: Amounts },
  isOfModel = false,
): { readonly unit: string; readonly budget_unit: string }[] {
  const unused = Object.keys(limits).filter((unit) => !Object.hasOwn(spent, unit));
  const idle = isOfModel && unused.length === Object.keys(limits).length ? unused[0] : undefined;
  return Object.entries(used).flatMap(([unit, amount]) => {
    const isFirstUse = amount > 0 && amountOf(spent, unit) < amount * (1 + 1e-9);
    const meant = isFirstUse && !Object.hasOwn(limits, unit) ? (closest(unit, unused) ?? idle) : undefined;
    return meant === undefined ? [] : [{ unit, budget_unit: meant }];
  });
}
