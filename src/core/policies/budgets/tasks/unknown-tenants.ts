// A tenant that was never created has no budget, so a misspelt name would escape its cap. A name that differs from a
// created one only in case is refused. Any other may be meant, and is only reported.
import { inBackground } from '../../../../base/async/service.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { closest } from '../../../../base/validation/closest.js';
import type { CoreInstance } from '../../../instance.js';
import type { CoreStores } from '../../../stores.js';

/** Per process. An installation may create only the few tenants that need a budget. */
const MAX_CHECKED = 100;
const checked = new WeakMap<CoreInstance, Set<string>>();

/** The error for a name that differs only in case from that of a created tenant, and is not created itself. */
export async function misspelling(
  { tenants }: Pick<CoreStores, 'tenants'>,
  tenant: string,
): Promise<Error | undefined> {
  const created = await tenants.spellings(tenant);
  if (created.length === 0 || created.includes(tenant)) return undefined;
  return InvalidInput(
    `The tenant '${tenant}'`,
    `it differs only in case from the tenant '${created[0]}'; use that name`,
  );
}

/** Rejects with that error. */
export async function checkSpelling(stores: Pick<CoreStores, 'tenants'>, tenant: string): Promise<void> {
  const error = await misspelling(stores, tenant);
  if (error !== undefined) throw error;
}

/** undefined: the tenant exists, or no tenant has a budget. `alike`: the tenant that was probably meant. */
export async function unknownTenant(
  { tenants }: Pick<CoreStores, 'tenants'>,
  tenant: string,
): Promise<{ readonly tenant: string; readonly alike: string | undefined } | undefined> {
  if ((await tenants.find(tenant)) !== undefined) return undefined;
  const capped = (await tenants.list()).filter(({ budget }) => Object.keys(budget).length > 0).map(({ name }) => name);
  return capped.length === 0 ? undefined : { tenant, alike: closest(tenant, capped) };
}

export function warnIfUnknown(instance: CoreInstance, task: string, tenant: string): void {
  const known = checked.get(instance) ?? new Set();
  if (known.has(tenant) || known.size >= MAX_CHECKED) return;
  checked.set(instance, known.add(tenant));
  const { ports, emitter } = instance;
  const warned = unknownTenant(ports, tenant).then(
    (found) => found && emitter.emit('tenant.unknown', { ...found, task }),
  );
  inBackground(emitter, 'check the tenant of a task', warned);
}
