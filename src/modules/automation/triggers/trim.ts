// Shortens an event that can be stored neither in a message nor in a blob store. Pure functions.
import { valueAt } from '../patterns/template.js';
import type { Path } from './filter.js';

/** `partial`: the paths of the objects and lists that lack members. */
export interface Trimmed {
  readonly event: unknown;
  readonly partial: readonly Path[];
}

const sizeOf = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));

/** Omits the largest fields and the ends of long lists, until `event` and `partial` together have about `bytes`. */
export function trim(event: unknown, bytes: number): Trimmed {
  const { event: kept = {}, partial = [[]] } = cut(event, sizeOf(event), [], bytes) ?? {};
  return { event: kept, partial };
}

/** undefined: no part of the value fits. */
function cut(value: unknown, size: number, path: Path, bytes: number): (Trimmed & { size: number }) | undefined {
  if (size <= bytes) return { event: value, partial: [], size };
  let used = sizeOf(path) + 3;
  if (typeof value !== 'object' || value === null || used > bytes) return undefined;
  const partial = [path];
  const add = (name: string, member: unknown, memberSize: number, share: number): unknown => {
    const overhead = sizeOf(name) + 2;
    const kept = cut(member, memberSize, [...path, name], share - overhead);
    if (kept === undefined) return undefined;
    used += kept.size + overhead;
    for (const inner of kept.partial) partial.push(inner);
    return kept.event;
  };
  if (Array.isArray(value)) {
    const items: unknown[] = [];
    for (const [index, item] of value.entries()) {
      const kept = add(String(index), item, sizeOf(item), bytes - used);
      if (kept !== undefined) items.push(kept);
      if (kept !== item) break;
    }
    return { event: items, partial, size: used };
  }
  // Smallest first, each with an equal share of what is left, so that no large field displaces a small one.
  const fields = Object.entries(value).map(([name, member]) => ({ name, member, size: sizeOf(member) }));
  const entries = fields
    .sort((a, b) => a.size - b.size)
    .map((one, i) => [one.name, add(one.name, one.member, one.size, (bytes - used) / (fields.length - i))] as const);
  return { event: Object.fromEntries(entries.filter(([, kept]) => kept !== undefined)), partial, size: used };
}

/** Whether a path has the same value in the trimmed event as in the original. */
export function isKept({ event, partial }: Trimmed, path: Path): boolean {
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
