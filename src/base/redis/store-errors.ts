// Translates Redis errors into those of base/errors/errors.ts. The outcome of a write is known only if Redis responded.

import { StoreDenied } from '../errors/denials.js';
import { StoreReadOnly, StoreUnavailable, StoreUnreachable } from '../errors/errors.js';
import { MusterError } from '../errors/muster-error.js';
import { isConnectionRefused, whyUnreachable, withTlsSettings } from '../net/unreachable.js';

/** Error replies that reject every write, each with its cause and next step. */
const REFUSALS: Readonly<Record<string, readonly [why: string, next: string]>> = {
  OOM: ['its memory is full', 'raise maxmemory, or free memory'],
  MISCONF: ['it cannot write to its disk', 'free space on the Redis disk, or repair the disk'],
  NOREPLICAS: ['it has fewer replicas than min-replicas-to-write', 'start its replicas, or lower that setting'],
  READONLY: ['it is a replica', 'wait for the failover to finish, or point REDIS_URL at the primary'],
  MASTERDOWN: ['it is a replica that lost its primary', 'start its primary, or point REDIS_URL at another'],
  LOADING: ['it is still loading its data', 'wait for loading to finish'],
  MOVED: ['another node of the cluster has the data now', 'try again: Muster reconnects to that node automatically'],
  ASK: ['the cluster is moving the data to another node', 'wait for the migration to finish'],
  TRYAGAIN: ['the cluster is moving the data to another node', 'wait for the migration to finish'],
  CLUSTERDOWN: ['its cluster lacks nodes', 'wait for the failover to finish, or start the missing nodes'],
  BUSY: ['it is busy running a script', 'wait, or end the script with SCRIPT KILL'],
};

/** The wording of an ACL denial inside a script varies between Redis versions. */
const NO_PERMISSION = /^NOPERM|user executing the script can't|ACL failure in script/;

/** The error for a failed command or script. `what` names the operation, and precedes the cause. */
export function storeError(error: unknown, what?: string): MusterError {
  if (error instanceof MusterError) return error;
  const text = error instanceof Error ? error.message : String(error);
  const why = what === undefined ? text : `${what}: ${text}`;
  // An error from inside a script may follow an earlier write, so its outcome is unknown.
  const word = text.split(' ', 1)[0]!;
  const refusal = text.includes('@user_script') ? undefined : REFUSALS[word];
  if (NO_PERMISSION.test(text)) return StoreDenied(why, { cause: error, details: { denied: true } });
  if (refusal === undefined) return StoreUnavailable(why, { cause: error });
  return StoreReadOnly(`${refusal[0]} (${why})`, refusal[1], {
    cause: error,
    details: { takes_changes: false, refusal: word },
  });
}

/** The error for an address to which no connection could be made. */
export function connectError(where: string, error: Error | string): MusterError {
  if (isConnectionRefused(error))
    return StoreUnreachable(`Nothing is listening at ${where}`, 'start Redis there, or correct REDIS_URL', {
      cause: error,
    });
  const why = whyUnreachable(error) ?? (typeof error === 'string' ? error : error.message.replace(/\.+$/, ''));
  const problem = `Redis at ${where} cannot be reached: ${withTlsSettings(why, error)}`;
  return StoreUnreachable(problem, "'muster doctor' checks the address", { cause: error });
}

/** Runs a Redis call, and translates its errors. */
export async function withStoreErrors<T>(call: () => Promise<T>, what?: string): Promise<T> {
  try {
    return await call();
  } catch (error) {
    throw storeError(error, what);
  }
}

/** Whether the Redis user lacks a permission. */
export function isDenied(error: unknown): boolean {
  return error instanceof MusterError && error.details.denied === true;
}

/** Whether Redis responded that it rejects writes. */
export function rejectsWrites(error: unknown): boolean {
  return error instanceof MusterError && error.details.takes_changes === false;
}

/**
 * Whether Redis rejects writes and no other Redis can be accepting them. A replica has a primary elsewhere. With
 * Sentinels or in a cluster, a primary that lost its replicas or is restarting may have been replaced. While a slot
 * migrates (ASK), neither node runs scripts.
 */
export function writesImpossible(error: unknown, hasFailover: boolean): boolean {
  if (!rejectsWrites(error)) return false;
  const { refusal } = (error as MusterError).details;
  return ['OOM', 'MISCONF', 'BUSY', 'ASK', ...(hasFailover ? [] : ['NOREPLICAS', 'LOADING'])].includes(String(refusal));
}
