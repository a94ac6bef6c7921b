// Converts the JSON Schemas of capabilities to forms that MCP clients and model providers accept. One schema that they
// reject usually costs the caller every tool of the server. Input is still checked against the original schema.

import type { Tool } from '@modelcontextprotocol/server';
import { isRecord } from '../../../base/is-record.js';
import { enforceable } from '../../../base/json/enforceable-schema.js';
import { intendedAtTop } from '../../../base/json/intended-schema.js';
import { isCheckable } from '../../../base/json/schema.js';
import { mapKeyword, mapSchema, type Schema } from '../../../base/json/schema-keywords.js';

type ObjectSchema = Tool['inputSchema'];

/** Anthropic or OpenAI reject these at the top of an input schema. */
const NOT_AT_TOP = ['anyOf', 'oneOf', 'allOf', 'not', 'enum', 'const', '$ref'];

/** The arguments of a tool are a plain object, so any other input is passed as the argument `input`. */
export function isWrapped(parameters: Schema): boolean {
  const top = intendedAtTop(parameters);
  return top.type === 'object' ? NOT_AT_TOP.some((keyword) => keyword in top) : Object.keys(top).length > 0;
}

export function inputSchemaOf(parameters: Schema): ObjectSchema {
  if (isWrapped(parameters)) return { ...objectWith('input', parameters), required: ['input'] };
  // OpenAI requires `properties`.
  return { type: 'object', properties: {}, ...portable(intendedAtTop(parameters), '#') };
}

/** The schema of an object that has `schema` as one property. Definitions stay at the top, where clients seek them. */
export function objectWith(property: string, schema: Schema, others: Readonly<Record<string, Schema>> = {}) {
  const { $defs, ...rest } = portable(schema, `#/properties/${property}`);
  const properties = { ...others, [property]: rest };
  return { type: 'object', properties, ...($defs !== undefined && { $defs }) } as ObjectSchema;
}

/** The schema for use at the pointer `at`. One that no validator can use is not listed, for the sake of other tools. */
function portable(given: Schema, at: string): Schema {
  if (!isCheckable(given)) return {};
  return mapSchema(enforceable(given).schema, (part) => {
    const schema = { ...part };
    if (typeof part.$ref === 'string') schema.$ref = part.$ref.replace(/^#(?=$|\/(?!\$defs\/))/, at);
    // The official client accepts only an object as the schema of a property, and divides in floating point.
    if ('properties' in part)
      schema.properties = mapKeyword('properties', part.properties, (one) => (isRecord(one) ? one : {}));
    if (!Number.isInteger(part.multipleOf)) delete schema.multipleOf;
    // OpenAI requires `items`.
    if ([part.type].flat().includes('array') && !isRecord(part.items)) schema.items = {};
    return schema;
  });
}
