// The findings of `muster doctor` about tenants whose spending no budget limits.

import type { Stores } from '../../../../app/stores.js';
import { errorMessage } from '../../../../base/errors/record.js';
import { list } from '../../../../base/wording.js';
import { MAX_GROUPS } from '../../../../core/policies/costs/contract.js';
import { readCosts } from '../../../../core/policies/costs/read.js';
import type { Finding } from './findings.js';
import { notChecked, USE_OPERATOR } from './report.js';

const check = 'budgets';

export function budgetFindings(stores: Stores, now: number): Promise<Finding[]> {
  return uncapped(stores, now).catch((error) => [
    notChecked(check, `they were not checked: ${errorMessage(error)}`, USE_OPERATOR),
  ]);
}

async function uncapped(stores: Stores, now: number): Promise<Finding[]> {
  const units = new Map((await stores.tenants.list()).map(({ name, budget }) => [name, Object.keys(budget)]));
  if (![...units.values()].some(({ length }) => length > 0)) return [];
  const { items } = await readCosts(stores, { by: 'tenant', limit: MAX_GROUPS }, {}, now);
  const unknown = items.flatMap(({ key }) => (key === null || units.has(key) ? [] : [key]));
  const idle = items.flatMap(({ key, cost }) =>
    (units.get(key ?? '') ?? []).filter((unit) => !Object.hasOwn(cost, unit)).map((unit) => `${unit} of ${key}`),
  );
  const note = (names: string[], cause: string, next: string): Finding[] =>
    names.length === 0 ? [] : [{ check, level: 'note', cause: `${cause}: ${list(names)}`, next }];
  return [
    ...note(
      unknown,
      'tenants that have spent, but were never created, so that their new tasks are refused',
      "correct the name, or run 'muster tenant create'",
    ),
    ...note(
      idle,
      'budgets in a unit that their tenant has never reported',
      "use a unit that 'muster cost --by tenant' shows",
    ),
  ];
}
