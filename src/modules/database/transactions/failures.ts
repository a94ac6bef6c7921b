// Classifies the errors of the application's database library.

import { propertyOf } from '../../../base/errors/record.js';
import { hasState, stateIn } from '../../../base/postgres/application.js';
import { UNAVAILABLE } from '../../../base/postgres/errors.js';

const BUGS: readonly unknown[] = ['TypeError', 'ReferenceError', 'SyntaxError', 'RangeError'];
/** Prisma's codes, which replace the SQLSTATE. */
const PRISMA = { conflict: 'P2034', noDatabase: 'P1003' };

/** The server has ended the connection, as in a restart or a failover. */
export const isShutdown = (error: unknown): boolean => hasState(error, ['57P01', '57P02', '57P03']);

/** A serialization failure or deadlock: PostgreSQL has rolled the transaction back. */
export const isConflict = (error: unknown): boolean =>
  hasState(error, ['40001', '40P01']) || propertyOf(error, 'code') === PRISMA.conflict;

/** Whether an error before the work can pass without a change of the program. */
export function isTransient(error: unknown): boolean {
  const state = stateIn(error);
  // Class 28 is a refused login. As with Muster's own stores, the password may be in rotation.
  if (state !== undefined) return UNAVAILABLE.test(state) || state.startsWith('28') || isConflict(error);
  // The libraries report a lost connection or a full pool without any code.
  return !BUGS.includes(propertyOf(error, 'name')) && propertyOf(error, 'code') !== PRISMA.noDatabase;
}
