// Compares the cost of a rehearsal with that of its records.

import { exact } from '../../core/policies/budgets/contract.js';
import { amountOf } from '../../core/policies/budgets/rules.js';
import { unitsOf } from '../../core/policies/costs/report.js';
import type { RehearsalReport, RehearsalSummary } from './contract.js';

export interface CostChange {
  readonly unit: string;
  /** Negative if the rehearsal is cheaper. */
  readonly percent: number;
}

/** The units of either side, with money first. */
export const costUnits = ({ cost }: RehearsalSummary): string[] => unitsOf({ ...cost.recorded, ...cost.rehearsed });

/** The unit that stands for the cost: usd if a model has a price, otherwise tokens. */
const mainUnit = (summary: RehearsalSummary): string => (costUnits(summary).includes('usd') ? 'usd' : 'tokens');

/** Undefined if there is nothing to compare with, or if the amounts omit a model call. */
export function costChange(
  report: RehearsalReport,
  side: 'rehearsed' | 'baseline' = 'rehearsed',
  unit?: string,
): CostChange | undefined {
  const summary = side === 'baseline' ? report.baseline : report;
  if (summary === undefined) return undefined;
  const compared = unit ?? mainUnit(summary);
  const before = amountOf(summary.cost.recorded, compared);
  // A model without a price would look free.
  const isIncomplete = report.cases.some((one) =>
    [...one.recorded.calls, ...(one[side]?.calls ?? [])].some(
      ({ cost }) => amountOf(cost, 'tokens') > 0 && !Object.hasOwn(cost, compared),
    ),
  );
  if (before === 0 || isIncomplete) return undefined;
  const change = exact(amountOf(summary.cost.rehearsed, compared) / before) * 100 - 100;
  return { unit: compared, percent: Number(change.toFixed(6)) };
}
