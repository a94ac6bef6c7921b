// The short form of a parameter schema, such as {"repo_url": "str", "pr_number": "int", "draft": "bool?"}. It is
// expanded when an agent joins, so the registry always stores JSON Schema.

import { isRecord } from '../../base/is-record.js';
import { annotationSchema } from './python-types.js';

/** A trailing '?' makes a parameter optional. */
const TYPES: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  str: { type: 'string' },
  int: { type: 'integer' },
  float: { type: 'number' },
  number: { type: 'number' },
  bool: { type: 'boolean' },
  list: { type: 'array' },
  dict: { type: 'object' },
  any: {},
};
export const SHORT_TYPES: readonly string[] = Object.keys(TYPES);

const SCHEMA_TYPES: ReadonlySet<unknown> = new Set([
  'object',
  'array',
  'string',
  'number',
  'integer',
  'boolean',
  'null',
]);
const AMBIGUOUS: ReadonlySet<string> = new Set(['type', 'title', 'description']);
const OBJECT_KEYWORDS: ReadonlySet<string> = new Set([
  'properties',
  'patternProperties',
  'additionalProperties',
  '$defs',
  'not',
  'if',
]);
const LIST_KEYWORDS: ReadonlySet<string> = new Set(['type', 'required', 'enum', 'anyOf', 'oneOf', 'allOf']);

export type JsonSchema = Readonly<Record<string, unknown>>;
export type SchemaResult =
  | { readonly ok: true; readonly schema: Record<string, unknown> }
  | { readonly ok: false; readonly problems: readonly string[] };

/** Converts the short form; a JSON Schema is returned unchanged. `where`: the path prefix for error messages. */
export function parametersSchema(parameters: JsonSchema, where: string): SchemaResult {
  if (isJsonSchema(parameters)) return { ok: true, schema: parameters };
  const properties: [string, JsonSchema][] = [];
  const required: string[] = [];
  const problems: string[] = [];
  for (const [field, type] of Object.entries(parameters)) {
    const short = shortType(type) ?? pythonType(type);
    if (short === undefined) {
      problems.push(
        `${where}.${field}: ${show(type)} is not a type; use one of ${SHORT_TYPES.join(', ')}, with '?' if optional, or an annotation such as List[str]`,
      );
      continue;
    }
    properties.push([field, short.schema]);
    if (!short.optional) required.push(field);
  }
  if (problems.length > 0) return { ok: false, problems };
  const schema = { type: 'object', properties: Object.fromEntries(properties) };
  return { ok: true, schema: required.length === 0 ? schema : { ...schema, required } };
}

/**
 * Whether it is a JSON Schema: it is empty, or has a JSON Schema keyword with the right type of value. "type", "title" and "description" are
 * also common names of parameters, so they only decide if no other field has a short type: {"type": "object"} is a JSON Schema, while
 * {"repo_url": "str", "type": "object"} is a short form with a mistake.
 */
function isJsonSchema(parameters: JsonSchema): boolean {
  const fields = Object.entries(parameters);
  if (fields.length === 0 || fields.some(([field, value]) => isKeyword(field, value))) return true;
  if (fields.some(([field, value]) => !AMBIGUOUS.has(field) && isType(value))) return false;
  return fields.some(([field, value]) =>
    field === 'type' ? SCHEMA_TYPES.has(value) : AMBIGUOUS.has(field) && typeof value === 'string' && !isType(value),
  );
}

/** A word such as 'None' is no evidence: {"type": "string", "default": "None"} is a JSON Schema. */
const isType = (value: unknown): boolean =>
  (shortType(value) ?? (/[[|]/.test(String(value)) ? pythonType(value) : undefined)) !== undefined;

function isKeyword(field: string, value: unknown): boolean {
  if (typeof value === 'string') return field.startsWith('$') && shortType(value) === undefined;
  if (OBJECT_KEYWORDS.has(field) && isRecord(value)) return true;
  if (LIST_KEYWORDS.has(field) && Array.isArray(value)) return true;
  return field === 'additionalProperties' && typeof value === 'boolean';
}

function shortType(value: unknown): { schema: JsonSchema; optional: boolean } | undefined {
  if (typeof value !== 'string') return undefined;
  const optional = value.endsWith('?');
  const name = optional ? value.slice(0, -1) : value;
  return Object.hasOwn(TYPES, name) ? { schema: { ...TYPES[name] }, optional } : undefined;
}

function pythonType(value: unknown): ReturnType<typeof shortType> {
  if (typeof value !== 'string') return undefined;
  const found = annotationSchema(value.replace(/\?$/, ''), (name) => shortType(name)?.schema);
  return found && { schema: found.schema, optional: found.isNullable || value.endsWith('?') };
}

function show(value: unknown): string {
  const text = JSON.stringify(value) ?? String(value);
  return text.length > 40 ? `${text.slice(0, 40)}...` : text;
}
