// Translates PostgreSQL errors into those of base/errors/errors.ts. Errors in the query itself pass through unchanged.

import { PostgresDenied, PostgresRefused, PostgresUnavailable, StoreUnreachable } from '../errors/errors.js';
import { MusterError } from '../errors/muster-error.js';
import { isConnectionRefused, whyUnreachable, withTlsSettings } from '../net/unreachable.js';

/** The SQLSTATE: five characters, of which the first two are the class. Undefined if PostgreSQL did not respond. */
export function stateOf(error: unknown): string | undefined {
  const { code, severity } = (error ?? {}) as { code?: unknown; severity?: unknown };
  return typeof code === 'string' && severity !== undefined ? code : undefined;
}

/** A serialization failure or deadlock: PostgreSQL rolled the transaction back. */
export const isConflict = (error: unknown): boolean => ['40001', '40P01'].includes(stateOf(error) ?? '');

/** The table or its schema does not exist. */
export const isMissing = (error: unknown): boolean => ['42P01', '3F000'].includes(stateOf(error) ?? '');

export const isMissingColumn = (error: unknown): boolean => stateOf(error) === '42703';

export const isDenied = (error: unknown): boolean => stateOf(error) === '42501';

export const isWrongPassword = (error: unknown): boolean => stateOf(error) === '28P01';

export const isReadOnly = (error: unknown): boolean => stateOf(error) === '25006';

const textOf = (error: unknown): string =>
  (error instanceof Error ? error.message : String(error)).replace(/\.+$/, '') || 'it gave no reason';

/** The error for a failed connection attempt, after which no query was sent. */
export function connectError(where: string, error: unknown): MusterError {
  const cause = { cause: error };
  const state = stateOf(error) ?? '';
  // A wrong user or password, or no such database.
  if (state.startsWith('28') || state === '3D000' || isDenied(error))
    return PostgresRefused(where, textOf(error), cause);
  // The driver's own error, which has no code.
  if (textOf(error).includes('client password must be'))
    return PostgresRefused(where, 'it requires a password, and none is set', cause);
  if (isConnectionRefused(error))
    return StoreUnreachable(
      `Nothing is listening at ${where}, so nothing was stored`,
      'start PostgreSQL there, or correct MUSTER_POSTGRES_URL',
      cause,
    );
  const why = withTlsSettings(whyUnreachable(error) ?? textOf(error), error);
  return StoreUnreachable(
    `PostgreSQL at ${where} cannot be reached: ${why}. Nothing was stored`,
    'check that it is running and has free connections, and check the address in MUSTER_POSTGRES_URL',
    cause,
  );
}

/** Connection and internal errors, exhausted resources, a shutdown, a read-only replica, or a lock or idle timeout. */
export const UNAVAILABLE = /^(08|53|57|58|XX)|^(25006|25P03|55P03)$/;

/** The error for a query that failed. */
export function queryError(where: string, error: unknown): unknown {
  if (error instanceof MusterError) return error;
  const state = stateOf(error);
  if (isDenied(error)) return PostgresDenied(where, textOf(error), { cause: error });
  if (state === '22P05' && /has no equivalent|conversion between/.test(textOf(error)))
    return StoreUnreachable(
      `PostgreSQL at ${where} cannot store a character: ${textOf(error)}. Nothing was stored`,
      "dump the database, and restore it to one that was created with ENCODING 'UTF8'",
      { cause: error },
    );
  if (state !== undefined && !UNAVAILABLE.test(state)) return error;
  return PostgresUnavailable(where, textOf(error), { cause: error });
}
