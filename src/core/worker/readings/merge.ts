// Combines the first result of a schema with its current one. The first wins, unless the schema has gained a field or
// changed a type, on which the current code relies.
import { isDeepStrictEqual } from 'node:util';
import { differenceOf, type Fields, hasOpaque, kindOf, OPAQUE, partOf } from './difference.js';

/** The parts of `current` that equal the first result keep their identity. */
export function merged(first: unknown, current: unknown, stored: unknown): unknown {
  if (first === OPAQUE || Object.is(first, current)) return current;
  if (first === undefined || first === null) return first === stored ? current : first;
  const kind = kindOf(first);
  const whole = (): unknown => (hasOpaque(first) || isDeepStrictEqual(first, current) ? current : first);
  if (current === undefined || current === null) return whole();
  if (kind !== kindOf(current)) return current;
  if (kind === 'Object') return mergedFields(first as Fields, current as Fields, stored);
  if (!Array.isArray(first) || first.length !== (current as unknown[]).length) return whole();
  const items = first.map((item, i) => merged(item, partOf(current, i), partOf(stored, i)));
  return items.every((item, i) => Object.is(item, partOf(current, i))) ? current : items;
}

function mergedFields(first: Fields, current: Fields, stored: unknown): Fields {
  const hasGained = Object.keys(current).some((name) => !Object.hasOwn(first, name) && current[name] !== undefined);
  const supplied = Object.keys(first).filter((name) => partOf(stored, name) === undefined && !hasOpaque(first[name]));
  const names = new Set([...Object.keys(current), ...(hasGained ? [] : supplied)]);
  const fields = [...names].map((name) => {
    const now = partOf(current, name);
    return [name, Object.hasOwn(first, name) ? merged(first[name], now, partOf(stored, name)) : now] as const;
  });
  return fields.every(([name, field]) => Object.is(field, partOf(current, name)))
    ? current
    : Object.fromEntries(fields);
}

/**
 * For a schema that now rejects the value. `partial`: its result so far, in which a transform may not have run. It
 * supplies only new defaults, and instances that were not stored.
 */
export function completed(first: unknown, partial: unknown, stored: unknown): unknown {
  if (first === OPAQUE) return differenceOf(partial, stored)?.opaque ? partial : OPAQUE;
  const part = (value: unknown, name: string | number) => completed(value, partOf(partial, name), partOf(stored, name));
  if (Array.isArray(first)) return first.map(part);
  if (kindOf(first) !== 'Object') return first;
  const current = kindOf(partial) === 'Object' ? Object.entries(partial as Fields) : [];
  const defaults = current.filter(([name]) => !Object.hasOwn(first!, name) && partOf(stored, name) === undefined);
  return Object.fromEntries([...Object.entries(first!).map(([name, field]) => [name, part(field, name)]), ...defaults]);
}
