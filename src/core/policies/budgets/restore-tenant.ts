// Brings the usage of a tenant's budget up to its recorded charges, which have what Redis has lost, and what was spent
// before usage was counted by tenant.

import type { Per } from '../../ports/tenants/contract.js';
import { type CostStores, readCosts } from '../costs/read.js';
import { dayOf } from '../costs/rules.js';
import { periodOf } from './tenant.js';

/** A pass misses the charges that arrive during it, and the next pass adds them. */
const MAX_PASSES = 5;
/** The value of `checked` from a caller that does not know the Redis process. */
export const ANY_PROCESS = 'any';

/** It never lowers an amount, so it is safe to repeat, and to run while tasks spend. */
export async function restoreTenantUsage(
  stores: CostStores,
  { name: tenant, per }: { readonly name: string; readonly per: Per },
  now: number,
  checked = ANY_PROCESS,
): Promise<void> {
  const period = periodOf(per, now);
  const query = { by: 'tenant', tenant, from: per === 'day' ? period : `${period}-01`, to: dayOf(now), limit: 1 };
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    const { items } = await readCosts(stores, query, {}, now);
    if (!(await stores.budgets.restoreTenant(tenant, period, items[0]?.cost ?? {}, checked))) return;
  }
}
