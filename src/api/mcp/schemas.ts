// Converts the JSON Schemas of capabilities to forms that MCP clients and model providers accept. One schema that they
// reject usually costs the caller every tool of the server. Input is still checked against the original schema.
import type { Tool } from '@modelcontextprotocol/server';
import { SchemaChecks } from '../../base/json/schema.js';

export type Schema = Readonly<Record<string, unknown>>;
type ObjectSchema = Tool['inputSchema'];

/** Anthropic or OpenAI reject these at the top of an input schema. */
const NOT_AT_TOP = ['anyOf', 'oneOf', 'allOf', 'not', 'enum', 'const', '$ref'];
/** Keywords whose value maps names to schemas, and keywords whose value is a schema or a list of them. */
const MAPS = /^(properties|patternProperties|dependentSchemas|\$defs|definitions)$/;
const SUBSCHEMAS = /^(items|prefixItems|contains|(any|one|all)Of|not|if|then|else|(additional|unevaluated)\w+)$/;

const checks = new SchemaChecks();
const isObject = (value: unknown): value is Schema =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** The arguments of a tool are a plain object, so any other input is passed as the argument `input`. */
export const isWrapped = (parameters: Schema): boolean =>
  parameters.type === 'object'
    ? NOT_AT_TOP.some((keyword) => keyword in parameters)
    : Object.keys(parameters).length > 0;

export function inputSchemaOf(parameters: Schema): ObjectSchema {
  if (isWrapped(parameters)) return { ...objectWith('input', parameters), required: ['input'] };
  // OpenAI requires `properties`.
  return { type: 'object', properties: {}, ...portable(parameters, '#') };
}

/** The schema of an object that has `schema` as one property. Definitions stay at the top, where clients seek them. */
export function objectWith(property: string, schema: Schema, others: Readonly<Record<string, Schema>> = {}) {
  const { $defs, ...rest } = portable(schema, `#/properties/${property}`);
  const properties = { ...others, [property]: rest };
  return { type: 'object', properties, ...($defs !== undefined && { $defs }) } as ObjectSchema;
}

/** The schema for use at the pointer `at`. A schema that is not valid in draft 2020-12 becomes one that accepts all. */
function portable({ $schema: _dialect, $id: _id, ...schema }: Schema, at: string): Schema {
  const convert = (given: unknown): unknown => {
    if (Array.isArray(given)) return given.map(convert);
    if (!isObject(given)) return given;
    const entries = Object.entries(given).map(([keyword, value]) => {
      if (keyword === '$ref') return [keyword, String(value).replace(/^#(?=$|\/(?!\$defs\/))/, at)];
      if (!MAPS.test(keyword) || !isObject(value)) return [keyword, SUBSCHEMAS.test(keyword) ? convert(value) : value];
      // The official client accepts only an object as the schema of a property.
      const named = Object.entries(value).map(([name, one]) => [name, isObject(one) ? convert(one) : {}]);
      return [keyword, Object.fromEntries(named)];
    });
    // OpenAI requires `items`.
    const lacksItems = [given.type].flat().includes('array') && !isObject(given.items);
    return { ...Object.fromEntries(entries), ...(lacksItems && { items: {} }) };
  };
  return checks.isValid(schema) ? (convert(schema) as Schema) : {};
}
