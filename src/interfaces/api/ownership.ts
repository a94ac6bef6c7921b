// Checks that an agent owns the object of an operation.

import type { Stores } from '../../app/stores.js';
import { Forbidden } from '../../base/errors/http-errors.js';
import type { Principal } from '../../core/access/contract.js';
import { isOnly, missingOwnership } from '../../core/access/rules.js';
import type { Operation, StoreQuery } from '../operations/operation.js';

/** Rejects with FORBIDDEN if the caller is an agent that does not own the object of the operation. */
export async function requireOwnership(
  { id, owners }: Operation | StoreQuery,
  principal: Principal,
  stores: Stores,
  given: never,
): Promise<void> {
  // A tenant's credentials belong to no agent, and own whatever is in their scope.
  if (owners === undefined || !isOnly(principal, 'agent') || principal.scope?.tenants !== undefined) return;
  const found = await owners(stores, given);
  const why = found && missingOwnership(principal, found);
  if (why !== undefined) throw Forbidden(`'${id}'`, why);
}
