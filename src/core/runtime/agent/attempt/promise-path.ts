// Finds a promise inside a value that a handler returns or records.
import { isThenable } from '../../../../base/validation/promises.js';

const MAX_VALUES = 10_000;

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
