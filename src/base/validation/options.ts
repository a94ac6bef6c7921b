// Checks the option names passed to SDK functions, since in JavaScript a mistyped option would silently have no effect.
// Unrelated properties are allowed, because some programs pass their whole configuration.

import { InvalidInput } from '../errors/errors.js';
import { warnOnce } from '../errors/warn-once.js';
import { type Alternatives, closest, unknownName } from './closest.js';
import { refuseTransaction } from './transaction.js';

/** Every field of T, so that the compiler reports a missing one. */
export type NamesOf<T> = Readonly<Record<keyof T, true>>;

/**
 * Throws INVALID_INPUT for a name that looks like a typo of one of `names`, and warns once about any other unknown
 * name. `of` is the function that takes the options. `refuses`: 'strict' rejects every unknown name.
 */
export function checkOptions<T extends object>(
  of: string,
  given: T,
  names: Readonly<Record<keyof T, unknown>>,
  refuses?: 'strict',
  alternatives?: Alternatives,
): void {
  if (typeof given !== 'object' || given === null || Array.isArray(given))
    throw InvalidInput(`The options of ${of}`, `they must be an object such as { ${Object.keys(names)[0]}: ... }`);
  const unknown: string[] = [];
  for (const name in given) if (!Object.hasOwn(names, name) && given[name] !== undefined) unknown.push(name);
  if (unknown.length === 0) return;
  const known = Object.keys(names);
  const refused = unknown.filter((name) => refuses === 'strict' || closest(name, known) !== undefined);
  if (refused.length > 0)
    throw InvalidInput(
      `The options of ${of}`,
      refused.map((name) => unknownName(name, known, alternatives)).join('; '),
    );
  if (unknown.includes('transaction')) refuseTransaction(of, given);
  warnOnce(`${of} ignores unknown options: ${unknown.join(', ')}. Valid options are ${known.join(', ') || 'none'}`);
}
