// Combines the rows of a crowded day with its splits, which hold the values that the rows omit.

import { createHash } from 'node:crypto';
import { type Amounts, exact } from '../budgets/contract.js';
import { amountOf } from '../budgets/rules.js';
import { valueIn } from './report.js';
import { type CostRow, SPLIT_BUCKETS } from './rules.js';
import type { DayQuery } from './store.js';

export type Usage = Pick<CostRow, 'used' | 'saved'>;

/** The splits of one day. Rows are identified by their keys in the map that withSplits() receives. */
export interface Splits {
  /** For each row, the part of its usage whose value of the dimension is known. */
  covered(dimension: string, rows: readonly string[]): Promise<readonly (Usage | undefined)[]>;
  /** The usage of each value, or only of the given one, in each row. */
  parts(dimension: string, value?: string): AsyncIterable<readonly (Usage & { row: string; value: string })[]>;
}

export const sha1 = (text: string): string => createHash('sha1').update(text).digest('hex');
export const bucketOf = (value: string): number => Number.parseInt(sha1(value).slice(0, 2), 16) % SPLIT_BUCKETS;

/**
 * Divides each row that omits a dimension of the query by the values of that dimension. Usage that the split lacks stays
 * in the row. If a row omits several, the first filter is applied, and the others remain unknown.
 */
export async function withSplits(
  rows: ReadonlyMap<string, CostRow>,
  { by, tenant, labels }: DayQuery,
  splits: Splits,
): Promise<CostRow[]> {
  const needed = new Map<string, string | undefined>(tenant === undefined ? [] : [['tenant', tenant]]);
  for (const [name, value] of Object.entries(labels)) if (value !== null) needed.set(`label:${name}`, value);
  if (by !== 'capability' && by !== 'day' && !needed.has(by)) needed.set(by, undefined);
  const whole = new Map(rows);
  const divided: CostRow[] = [];
  for (const [dimension, wanted] of needed) {
    const omitting = new Map([...whole].filter(([, row]) => valueIn(row, dimension) === false));
    if (omitting.size === 0) continue;
    const covered = await splits.covered(dimension, [...omitting.keys()]);
    for (const [i, [id, { saved, ...row }]] of [...omitting].entries()) {
      const known = covered[i];
      if (known === undefined) {
        omitting.delete(id);
        continue;
      }
      whole.delete(id);
      const [used, unknownSavings] = [remainder(row.used, known.used), remainder(saved ?? {}, known.saved ?? {})];
      if (used ?? unknownSavings)
        divided.push({ ...row, used: used ?? {}, ...(unknownSavings && { saved: unknownSavings }) });
    }
    if (omitting.size === 0) continue;
    for await (const parts of splits.parts(dimension, wanted)) {
      for (const { row: id, value, ...usage } of parts) {
        const row = omitting.get(id);
        if (row === undefined) continue;
        const others = row.dimensions.filter(([name]) => name !== dimension);
        divided.push({
          day: row.day,
          capability: row.capability,
          dimensions: [[dimension, value], ...others],
          ...usage,
        });
      }
    }
  }
  return [...whole.values(), ...divided];
}

/** undefined: nothing remains. `part` may exceed `total`, because it is read later. */
function remainder(total: Amounts, part: Amounts): Amounts | undefined {
  const left = Object.entries(total).filter(([unit, amount]) => amount > amountOf(part, unit));
  if (left.length === 0) return undefined;
  return Object.fromEntries(left.map(([unit, amount]) => [unit, exact(amount - amountOf(part, unit))]));
}
