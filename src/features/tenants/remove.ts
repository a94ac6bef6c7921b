// Removes what is configured and counted for a tenant. Its tasks, charges and keys are not affected.
import type { Instance } from '../instance.js';
import { tenantLimitKey } from './contract.js';

/** Removes the record, the limit and the counters of the budget. Safe to repeat. Resolves to whether it had a record. */
export async function removeTenant({ ports }: Instance, name: string): Promise<boolean> {
  const { limits, tenants } = ports;
  let record = await tenants.find(name);
  const hadRecord = record !== undefined;
  // First, since only the record shows that the limit is the tenant's.
  if (hadRecord) await limits.clear(tenantLimitKey(name));
  while (record !== undefined && !(await tenants.swap(name, record, undefined))) record = await tenants.find(name);
  return hadRecord;
}
