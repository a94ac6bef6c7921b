// Checks the option names passed to SDK functions, since in JavaScript a mistyped option would silently have no effect.

import { InvalidInput, NotSupported } from '../errors/call-errors.js';
import { type Alternatives, unknownName } from './closest.js';

/** Every field of T, so that the compiler reports a missing one. */
export type NamesOf<T> = Readonly<Record<keyof T, true>>;

/**
 * Throws INVALID_INPUT for an unknown name, and names the nearest one. `of` is the function that takes the options,
 * or else a phrase with a space.
 */
export function checkOptions<T extends object>(
  of: string,
  given: T,
  names: Readonly<Record<keyof T, unknown>>,
  alternatives?: Alternatives,
): void {
  if (typeof given !== 'object' || given === null || Array.isArray(given))
    throw InvalidInput(
      `The argument of ${called(of)}`,
      `the options must be an object, such as { ${Object.keys(names)[0]}: ... }`,
    );
  const unknown: string[] = [];
  for (const name in given) if (!Object.hasOwn(names, name) && given[name] !== undefined) unknown.push(name);
  if (unknown.length === 0) return;
  if (unknown.includes('transaction')) refuseTransaction(of, given);
  const known = Object.keys(names);
  throw InvalidInput(
    `An option of ${called(of)}`,
    unknown.map((name) => unknownName(name, known, alternatives)).join('; '),
  );
}

const called = (of: string): string => (of.includes(' ') ? of : `${of}()`);

/** The filters that tell the work of one user or tenant from that of another. */
const OWNER_FILTERS = [
  'tenant',
  'owner',
  'label',
  'labels',
  'source_id',
  'root',
  'run',
  'parent',
  'task',
  'ticket',
  'ids',
];

/** Throws INVALID_INPUT if such a filter is undefined, as the field of a visitor's session is: it would match everything. */
export function checkFilter(of: string, filter: object): void {
  const unset = OWNER_FILTERS.find((name) => name in Object(filter) && Reflect.get(filter, name) === undefined);
  if (unset !== undefined)
    throw InvalidInput(
      `The filter of ${called(of)}`,
      `'${unset}' is undefined; give it a value, or omit it to match everything`,
    );
}

/** A transaction of any library has one of these. Data with a field `transaction` has none, since it is JSON. */
const TRANSACTION_METHODS = ['query', 'execute', 'executeQuery', '$queryRawUnsafe', 'commit', 'savepoint'];

/**
 * Throws NOT_SUPPORTED if `argument` is an object whose `transaction` is that of a database. A call that ignored it
 * would take effect despite a rollback.
 */
export function refuseTransaction(of: string, argument: unknown): void {
  const transaction = (argument as { transaction?: Record<string, unknown> } | undefined)?.transaction;
  if (transaction && TRANSACTION_METHODS.some((name) => typeof transaction[name] === 'function'))
    throw NotSupported(`${of} cannot join a transaction`, 'Call it after the commit; see docs/guides/database.md');
}
