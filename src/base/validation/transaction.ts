// Refuses the option `transaction` in a call that would ignore it, and so take effect despite a rollback.

import { NotSupported } from '../errors/errors.js';

/** A transaction of any library has one of these. Data with a field `transaction` has none, since it is JSON. */
const METHODS = ['query', 'execute', 'executeQuery', '$queryRawUnsafe', 'commit', 'savepoint'];

/** Throws NOT_SUPPORTED if `argument` is an object whose `transaction` is that of a database. */
export function refuseTransaction(of: string, argument: unknown): void {
  const transaction = (argument as { transaction?: Record<string, unknown> } | undefined)?.transaction;
  if (transaction && METHODS.some((name) => typeof transaction[name] === 'function'))
    throw NotSupported(`${of} cannot join a transaction`, 'Call it after the commit; see docs/guides/database.md');
}
