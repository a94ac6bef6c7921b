// Restores dates in JSON. A Date is sent as a string, and converted back wherever the capability's schema has z.date().
// Other values are unchanged.

import type { z } from 'zod';
import { isRecord } from '../is-record.js';

/** 'input': what a handler takes, before validation. 'output': what it returned, after validation. */
export type Side = 'input' | 'output';

type Schema = z.core.$ZodType;
/** The parts of zod's schema definitions that lead to other schemas; the full types differ by kind. */
interface Definition {
  readonly type: string;
  readonly innerType?: Schema;
  readonly element?: Schema;
  readonly shape?: Readonly<Record<string, Schema>>;
  readonly catchall?: Schema;
  readonly valueType?: Schema;
  readonly items?: readonly Schema[];
  readonly rest?: Schema | null;
  readonly options?: readonly Schema[];
  readonly left?: Schema;
  readonly right?: Schema;
  readonly in?: Schema;
  readonly out?: Schema;
  readonly getter?: () => Schema;
  readonly values?: readonly unknown[];
  readonly entries?: Readonly<Record<string, unknown>>;
}

const definitionOf = (schema: Schema): Definition => schema._zod.def as unknown as Definition;

/** The format of Date.toJSON() and RFC 3339. */
const ISO_TIMESTAMP = /^([+-]\d{6}|\d{4})-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/;
const isTimestamp = (value: unknown): value is string =>
  typeof value === 'string' && ISO_TIMESTAMP.test(value) && !Number.isNaN(Date.parse(value));

type Restore = (value: unknown) => unknown;
const known = { input: new WeakMap<Schema, Restore | 'none'>(), output: new WeakMap<Schema, Restore | 'none'>() };

/** A function that converts strings to Dates where the schema has dates, or undefined if the schema has none. */
export function dateRestorer(schema: Schema | undefined, side: Side): Restore | undefined {
  if (schema === undefined) return undefined;
  const restore =
    known[side].get(schema) ?? (hasDate(schema, side) ? (value) => withDates(schema, side, value) : 'none');
  known[side].set(schema, restore);
  return restore === 'none' ? undefined : restore;
}

/**
 * The schema inside a wrapper such as optional(), or the schema itself. Of a transform or a pipe, only the given side.
 */
function innerSchema(schema: Schema, side: Side): Schema {
  const { type, innerType, getter, ...definition } = definitionOf(schema);
  const inner =
    type === 'pipe' ? definition[side === 'input' ? 'in' : 'out'] : type === 'lazy' ? getter?.() : innerType;
  return inner === undefined ? schema : innerSchema(inner, side);
}

function hasDate(schema: Schema, side: Side, seen = new Set<Schema>()): boolean {
  if (seen.has(schema)) return false;
  seen.add(schema);
  const bare = innerSchema(schema, side);
  const {
    type,
    element,
    shape = {},
    catchall,
    valueType,
    items = [],
    rest,
    options = [],
    left,
    right,
  } = definitionOf(bare);
  if (type === 'date') return true;
  const parts = [element, ...Object.values(shape), catchall, valueType, ...items, rest, ...options, left, right];
  return parts.some((part) => part !== undefined && part !== null && hasDate(part, side, seen));
}

function withDates(schema: Schema, side: Side, value: unknown): unknown {
  const bare = innerSchema(schema, side);
  const { type, element, shape, catchall, valueType, items, rest, options, left, right } = definitionOf(bare);
  const within = (part: Schema | null | undefined, inner: unknown): unknown =>
    part === undefined || part === null ? inner : withDates(part, side, inner);
  switch (type) {
    case 'date':
      return isTimestamp(value) ? new Date(value) : value;
    case 'array':
      return Array.isArray(value) ? value.map((item) => within(element, item)) : value;
    case 'tuple':
      return Array.isArray(value) ? value.map((item, i) => within(items?.[i] ?? rest, item)) : value;
    case 'object':
    case 'record':
      if (!isRecord(value)) return value;
      return Object.fromEntries(
        Object.entries(value).map(([name, item]) => {
          const known = shape !== undefined && Object.hasOwn(shape, name) ? shape[name] : (catchall ?? valueType);
          return [name, within(known, item)];
        }),
      );
    case 'union':
      return within(
        options?.find((option) => fits(option, side, value)),
        value,
      );
    case 'intersection':
      return within(right, within(left, value));
    default:
      return value;
  }
}

/** Whether a value has the rough form of one option of a union; the schema itself validates it later. */
function fits(schema: Schema, side: Side, value: unknown): boolean {
  const { type, element, shape = {}, values, entries, options } = definitionOf(innerSchema(schema, side));
  if (value === undefined || value === null) {
    const wrapper = definitionOf(schema).type;
    return type === 'null' || ['optional', 'nullable', 'default', 'prefault', 'any', 'unknown'].includes(wrapper);
  }
  switch (type) {
    case 'date':
      return isTimestamp(value);
    case 'string':
    case 'number':
    case 'boolean':
      return typeof value === type;
    case 'literal':
      return values?.includes(value) === true;
    case 'enum':
      return Object.values(entries ?? {}).includes(value);
    case 'array':
      return Array.isArray(value) && value.every((item) => element === undefined || fits(element, side, item));
    case 'object':
      return isRecord(value) && Object.entries(shape).every(([name, part]) => fits(part, side, value[name]));
    case 'union':
      return options?.some((option) => fits(option, side, value)) === true;
    default:
      return true;
  }
}
