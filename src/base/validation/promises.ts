// Recognizes a promise in a place where the code has forgotten an `await`.
import { InvalidInput } from '../errors/call-errors.js';

/** Includes the lazy queries of database clients. */
export const isThenable = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function';

/** Throws INVALID_INPUT for a promise, which would otherwise be looked up as '[object Promise]'. */
export function refusePromise(what: string, value: unknown): void {
  if (isThenable(value))
    throw InvalidInput(what, "it is a promise, so an 'await' is missing before the call that returned it");
}
