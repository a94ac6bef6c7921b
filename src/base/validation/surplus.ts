// Refuses options that a caller passes where a function takes none.
import { InvalidInput } from '../errors/errors.js';

/** For an argument behind the last parameter. Array methods pass further arguments too, so only an object literal counts. */
export function refuseOptions(of: string, argument: unknown): void {
  const names = (argument as object | undefined)?.constructor?.name === 'Object' ? Object.keys(argument!) : [];
  if (names.length > 0)
    throw InvalidInput(`The call of ${of}`, `it takes no options in this position; remove ${names.join(', ')}`);
}
