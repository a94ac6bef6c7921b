// Finds promises in places where the code has forgotten an `await`.
import { InvalidInput } from '../errors/errors.js';

const MAX_VALUES = 10_000;

/** Includes the lazy queries of database clients. */
export const isThenable = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function';

/** Throws INVALID_INPUT for a promise, which would otherwise be looked up as '[object Promise]'. */
export function refusePromise(what: string, value: unknown): void {
  if (isThenable(value))
    throw InvalidInput(what, "it is a promise, so an 'await' is missing before the call that returned it");
}

/** The path of a promise inside a value, such as 'orders.0'. The search is bounded, since values may be large or cyclic. */
export function promisePathIn(value: unknown): string | undefined {
  const pending: [path: string, value: unknown][] = [['', value]];
  for (const [path, at] of pending) {
    if (isThenable(at)) return path;
    if (typeof at !== 'object' || at === null || ArrayBuffer.isView(at) || 'toJSON' in at) continue;
    const parts = at instanceof Map || at instanceof Set ? [...at.values()] : at;
    for (const [name, inner] of Object.entries(parts))
      if (typeof inner === 'object' && pending.length < MAX_VALUES)
        pending.push([path ? `${path}.${name}` : name, inner]);
  }
  return undefined;
}
