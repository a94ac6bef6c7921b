// Keeps the values of a graph that JSON would change: in its checkpoints, and in its result.
import { types as is } from 'node:util';
import type { SerializerProtocol } from '@langchain/langgraph-checkpoint';

const TAG = '#muster type';

const PARSERS = {
  Date: (text: string) => new Date(Number(text)),
  bigint: BigInt,
  number: Number,
  Map: (entries: [unknown, unknown][]) => new Map(entries),
  Set: (items: unknown[]) => new Set(items),
};

interface Tagged {
  readonly [TAG]: keyof typeof PARSERS;
  readonly data: unknown;
}

/** A replacer for JSON.stringify(), which would write a Map or Set as {}. */
export const withEntries = (_: string, value: unknown): unknown =>
  is.isMap(value) || is.isSet(value) ? [...value] : value;

/** The graph has had its effects, so each value gets a form that its constructor accepts, instead of failing the task. */
export const resultOf = (state: unknown): unknown =>
  replaced(state, (value) => (lacksJsonNumber(value) ? String(value) : withEntries('', value)));

/** LangGraph's serializer turns a Date into a string and NaN into null, and replaces any value that has a BigInt. */
export const keepingTypes = (serializer: SerializerProtocol): SerializerProtocol => ({
  dumpsTyped: (value) => serializer.dumpsTyped(replaced(value, tagged)),
  loadsTyped: async (type, data) => replaced(await serializer.loadsTyped(type, data), untagged),
});

const lacksJsonNumber = (value: unknown): boolean =>
  typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value));

function tagged(value: unknown): unknown {
  // The serializer empties those within a message.
  if (is.isMap(value) || is.isSet(value)) return { [TAG]: is.isMap(value) ? 'Map' : 'Set', data: [...value] };
  if (is.isDate(value)) return { [TAG]: 'Date', data: String(value.getTime()) };
  return lacksJsonNumber(value) ? { [TAG]: typeof value, data: String(value) } : value;
}

const isTagged = (value: unknown): value is Tagged =>
  typeof value === 'object' && value !== null && Object.hasOwn(PARSERS, (value as Tagged)[TAG]);

const untagged = (value: unknown): unknown => (isTagged(value) ? PARSERS[value[TAG]](value.data as never) : value);

/** An object with its own toJSON() may have private fields, which a copy would lack. LangChain's messages have none. */
function isContainer(value: unknown): value is object {
  if (typeof value !== 'object' || value === null || is.isTypedArray(value) || Error.isError(value)) return false;
  return !('toJSON' in value) || 'lc_serializable' in value || 'lg_name' in value;
}

/** Replaces the innermost values first. It copies only the containers that change, since the graph uses the original. */
function replaced(value: unknown, replace: (value: unknown) => unknown, ancestors: readonly object[] = []): unknown {
  if (!isContainer(value) || ancestors.includes(value)) return replace(value);
  const path = [...ancestors, value];
  const parts: unknown[] =
    Array.isArray(value) || is.isMap(value) || is.isSet(value) ? [...value] : Object.values(value);
  const changed = parts.map((part) => replaced(part, replace, path));
  return replace(changed.every((part, i) => Object.is(part, parts[i])) ? value : withParts(value, changed));
}

function withParts(value: object, changed: unknown[]): unknown {
  if (Array.isArray(value)) return changed;
  if (is.isMap(value)) return new Map(changed as [unknown, unknown][]);
  if (is.isSet(value)) return new Set(changed);
  const copy = Object.fromEntries(Object.keys(value).map((key, i) => [key, changed[i]]));
  return Object.setPrototypeOf(copy, Object.getPrototypeOf(value));
}
