// A tenant that was never created has no budget, so a misspelled name would escape its cap.
//
// Invariant: once any tenant has a budget, new work runs only for tenants that were created.
import { InvalidInput } from '../../../../base/errors/errors.js';
import { closest } from '../../../../base/validation/closest.js';
import { isGuestKey } from '../../../ports/exposure/contract.js';
import type { CoreStores } from '../../../stores.js';
import { unknownTenantText } from '../events.js';

type Stores = Pick<CoreStores, 'tenants'>;

interface Refusal {
  readonly error: Error;
  /** The tenant that was probably meant. */
  readonly alike: string | undefined;
}

/** For a name that differs only in case from that of a created tenant, and is not created itself. */
export async function misspelling({ tenants }: Stores, tenant: string): Promise<Refusal | undefined> {
  const created = await tenants.spellings(tenant);
  if (created.length === 0 || created.includes(tenant)) return undefined;
  const why = `it differs only in case from the tenant '${created[0]}'; use that name. If it is another tenant, run 'muster tenant create ${tenant}' once it has a task, even a dead one`;
  return { error: InvalidInput(`The tenant '${tenant}'`, why), alike: created[0] };
}

/** For a tenant that is known not to be created. `isOfGuest`: the work stems from an outside caller. */
export async function refusalOfUncreated(
  { tenants }: Stores,
  tenant: string,
  isOfGuest: boolean,
): Promise<Refusal | undefined> {
  // Muster gives an outside caller such a tenant, and the budget of the exposed capability applies.
  if (isOfGuest && isGuestKey(tenant)) return undefined;
  const misspelled = await misspelling({ tenants }, tenant);
  if (misspelled !== undefined) return misspelled;
  const all = await tenants.list();
  const names = all.map(({ name }) => name);
  if (names.includes(tenant) || all.every(({ budget }) => Object.keys(budget).length === 0)) return undefined;
  const alike = closest(tenant, names);
  return { error: InvalidInput('The task', unknownTenantText({ tenant, alike })), alike };
}

/** Rejects with INVALID_INPUT if the work of this tenant would be refused. */
export async function requireCreated(stores: Stores, tenant: string, isOfGuest = false): Promise<void> {
  if ((await stores.tenants.find(tenant)) !== undefined) return;
  const refusal = await refusalOfUncreated(stores, tenant, isOfGuest);
  if (refusal !== undefined) throw refusal.error;
}
