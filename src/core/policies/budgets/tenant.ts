// The budget of a tenant: an ordinary budget whose limits are in the tenant's record, and whose usage is counted per
// UTC day and month. Reservations belong to no period: they count against the current one until they are settled.

import type { Per, TenantRecord } from '../../ports/tenants/contract.js';
import { dayOf } from '../costs/rules.js';
import type { Amounts } from './contract.js';
import type { StoredBudget } from './store.js';

const PREFIX = '#tenant:';

/** Stands for a root in the BudgetStore. No run has such an id, and it maps to the first partition. */
export const tenantBudget = (tenant: string): string => PREFIX + tenant;

export const tenantOfBudget = (id: string): string | undefined =>
  id.startsWith(PREFIX) ? id.slice(PREFIX.length) : undefined;

/** The budgets that a task draws on. The tenant's comes first, so that nobody is asked for what it would refuse. */
export const budgetsOf = ({ root, tenant }: { root: string; tenant?: string | undefined }): string[] =>
  tenant === undefined ? [root] : [tenantBudget(tenant), root];

/** A charge is counted once in each of its budgets, under these ids. */
export const chargeIdOfTenant = (id: string): string => `${id} of tenant`;

/** Such as '2026-01-31' or '2026-01'. */
export const periodOf = (per: Per, at: number): string => dayOf(at).slice(0, per === 'day' ? 10 : 7);

export function endOfPeriod(per: Per, at: number): number {
  const date = new Date(at);
  const [year, month] = [date.getUTCFullYear(), date.getUTCMonth()];
  return per === 'day' ? Date.UTC(year, month, date.getUTCDate() + 1) : Date.UTC(year, month + 1);
}

/** What a store keeps for a tenant, besides reservations and the round. */
export interface TenantCounts {
  readonly usageOf: (period: string) => Amounts;
  readonly stoppedUntil?: number | undefined;
  readonly checked?: string | undefined;
}

/** The budget at the time `at`. A tenant without a record has no limits. */
export function ofTenant(
  stored: StoredBudget,
  name: string,
  record: TenantRecord | undefined,
  { usageOf, stoppedUntil, checked }: TenantCounts,
  at: number,
): StoredBudget {
  const { budget: limits = {}, per = 'month', on_budget_spent: onSpent = 'fail' } = record ?? {};
  const resetsAt = endOfPeriod(per, at);
  const tenant = {
    name,
    isCreated: record !== undefined,
    per,
    resetsAt,
    hasStopped: stoppedUntil === resetsAt,
    checked,
  };
  return { ...stored, limits, spent: usageOf(periodOf(per, at)), onSpent, tenant };
}
