// Merges several results into one.

import { isDeepStrictEqual } from 'node:util';
import { addCount } from '../../../base/counts.js';
import { isRecord } from '../../../base/is-record.js';
import type { Merge } from './contract.js';

/**
 * Merges several results into one.
 * - 'combine': objects are merged into one object with the fields of all. Other results are concatenated into one list.
 *   A single result is returned unchanged.
 * - 'union': the distinct items of all lists.
 * - 'intersection': the items that are in every list. For objects, the fields that have the same value in all.
 * - 'majority': the value that more than half of the results equal, or undefined if there is none.
 */
export function merge(results: readonly unknown[], how: Merge): unknown {
  switch (how) {
    case 'combine':
      return combine(results, (values) => values.flatMap(itemsOf));
    case 'union':
      return distinct(results.flatMap(itemsOf));
    case 'intersection':
      return intersection(results);
    case 'majority':
      return majority(results);
  }
}

/** `otherwise`: combines several values that are not all objects. */
function combine(given: readonly unknown[], otherwise: (values: readonly unknown[]) => unknown): unknown {
  const values = given.filter((value) => value !== undefined && value !== null);
  if (values.length <= 1) return values[0] ?? null;
  if (!values.every(isRecord)) return otherwise(values);
  const fields = new Map<string, unknown[]>();
  for (const [name, value] of values.flatMap(Object.entries)) fields.getOrInsert(name, []).push(value);
  return Object.fromEntries([...fields].map(([name, ofField]) => [name, combine(ofField, combineField)]));
}

/**
 * If any value of a field is a list, all are concatenated. Otherwise a later value replaces an earlier one of another
 * type, or a scalar.
 */
function combineField(values: readonly unknown[]): unknown {
  if (values.some(Array.isArray)) return values.flatMap(itemsOf);
  const last = values.at(-1);
  return isRecord(last) ? combine(values.slice(values.findLastIndex((one) => !isRecord(one)) + 1), combineField) : last;
}

function majority(results: readonly unknown[]): unknown {
  const counts = new Map<string, number>();
  const keys = results.map(keyOf);
  for (const key of keys) addCount(counts, key);
  return results.find((_, at) => counts.get(keys[at]!)! * 2 > results.length);
}

function intersection(results: readonly unknown[]): unknown {
  const [first, ...others] = results;
  if (isRecord(first) && others.every(isRecord)) {
    const same = ([name, value]: [string, unknown]): boolean =>
      others.every((other) => Object.hasOwn(other, name) && isDeepStrictEqual(other[name], value));
    return Object.fromEntries(Object.entries(first).filter(same));
  }
  const lists = others.map((other) => keysOf(itemsOf(other)));
  return distinct(itemsOf(first)).filter((item) => lists.every((keys) => keys.has(keyOf(item))));
}

const itemsOf = (value: unknown): readonly unknown[] =>
  Array.isArray(value) ? value : value === undefined || value === null ? [] : [value];

/** Equal values have equal keys, regardless of field order. */
const keyOf = (value: unknown): string =>
  JSON.stringify(value, (_, inner) =>
    isRecord(inner) ? Object.fromEntries(Object.entries(inner).sort(([a], [b]) => (a < b ? -1 : 1))) : inner,
  ) ?? 'null';
const keysOf = (values: readonly unknown[]): ReadonlySet<string> => new Set(values.map(keyOf));

function distinct(values: readonly unknown[]): unknown[] {
  const seen = new Set<string>();
  return values.filter((value) => {
    const key = keyOf(value);
    return !seen.has(key) && seen.add(key);
  });
}
