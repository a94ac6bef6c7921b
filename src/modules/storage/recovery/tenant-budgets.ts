// With PostgreSQL, a tenant's budget admits work only after its usage has been compared with the charges in the
// current Redis process. Neither an emptied Redis, a restored backup nor a failover therefore refills it.

import { errorMessage } from '../../../base/errors/record.js';
import { overlay } from '../../../base/overlay.js';
import { systemClock as clock } from '../../../base/time/clock.js';
import { isStoreUnavailable } from '../../../core/journal/record.js';
import type { BudgetStore, StoredBudget, TenantPeriod } from '../../../core/policies/budgets/store.js';
import { tenantOfBudget } from '../../../core/policies/budgets/tenant.js';
import type { Recovery } from '../../../core/ports/recovery/store.js';
import type { RecoveryStores } from './ports.js';

/** After a failed comparison, usage that is at most somewhat behind is used for this long without another. */
const RETRY_MS = 30_000;

export function restoringTenants(
  stores: RecoveryStores,
  recovery: Recovery,
  report: (problem: string) => void,
): BudgetStore {
  const { budgets } = stores;
  const running = new Map<string, Promise<void>>();
  let failedAt = Number.NEGATIVE_INFINITY;

  const restore = (tenant: TenantPeriod, runId: string): Promise<void> => {
    const { restoreTenantUsage } =
      require('../../../core/policies/budgets/restore-tenant.js') as typeof import('../../../core/policies/budgets/restore-tenant.js');
    const { name } = tenant;
    return running.getOrInsertComputed(name, () =>
      restoreTenantUsage(stores, tenant, clock.now(), runId).finally(() => running.delete(name)),
    );
  };

  const findRestored = async (id: string): Promise<StoredBudget> => {
    const { runId } = await recovery.configured();
    const budget = (await budgets.find(id))!;
    const { checked } = budget.tenant!;
    if (Object.keys(budget.limits).length === 0 || checked === runId) return budget;
    if (checked !== undefined && clock.monotonic() - failedAt < RETRY_MS) return budget;
    try {
      await restore(budget.tenant!, runId);
    } catch (error) {
      // All of the usage may be missing, so the caller waits for PostgreSQL.
      if (checked === undefined || !isStoreUnavailable(error)) throw error;
      failedAt = clock.monotonic();
      report(`Using the usage of tenants in Redis: ${errorMessage(error)}`);
    }
    return (await budgets.find(id))!;
  };

  return overlay(budgets, {
    find: (id) => (tenantOfBudget(id) === undefined ? budgets.find(id) : findRestored(id)),
    async reserve(id, ...rest) {
      if (tenantOfBudget(id) !== undefined) await findRestored(id);
      return budgets.reserve(id, ...rest);
    },
  });
}
