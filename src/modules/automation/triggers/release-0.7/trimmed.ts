// Release 0.7.0 stored a large delivery without the fields that its trigger did not read.
import { valueAt } from '../../patterns/template.js';
import type { Path } from '../filter.js';

/** `partial`: the paths of the objects and lists that lack members. */
interface Trimmed {
  readonly event?: unknown;
  readonly partial?: readonly Path[] | undefined;
}

/** Whether a path has the same value in the trimmed event as in the original. */
export function isKept({ event, partial = [] }: Trimmed, path: Path): boolean {
  let value = event;
  for (
    let depth = 0;
    partial.some((one) => one.length === depth && one.every((name, i) => name === path[i]));
    depth++
  ) {
    const name = path[depth];
    if (name === undefined || (Array.isArray(value) && name === 'length')) return false;
    value = valueAt(value, [name]);
    if (value === undefined) return false;
  }
  return true;
}
