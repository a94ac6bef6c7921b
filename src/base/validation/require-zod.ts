// Checks that a schema is a zod 4 schema. Any other kind would fail later with an obscure error.

import { NotSupported } from '../errors/errors.js';
import { propertyOf } from '../errors/record.js';

const INSTALL = "Install it with 'npm install zod@4', and define the schema with that version";

/** Throws NOT_SUPPORTED with a message that names the kind of schema and the fix. */
export function requireZod(schema: unknown, what: string): void {
  if (schema === undefined || propertyOf(schema, '_zod') !== undefined) return;
  const [is, instead] = kindOf(schema);
  throw NotSupported(`${what} is ${is}, but must be a zod 4 schema`, instead);
}

function kindOf(schema: unknown): readonly [string, string] {
  const vendor = propertyOf(propertyOf(schema, '~standard'), 'vendor');
  if (propertyOf(schema, '_def') !== undefined && (vendor === undefined || vendor === 'zod'))
    return [
      'a zod 3 schema',
      `${INSTALL}; to keep zod 3 as well, install zod 4 under an alias: 'npm install zod4@npm:zod@4'`,
    ];
  if (typeof vendor === 'string') return [`a schema from ${vendor}`, INSTALL];
  if (typeof schema === 'function')
    return ['a function or a class', 'Describe its fields: z.object({ name: z.string() })'];
  if (typeof schema !== 'object' || schema === null)
    return [`'${String(schema)}'`, 'Write z.object({ name: z.string() })'];
  const fields = Object.values(schema);
  if (fields.length > 0 && fields.every((field) => propertyOf(field, '_zod') !== undefined))
    return ['an object of schemas', 'Wrap it in z.object()'];
  if (['$schema', 'type', 'properties', '$ref', 'anyOf', 'oneOf', 'allOf'].some((name) => name in schema))
    return ['a JSON Schema', 'Convert it with z.fromJSONSchema(schema)'];
  return ['an unrecognized object', 'Write z.object({ name: z.string() })'];
}
