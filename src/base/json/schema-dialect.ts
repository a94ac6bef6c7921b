// Translates the keywords of drafts 4 to 2019-09 and of OpenAPI 3.0 to JSON Schema 2020-12. Most are recognized by their
// form, because many generators declare no dialect.
import { isRecord } from '../is-record.js';
import { compact } from '../objects.js';
import type { Schema } from './schema-keywords.js';

/** In these drafts, a schema with `$ref` has no other constraints. */
const REF_STANDS_ALONE = /json-schema\.org\/draft-0[3-7]\//;
const BESIDE_REF = /^(\$ref|\$defs|definitions|title|description|default)$/;
/** These constrain nothing, but Ajv refuses them or changes its interface for them. */
const IGNORED = /^(\$schema|\$async|\$recursiveAnchor|id)$/;
const BOUNDS = { exclusiveMinimum: 'minimum', exclusiveMaximum: 'maximum' };

/** Translates one schema, but not its subschemas. `dialect`: the `$schema` of the document. */
export function inCurrentDialect(given: Schema, dialect: unknown): Record<string, unknown> {
  const isOnlyRef = '$ref' in given && typeof dialect === 'string' && REF_STANDS_ALONE.test(dialect);
  const kept = Object.entries(given).filter(([name]) => (isOnlyRef ? BESIDE_REF.test(name) : !IGNORED.test(name)));
  const { additionalItems, dependencies, nullable, $recursiveRef, ...schema } = Object.fromEntries(kept);
  if (Array.isArray(schema.items)) {
    if (schema.items.length > 0) schema.prefixItems = schema.items;
    schema.items = additionalItems;
  }
  for (const [exclusive, bound] of Object.entries(BOUNDS))
    if (typeof schema[exclusive] === 'boolean') schema[exclusive] = schema[exclusive] ? schema[bound] : undefined;
  if (isRecord(dependencies)) {
    const entries = Object.entries(dependencies);
    schema.dependentRequired ??= Object.fromEntries(entries.filter(([, one]) => Array.isArray(one)));
    schema.dependentSchemas ??= Object.fromEntries(entries.filter(([, one]) => !Array.isArray(one)));
  }
  if (nullable === true && schema.type !== undefined) schema.type = [...new Set([schema.type, 'null'].flat())];
  if ($recursiveRef !== undefined) schema.$ref ??= $recursiveRef;
  if (typeof schema.$id === 'string' && schema.$id.startsWith('#')) {
    if (/^#\w/.test(schema.$id)) schema.$anchor = schema.$id.slice(1);
    schema.$id = undefined;
  }
  return compact(schema);
}

/** A reference such as '#/items/0', for the translated document. */
export const pointerInCurrentDialect = (pointer: string): string =>
  pointer.replace(/\/items(?=\/\d+(\/|$))/g, '/prefixItems').replace(/\/additionalItems(?=\/|$)/g, '/items');
