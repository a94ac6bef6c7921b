// Periodically rechecks the credentials of open event streams, and ends a stream when they expire or are revoked.

import { Forbidden } from '../../base/errors/http-errors.js';
import { errorRecord } from '../../base/errors/record.js';
import type { Clock } from '../../base/time/clock.js';
import type { Principal, Role } from '../../core/access/contract.js';
import { Unauthenticated } from '../../core/access/errors.js';
import { missingPermission } from '../../core/access/rules.js';
import type { Authenticator, Credentials } from '../../core/access/store.js';

/** Matches the authenticator's key cache TTL, so a shorter interval would gain nothing. */
const RECHECK_MS = 5000;

export interface AuthenticatedCaller {
  readonly credentials: Credentials;
  readonly principal: Principal;
  /** The role that the stream needs. Default: viewer. */
  readonly role?: Role;
}
interface Deps {
  readonly authenticator: Authenticator;
  readonly clock: Clock;
}

/**
 * Returns a signal that aborts when `signal` does, or when the caller loses permission to read events. In the latter
 * case the reason is an UNAUTHENTICATED or FORBIDDEN error.
 */
export function whileAllowed(
  deps: Deps,
  caller: AuthenticatedCaller,
  operation: string,
  signal: AbortSignal,
): AbortSignal {
  const { clock } = deps;
  const { expiresAt = Number.POSITIVE_INFINITY } = caller.principal;
  const denied = new AbortController();
  let cancel = (): void => undefined;
  const schedule = (): void => {
    const left = expiresAt - clock.now();
    cancel = clock.after(left > 0 ? Math.min(left, RECHECK_MS) : RECHECK_MS, () => void recheck());
  };
  const recheck = async (): Promise<void> => {
    const error = await accessError(deps, caller, operation);
    if (error !== undefined) denied.abort(error);
    else if (!signal.aborted) schedule();
  };
  // Local callers too, whose access ends with the first key.
  if (!signal.aborted) {
    schedule();
    signal.addEventListener('abort', () => cancel(), { once: true });
  }
  return AbortSignal.any([signal, denied.signal]);
}

/** The reason the caller may no longer read events, or undefined if access is still allowed. */
async function accessError(
  { authenticator, clock }: Deps,
  { credentials, principal, role = 'viewer' }: AuthenticatedCaller,
  operation: string,
) {
  // A stream token cannot be revoked.
  if (principal.stream !== undefined)
    return clock.now() < principal.stream.expiresAt ? undefined : Unauthenticated('the stream token has expired');
  try {
    const why = missingPermission(await authenticator.authenticate(credentials), role);
    return why === undefined ? undefined : Forbidden(`'${operation}'`, why);
  } catch (error) {
    const { code } = errorRecord(error);
    if (code === 'UNAUTHENTICATED') return error;
    const { expiresAt } = principal;
    // The key store or token issuer is unreachable. The last check stays valid until the credentials expire.
    const isOver = code === 'TOO_MANY_FAILURES' || (expiresAt !== undefined && clock.now() >= expiresAt);
    return isOver ? Unauthenticated('the credentials have expired or were revoked') : undefined;
  }
}
