// Whether a tenant has been erased, so that triggers start no new work for it.

import type { Stores } from '../../../app/stores.js';

/** True from the start of an erasure until the tenant is created again. */
export async function isErased(
  { tenantData, tenants }: Pick<Stores, 'tenantData' | 'tenants'>,
  name: string,
): Promise<boolean> {
  const erasure = await tenantData?.[0]?.findErasure(name, false);
  if (erasure === undefined) return false;
  const record = await tenants.find(name);
  return record === undefined || record.created_at <= erasure.started_at;
}
