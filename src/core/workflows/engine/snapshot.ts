// Copies the arguments of a step, which the code may change before the step has begun.

import { types } from 'node:util';
import { mapValues } from '../../../base/objects.js';

/** Copies arrays, plain objects and dates. Other values are left to submit(), which converts or refuses them. */
export function snapshotOf(value: unknown, ancestors: readonly object[] = []): unknown {
  if (typeof value !== 'object' || value === null || ancestors.length > 64 || ancestors.includes(value)) return value;
  if (types.isDate(value)) return new Date(value);
  const within = [...ancestors, value];
  if (Array.isArray(value)) return value.map((item) => snapshotOf(item, within));
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return value;
  return mapValues(value, (item) => snapshotOf(item, within));
}
