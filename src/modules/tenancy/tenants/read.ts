// Describes tenants: their settings, the usage of the current period, and their keys.

import { viewOf } from '../../../core/access/api-keys.js';
import type { KeyRecord } from '../../../core/access/store.js';
import { mayAccess } from '../../../core/permissions.js';
import { endAbandoned } from '../../../core/policies/budgets/abandoned.js';
import { exact } from '../../../core/policies/budgets/contract.js';
import { restoreTenantUsage } from '../../../core/policies/budgets/restore-tenant.js';
import { amountOf, isSpent, leftOf } from '../../../core/policies/budgets/rules.js';
import type { StoredBudget } from '../../../core/policies/budgets/store.js';
import { tenantBudget } from '../../../core/policies/budgets/tenant.js';
import { toLimit } from '../../../core/policies/limits/client.js';
import type { Limit } from '../../../core/policies/limits/contract.js';
import { type Tenant, type TenantRecord, tenantLimitKey } from '../../../core/ports/tenants/contract.js';
import { isErased } from './erased.js';
import { TenantNotFound } from './errors.js';
import type { TenantStores } from './ports.js';

/** Throws TENANT_NOT_FOUND. */
export async function readTenant(stores: TenantStores, name: string, now: number): Promise<Tenant> {
  const record = await stores.tenants.find(name);
  if (record === undefined) throw TenantNotFound(name);
  return describe(stores, record, await visibleKeys(stores, name), now);
}

export async function describeTenants(stores: TenantStores, records: readonly TenantRecord[], now: number) {
  const keys = new Map<string, KeyRecord[]>(records.map(({ name }) => [name, []]));
  for (const key of await visibleKeys(stores))
    if (key.scope?.tenants?.length === 1) keys.get(key.scope.tenants[0]!)?.push(key);
  return Promise.all(records.map((record) => describe(stores, record, keys.get(record.name)!, now)));
}

async function visibleKeys(stores: TenantStores, tenant?: string): Promise<readonly KeyRecord[]> {
  return (await mayAccess(stores, 'apiKeys')) ? stores.apiKeys.list(tenant) : [];
}

async function describe(
  stores: TenantStores,
  record: TenantRecord,
  keys: readonly KeyRecord[],
  now: number,
): Promise<Tenant> {
  const { name, budget, per, on_budget_spent, created_at, created_by } = record;
  const [limit, usage] = await Promise.all([limitOfTenant(stores, name), usageOf(stores, record, now)]);
  const { spent, reserved } = usage;
  const left = Object.entries(leftOf(usage)).map(([unit, sum]) => [
    unit,
    exact(Math.max(0, sum - amountOf(reserved, unit))),
  ]);
  const status = isSpent(usage) ? 'spent' : usage.tenant!.hasStopped ? 'short' : 'available';
  const isErasing = await isErased(stores, name);
  return {
    name,
    status: isErasing ? 'erasing' : status,
    budget,
    per,
    on_budget_spent,
    spent,
    reserved,
    remaining: Object.fromEntries(left),
    resets_at: new Date(usage.tenant!.resetsAt).toISOString(),
    ...(limit && { limit }),
    keys: keys.map((key) => {
      const { id, label, role, state, expires_at } = viewOf(key, now);
      return { id, label, role, state, ...(expires_at && { expires_at }) };
    }),
    created_at,
    created_by,
  };
}

async function usageOf(stores: TenantStores, record: TenantRecord, now: number): Promise<StoredBudget> {
  const id = tenantBudget(record.name);
  const budget = (await stores.budgets.find(id))!;
  const isUnchecked = budget.tenant!.checked === undefined;
  const hasReservations = Object.keys(budget.reserved).length > 0;
  if (isUnchecked) await restoreTenantUsage(stores, record, now);
  if (hasReservations) await endAbandoned(stores, id);
  return isUnchecked || hasReservations ? (await stores.budgets.find(id))! : budget;
}

/** A pattern such as 'tenant:*' does not count, since it applies only to tasks that name a key. */
export async function limitOfTenant(
  { limits }: Pick<TenantStores, 'limits'>,
  name: string,
): Promise<Limit | undefined> {
  const state = await limits.find(tenantLimitKey(name));
  return state?.definition === undefined || state.pattern !== undefined ? undefined : toLimit(state);
}

/** What operators set, for the journal. undefined: the tenant does not exist. */
export async function settingsOfTenant(stores: TenantStores, name: string) {
  const record = await stores.tenants.find(name);
  if (record === undefined) return undefined;
  const { concurrency, rate, burst } = (await limitOfTenant(stores, name)) ?? {};
  const { budget, per, on_budget_spent } = record;
  return { budget, per, on_budget_spent, concurrency, rate, burst };
}
