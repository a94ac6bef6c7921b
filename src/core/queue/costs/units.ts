// Detects a budget that would never apply: its unit is misspelt, or is none that a model reports.
import { warnOnce } from '../../../base/errors/warn-once.js';
import { closest } from '../../../base/validation/closest.js';
import type { Amounts } from '../budgets/contract.js';
import { amountOf } from './report.js';

/** The units in which model calls are charged. */
const MODEL_UNITS: readonly string[] = ['usd', 'tokens'];

/** Any unit is valid, since handlers can report their own. */
export function warnOfOtherUnits(units: readonly string[], print?: (text: string) => void): void {
  for (const unit of units.filter((each) => !MODEL_UNITS.includes(each)))
    warnOnce(`model calls are charged in usd and tokens, so '${unit}' limits only what handlers report in it.`, print);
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
