// Applies JSON Schemas to values that are known only in part, because they contain templates. Where a schema is too
// complex to follow, everything is accepted: the agent validates its input again when the task runs.
import { isRecord } from '../../base/is-record.js';
import { unknownName } from '../../base/validation/closest.js';
import type { JsonSchema } from '../../core/registry/short-schema.js';

const asSchema = (value: unknown): JsonSchema => (isRecord(value) ? value : {});
const own = (object: unknown, key: string): unknown =>
  isRecord(object) && Object.hasOwn(object, key) ? object[key] : undefined;

/** With one of these keywords, a schema may declare fields outside of `properties`. */
const OPEN = ['patternProperties', 'allOf', 'anyOf', 'oneOf', 'if', '$ref', 'dependentSchemas'];

/** The declared fields of an object. undefined: it may have any. */
export function fieldsOf(schema: JsonSchema): readonly string[] | undefined {
  const isOpen = Boolean(schema.additionalProperties) || OPEN.some((keyword) => keyword in schema);
  return isOpen || !isRecord(schema.properties) ? undefined : Object.keys(schema.properties);
}

/** The types that a value may have, with 'integer' as 'number'. undefined: any. */
export function typesOf(schema: JsonSchema): readonly unknown[] | undefined {
  const { type } = schema;
  return type === undefined ? undefined : [type].flat().map((one) => (one === 'integer' ? 'number' : one));
}

/** The schema of a field or an item. */
export function schemaOfPart(schema: JsonSchema, key: string): JsonSchema {
  if (schema.type !== 'array') return asSchema(own(schema.properties, key));
  return 'prefixItems' in schema ? {} : asSchema(schema.items);
}

/** The schema of the value at a path, or the reason why the path never has a value. */
export function schemaAt(root: JsonSchema, path: readonly string[]): JsonSchema | string {
  let schema = root;
  for (const key of path) {
    const fields = fieldsOf(schema);
    if (fields?.includes(key) === false) return unknownName(key, fields);
    if (schema.type === 'array' && !/^(\d+|length)$/.test(key)) return "a list has only 'length' and positions from 0";
    if (typesOf(schema)?.every((type) => type !== 'object' && type !== 'array'))
      return `a value of type ${schema.type} has no field '${key}'`;
    schema = schema.type === 'array' && key === 'length' ? { type: 'integer' } : schemaOfPart(schema, key);
  }
  return schema;
}

const hasTemplate = (value: unknown): boolean => JSON.stringify(value).includes('${');

/** A schema that checks the literal parts of `value` like `given`, and accepts any result of its templates. */
export function ignoringTemplates(given: unknown, value: unknown): unknown {
  if (!isRecord(given) || !hasTemplate(value)) return given;
  if (typeof value === 'string') return true;
  const { type, required, minItems, maxItems, $defs, definitions } = given;
  const alternatives = given.anyOf ?? given.oneOf;
  const each = (schemas: unknown) =>
    Array.isArray(schemas) ? schemas.map((schema) => ignoringTemplates(schema, value)) : undefined;
  const kept = { type, required, minItems, maxItems, $defs, definitions };
  const combined = { ...kept, anyOf: each(alternatives), allOf: each(given.allOf) };
  if (Array.isArray(value))
    return { ...combined, prefixItems: value.map((item) => ignoringTemplates(schemaOfPart(given, '0'), item)) };
  const others = 'patternProperties' in given ? true : (given.additionalProperties ?? true);
  const properties = Object.entries(value as object).map(([key, inner]) => [
    key,
    ignoringTemplates(own(given.properties, key) ?? others, inner),
  ]);
  return { ...combined, properties: Object.fromEntries(properties) };
}
