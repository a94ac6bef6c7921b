// Sums cost rows into the groups of a report. Every matching row is in exactly one group, in `rest` or in `omitted`, so
// all groupings have the same total.

import { mapValues } from '../../../base/objects.js';
import type { LabelFilter } from '../../ledger/conditions.js';
import type { Amounts } from '../budgets/contract.js';
import { amountOf } from '../budgets/rules.js';
import type { CostReport } from './contract.js';
import { addAmounts, addEstimate, addSavings, type CostRow, EVERY_DIMENSION, STEP_LABEL, stepPath } from './rules.js';

export type { LabelFilter };

/** Bounds the memory of a report by a label that has a value per request. Further groups count as omitted. */
const MAX_SUMMED_GROUPS = 250_000;

type Row = CostRow & { readonly task?: string; readonly innerStep?: string | undefined };
type Group = CostReport['items'][number];

/** null: the row has no such dimension. false: the row does not say. */
export function valueIn({ dimensions }: CostRow, dimension: string): string | null | false {
  return dimensions.find(([name]) => name === dimension || name === EVERY_DIMENSION)?.[1] ?? null;
}

function keyOf(row: Row, by: string): string | null | false {
  if (by === 'task' || by === 'capability' || by === 'day') return row[by] ?? false;
  const value = valueIn(row, by);
  if (by !== 'step' || value === false) return value;
  return stepPath(value ?? undefined, valueIn(row, STEP_LABEL) || row.innerStep) ?? null;
}

/** `filter`: values by dimension. undefined: the row omits a dimension that decides it. */
function matches(row: CostRow, filter: readonly (readonly [string, string | null])[]): boolean | undefined {
  let isCertain = true;
  for (const [dimension, wanted] of filter) {
    const value = valueIn(row, dimension);
    if (value === null) return false;
    if (value === false) isCertain &&= wanted === null && row.dimensions.some(([name]) => name === dimension);
    else if (value !== (wanted ?? value)) return false;
  }
  return isCertain ? true : undefined;
}

/** Receives rows in batches, so that a long period is never in memory as a whole. */
export class CostSums {
  readonly #by: string;
  readonly #filter: (readonly [string, string | null])[];
  readonly #groups = new Map<string | null, Group>();
  #total: Amounts = {};
  #estimate: { estimated?: Amounts } = {};
  #savings: Pick<CostRow, 'saved'> = {};
  #omitted: Amounts | undefined;
  #uncertain: Amounts | undefined;

  constructor(by: string, labels: LabelFilter, tenant?: string) {
    this.#by = by;
    this.#filter = Object.entries(labels).map(([name, value]) => [`label:${name}`, value]);
    if (tenant !== undefined) this.#filter.push(['tenant', tenant]);
  }

  /** `isFiltered`: the store has applied the filters. */
  add(rows: readonly Row[], isFiltered = false): void {
    for (const row of rows) {
      const isMatch = isFiltered || matches(row, this.#filter);
      if (isMatch === undefined) this.#uncertain = addAmounts(this.#uncertain ?? {}, row.used);
      if (isMatch !== true) continue;
      this.#total = addAmounts(this.#total, row.used);
      this.#estimate = addEstimate(this.#estimate, row);
      this.#savings = addSavings(this.#savings, row);
      const key = keyOf(row, this.#by);
      if (key === false || (this.#groups.size >= MAX_SUMMED_GROUPS && !this.#groups.has(key)))
        this.#omitted = addAmounts(this.#omitted ?? {}, row.used);
      else this.#addToGroup(key, row);
    }
  }

  #addToGroup(key: string | null, row: Row): void {
    const name = this.#by === 'task' ? { name: valueIn(row, 'step') || row.capability } : {};
    const group = this.#groups.get(key) ?? { key, ...name, cost: {} };
    this.#groups.set(key, {
      ...group,
      cost: addAmounts(group.cost, row.used),
      ...addEstimate(group, row),
      ...addSavings(group, row),
    });
  }

  report(limit: number): Omit<CostReport, 'root' | 'from' | 'to'> {
    const units = this.#by === 'day' ? [] : unitsOf(this.#total);
    const groups = [...this.#groups.values()].sort((a, b) => {
      for (const unit of units) {
        const difference = amountOf(b.cost, unit) - amountOf(a.cost, unit);
        if (difference !== 0) return difference;
      }
      return (a.key ?? '') < (b.key ?? '') ? -1 : 1;
    });
    const rest = groups.splice(limit);
    const restCost = rest.reduce<Amounts>((sum, group) => addAmounts(sum, group.cost), {});
    return {
      by: this.#by,
      total: this.#total,
      ...this.#estimate,
      ...this.#savings,
      items: groups,
      ...(rest.length > 0 && { rest: { groups: rest.length, cost: restCost } }),
      ...(this.#omitted && { omitted: this.#omitted }),
      ...(this.#uncertain && { uncertain: this.#uncertain }),
    };
  }
}

export const reportedOf = (total: Amounts, estimated: Amounts): Amounts =>
  mapValues(total, (sum, unit) => Number((sum - amountOf(estimated, unit)).toFixed(12)));

/** The units in the order in which they rank groups and are shown: usd, then the others by name. */
export const unitsOf = (amounts: Amounts): string[] =>
  Object.keys(amounts).sort((a, b) => Number(b === 'usd') - Number(a === 'usd') || (a < b ? -1 : 1));

/** Such as '0.4 usd, 1200 tokens'. */
export const costText = (amounts: Amounts): string =>
  unitsOf(amounts)
    .map((unit) => `${amounts[unit]} ${unit}`)
    .join(', ');
