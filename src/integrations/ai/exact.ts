// A step records a Date, URL or Buffer as the result of its toJSON(). The SDK and the code of tools expect the
// original, so the steps of `muster/ai` record where these values were.

import { hash } from 'node:crypto';
import { types as is } from 'node:util';
import { canonical, digestOf, digestOfJson } from '../../base/json/digest.js';
import { mapValues } from '../../base/objects.js';
import { encodeValue } from '../../core/adapter/history.js';

type Path = readonly (string | number)[];

const REVIVE = {
  date: (text: string | null) => new Date(text ?? Number.NaN),
  url: (text: string) => new URL(text),
  buffer: (base64: string) => Buffer.from(base64, 'base64'),
};

/** `T` is a plain object. */
export type Exact<T> = T & { readonly revive?: readonly (readonly [Path, keyof typeof REVIVE])[] };

export function toExact<T extends object>(record: T): Exact<T> {
  const revive: [Path, keyof typeof REVIVE][] = [];
  const copy = replace(record, (value, path) => {
    const type = is.isDate(value) ? 'date' : value instanceof URL ? 'url' : Buffer.isBuffer(value) && 'buffer';
    if (type === false) return value;
    revive.push([path, type]);
    return Buffer.isBuffer(value) ? value.toString('base64') : (value as Date | URL).toJSON();
  }) as T;
  return revive.length === 0 ? copy : { ...copy, revive };
}

/** Modifies `stored`. */
export function fromExact<T extends object>(stored: Exact<T>): T {
  for (const [path, type] of stored.revive ?? []) {
    const parent = path.slice(0, -1).reduce<object>((at, name) => Reflect.get(at, name), stored);
    const name = path.at(-1)!;
    Object.defineProperty(parent, name, { value: REVIVE[type](Reflect.get(parent, name) as never) });
  }
  return stored;
}

/** The result of a tool as models and readers get it. JSON has no BigInt, and a number would lose digits. */
export const asJson = (value: unknown): unknown =>
  JSON.parse(JSON.stringify(value, (_, each) => (typeof each === 'bigint' ? String(each) : each)) ?? 'null');

/** Like canonical(), but does not expand binary data into JSON. */
export const exactJson = (value: unknown): string =>
  canonical(hasBinary(value) ? replace(value, (each) => (is.isUint8Array(each) ? hash('sha256', each) : each)) : value);

export const exactDigest = (value: unknown): string => digestOfJson(exactJson(value));

/** Equal for values that a step would record alike. */
export const fingerprintOf = (value: unknown): string =>
  digestOf(encodeValue(toExact({ value }), 'The value of a tool call').output);

/** Copies arrays and plain objects, and shares anything else. */
export const copyOf = (value: unknown): unknown => replace(value, (each) => each);

export const isPlain = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' &&
  value !== null &&
  Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;

/** Most prompts have none, and need no copy. */
function hasBinary(value: unknown): boolean {
  return (
    typeof value === 'object' && value !== null && (ArrayBuffer.isView(value) || Object.values(value).some(hasBinary))
  );
}

/** Copies arrays and plain objects, and passes every other object to `convert`. A cycle is left for the step to refuse. */
function replace(
  value: unknown,
  convert: (value: object, path: Path) => unknown,
  path: Path = [],
  ancestors: readonly object[] = [],
): unknown {
  if (typeof value !== 'object' || value === null || ancestors.includes(value)) return value;
  const inner = (item: unknown, name: string | number) =>
    typeof item === 'object' ? replace(item, convert, [...path, name], [...ancestors, value]) : item;
  if (Array.isArray(value)) return value.map(inner);
  if (!isPlain(value) || 'toJSON' in value) return convert(value, path);
  return mapValues(value, (item, name) => inner(item, name));
}
