// Who may decide an approval or raise a budget through the SDK.
//
// Invariant: a handler does so only if its capability declares `mayDecide`, and other code only if its login may.
import { Forbidden } from '../../../base/errors/http-errors.js';
import type { CallerContext } from '../../context/caller-context.js';
import { mayAccess, type WithPermissions } from '../../permissions.js';
import { requireTrusted } from '../../policies/untrusted/operator-actions.js';

/** Rejects with FORBIDDEN. */
export async function requireDecider(stores: WithPermissions, caller: CallerContext, action: string): Promise<void> {
  requireTrusted(caller.mark, action);
  const { mayDecide } = caller;
  if (mayDecide ?? (await mayAccess(stores, 'approvals'))) return;
  throw Forbidden(
    `'${action}'`,
    mayDecide === false
      ? "a handler decides only if its capability says so. Add 'mayDecide: true' to its options"
      : "this login has no grant for it. Add 'approvals: true' to its entry in the roster, and run 'muster access apply --redis'",
  );
}
