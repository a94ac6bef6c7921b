// Describes the result of a schema by how it differs from the stored value, and rebuilds it from that description.

import { mapValues } from '../../../base/objects.js';
import { decodeValue, encodeValue } from '../../workflows/engine/values.js';
import type { Difference } from '../../workflows/histories/reading.js';

/** Stands for a part that was not stored. */
export const OPAQUE = Symbol('opaque');

const MAX_DEPTH = 128;

export type Fields = Readonly<Record<string, unknown>>;

/** The type of a primitive, or the name of an object's class. */
export function kindOf(value: unknown): string {
  if (typeof value !== 'object') return typeof value;
  return value === null ? 'null' : (Object.getPrototypeOf(value)?.constructor?.name ?? 'Object');
}

export const partOf = (value: unknown, name: string | number): unknown =>
  typeof value === 'object' && value !== null && Object.hasOwn(value, name) ? Reflect.get(value, name) : undefined;

const fieldsOf = (value: unknown): Fields => (kindOf(value) === 'Object' ? (value as Fields) : {});
const itemsOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

/** Copies JSON with dates. In a sandbox such as Jest's, the dates of structuredClone() would fail z.date(). */
export function copyOf(stored: unknown): unknown {
  if (Array.isArray(stored)) return stored.map(copyOf);
  const kind = kindOf(stored);
  if (kind === 'Date') return new Date(Number(stored));
  if (kind !== 'Object') return stored;
  return mapValues(stored as Fields, (field) => copyOf(field));
}

/** undefined: they are equal. */
export function differenceOf(value: unknown, stored: unknown, around: readonly unknown[] = []): Difference | undefined {
  if (Object.is(value, stored)) return undefined;
  if (around.length > MAX_DEPTH || around.includes(value)) return { opaque: true };
  const kind = kindOf(value);
  if (kind === 'Object') return ofObject(value as Fields, stored, [...around, value]);
  if (kind === 'Array') return ofArray(value as unknown[], stored, [...around, value]);
  if (kind === 'Map' || kind === 'Set')
    return { ...ofArray([...(value as Set<unknown>)], undefined, [...around, value]), of: kind };
  if (kind === 'Date' && kindOf(stored) === kind && Number(value) === Number(stored)) return undefined;
  return ofLeaf(value, kind);
}

function ofObject(value: Fields, stored: unknown, around: readonly unknown[]): Difference | undefined {
  // An object with methods is a service, whose fields are not data of the task.
  if (Object.values(value).some((field) => typeof field === 'function')) return { opaque: true };
  const before = fieldsOf(stored);
  const fields = differing(Object.entries(value), before, around);
  const without = Object.keys(before).filter((name) => !Object.hasOwn(value, name));
  if (before === stored && fields.length + without.length === 0) return undefined;
  return { fields: Object.fromEntries(fields), ...(without.length > 0 && { without }) };
}

function ofArray(value: readonly unknown[], stored: unknown, around: readonly unknown[]): Difference | undefined {
  const before = itemsOf(stored);
  const items = differing([...value.entries()], before, around);
  if (before === stored && items.length === 0 && value.length === before.length) return undefined;
  return { items: Object.fromEntries(items), length: value.length };
}

function differing(parts: readonly [string | number, unknown][], stored: object, around: readonly unknown[]) {
  return parts.flatMap(([name, part]) => {
    const difference = differenceOf(part, partOf(stored, name), around);
    return difference === undefined ? [] : [[name, difference] as const];
  });
}

function ofLeaf(value: unknown, kind: string): Difference {
  const typed = (type: string, output: unknown): Difference => ({ output, types: [[[], type]] });
  if (kind === 'Date') return typed('date', String(Number(value)));
  if (kind === 'URL') return typed('url', String(value));
  if (kind === 'Buffer' || kind === 'Uint8Array')
    return typed('binary', [kind, Buffer.from(value as Uint8Array).toString('base64')]);
  if (kind === 'undefined') return typed('undefined', null);
  const isPrimitive = ['null', 'string', 'number', 'boolean', 'bigint'].includes(kind);
  return isPrimitive ? encodeValue(value, 'The result of a schema') : { opaque: true };
}

/** The reverse of differenceOf(), with OPAQUE for the parts that were not stored, or that an export has redacted. */
export function rebuilt(difference: Difference | undefined, stored: unknown): unknown {
  if (difference === undefined) return stored;
  const { fields, without = [], items, length = 0, of, output } = difference;
  const part = (parts: object, before: object, name: string | number): unknown =>
    rebuilt(partOf(parts, name) as Difference | undefined, partOf(before, name));
  if (fields !== undefined) {
    const before = fieldsOf(stored);
    const names = new Set([...Object.keys(before), ...Object.keys(fields)]);
    for (const name of without) names.delete(name);
    return Object.fromEntries([...names].map((name) => [name, part(fields, before, name)]));
  }
  if (items === undefined) return output === undefined ? OPAQUE : decodeValue(difference);
  const list = Array.from({ length }, (_, i) => part(items, of === undefined ? itemsOf(stored) : [], i));
  if (of === undefined) return list;
  if (hasOpaque(list)) return OPAQUE;
  return of === 'Set' ? new Set(list) : new Map(list as [unknown, unknown][]);
}

export function hasOpaque(value: unknown): boolean {
  return value === OPAQUE || (['Object', 'Array'].includes(kindOf(value)) && Object.values(value!).some(hasOpaque));
}
