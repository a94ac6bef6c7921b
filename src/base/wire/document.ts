// Adds the aliases to the schemas of the OpenAPI document.

import { z } from 'zod';
import { mapValues } from '../objects.js';
import { ENVELOPE_TYPES, envelopeFields } from './envelope.js';
import { ACTING_AGENT, type BodyAliases, fieldOf, REQUEST_ALIASES } from './requests.js';
import { RESPONSE_ALIASES, type ResponseAliases } from './responses.js';

export interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly [keyword: string]: unknown;
}

/** `schemas`: the components of the document, by name. */
export function documentAliases(schemas: Readonly<Record<string, Schema>>): Record<string, Schema> {
  const result = { ...schemas };
  for (const [name, table] of Object.entries(REQUEST_ALIASES)) result[name] = ofRequest(table, schemas[name]!);
  for (const [name, table] of Object.entries(RESPONSE_ALIASES)) result[name] = ofResponse(table, schemas[name]!);
  const response = schemas.AgentResponse!;
  const message = { ...messageFields(), type: { type: 'string', const: 'response' }, response: { type: 'object' } };
  result.AgentResponse = { ...response, properties: { ...response.properties, ...message } };
  return result;
}

function messageFields(): Record<string, Schema> {
  const fields = z.toJSONSchema(z.object(envelopeFields), { io: 'input' }).properties as Record<string, Schema>;
  const description = 'Only in a coordination message.';
  return mapValues(fields, (field) => ({ ...field, description }));
}

function or(schema: Schema, type: string): Schema {
  const { description, ...rest } = schema;
  if (rest.type === type || rest.anyOf?.some((one) => one.type === type)) return schema;
  // An empty schema already accepts every type.
  if (Object.values(rest).every((keyword) => keyword === undefined)) return schema;
  return { description, default: rest.default, anyOf: [...(rest.anyOf ?? [rest]), { type }] };
}

/** The schema of a request's body with its aliases. */
export function ofRequest(body: BodyAliases, schema: Schema): Schema {
  const { aliases = {}, widened = {}, nested = {}, lists = {}, constants = {}, envelope, derived } = body;
  const { required = [] } = schema;
  const properties = { ...schema.properties };
  for (const [name, table] of Object.entries(nested)) properties[name] = ofRequest(table, properties[name]!);
  for (const [name, { type }] of Object.entries(widened)) properties[name] = or(properties[name]!, type);
  for (const [name, table] of Object.entries(lists)) {
    const items = ofRequest(table, properties[name]!.items!);
    properties[name] = { ...properties[name], items: table.named ? or(items, 'string') : items };
  }
  for (const [name, value] of Object.entries(constants))
    properties[name] = value === null ? { type: 'null' } : { type: 'string', const: value };
  const replacedBy = new Map(derived?.fields.map((field) => [field, derived.with]));
  if (envelope !== undefined) {
    Object.assign(properties, messageFields());
    const own = properties.type;
    if (envelope !== 'any')
      properties.type = { ...own, type: 'string', enum: [...((own?.enum as string[] | undefined) ?? []), envelope] };
    for (const type of envelope === 'any' ? ENVELOPE_TYPES : [envelope])
      properties[type] = {
        type: 'object',
        description: `The body, in a coordination message with \`source\` and the \`type\` \`${type}\`.`,
      };
    for (const name of required) if (name !== 'type') replacedBy.set(name, envelope === 'any' ? 'source' : envelope);
  }
  for (const [name, alias] of Object.entries(aliases)) {
    const field = fieldOf(alias);
    // Without nested schemas, whose references would not resolve in the document.
    const own =
      typeof alias === 'string' ? properties[field] : { type: z.toJSONSchema(alias.schema, { io: 'input' }).type };
    const description = `An alias of ${field === ACTING_AGENT ? 'the header ' : ''}\`${field}\`.`;
    properties[name] = { ...own, default: undefined, description };
    replacedBy.set(field, name);
  }
  for (const [name, property] of Object.entries(properties)) {
    if (!required.includes(name)) {
      if (property.$ref === undefined) properties[name] = or(property, 'null');
    } else if (replacedBy.has(name)) {
      const description = `${property.description ?? ''} Required without \`${replacedBy.get(name)}\`.`.trim();
      properties[name] = { ...property, description };
    }
  }
  const always = required.filter((name) => !replacedBy.has(name));
  return { ...schema, properties, required: always.length === 0 ? undefined : always };
}

function ofResponse({ aliases = {}, lists = {} }: ResponseAliases, schema: Schema): Schema {
  // A referenced schema has its own entry.
  if (schema.properties === undefined) return schema;
  const properties = { ...schema.properties };
  for (const [name, alias] of Object.entries(aliases))
    properties[name] =
      typeof alias === 'string'
        ? { ...properties[alias], description: `An alias of \`${alias}\`.` }
        : { type: 'object', description: `\`${alias.of}\` as an object, if it was sent as one.` };
  for (const [name, table] of Object.entries(lists))
    properties[name] = { ...properties[name], items: ofResponse(table, properties[name]!.items!) };
  return { ...schema, properties };
}
