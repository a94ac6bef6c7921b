// Removes what is configured and counted for a tenant. Its tasks, charges and keys are not affected.

import { budgetTarget } from '../../../core/policies/budgets/rules.js';
import { tenantBudget } from '../../../core/policies/budgets/tenant.js';
import { tenantLimitKey } from '../../../core/ports/tenants/contract.js';
import type { TenantHost } from './ports.js';

/** Removes the record, the limit and the counters of the budget. Safe to repeat. Resolves to whether it had a record. */
export async function removeTenant(instance: TenantHost, name: string): Promise<boolean> {
  const { budgets, limits, tenants } = instance.ports;
  let record = await tenants.find(name);
  const hadRecord = record !== undefined;
  // First, since only the record shows that the limit is the tenant's.
  if (hadRecord) await limits.clear(tenantLimitKey(name));
  while (record !== undefined && !(await tenants.swap(name, record, undefined))) record = await tenants.find(name);
  await resumeWaiting(instance, name);
  await budgets.forgetTenant(name);
  return hadRecord;
}

/** Call after a change of the tenant's budget. The tasks that wait for it resume, and check it again. */
export async function resumeWaiting({ ports, taskCommands }: TenantHost, name: string): Promise<void> {
  const round = await ports.budgets.renewTenant(name);
  taskCommands.release(await ports.tasks.resumeFor(budgetTarget(tenantBudget(name), round)));
}
