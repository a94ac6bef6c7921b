// The schemas of exposed tools obey the rules of clients and model providers, and accept what the capability accepts.
import { z } from 'zod';
import { publishedSchema } from '../../../src/base/json/published-schema.js';
import { checkAgainst, isCheckable } from '../../../src/base/json/schema.js';
import { inputOf, toolOf } from '../../../src/interfaces/api/mcp/tools.js';

const of = (schema: z.ZodType) => publishedSchema(schema, 'input');
const tree: z.ZodType = z.object({ children: z.array(z.lazy(() => tree)) });
const object = (more: object) => ({ type: 'object', ...more });

it.each<[string, Record<string, unknown>, unknown]>([
  ['no schema', {}, { a: 1 }],
  ['a record', of(z.record(z.string(), z.int())), { a: 1 }],
  ['a tuple', of(z.object({ at: z.tuple([z.number(), z.number()]) })), { at: [1, 2] }],
  ['a union', of(z.union([z.object({ a: z.int() }), z.object({ b: z.int() })])), { b: 1 }],
  ['a named schema', of(z.object({ a: z.int() }).meta({ id: 'Named' })), { a: 1 }],
  ['a recursive list', of(z.array(tree)), [{ children: [{ children: [] }] }]],
  ['a recursive object', of(tree), { children: [{ children: [] }] }],
  ['an object with alternatives', object({ anyOf: [{ required: ['a'] }, { required: ['b'] }] }), { b: 1 }],
  ['an array without items', object({ properties: { a: { type: 'array' }, b: true } }), { a: [1], b: 1 }],
  ['draft 7', object({ $schema: 'http://json-schema.org/draft-07/schema#', required: ['a'] }), { a: 1 }],
  ['an invalid schema', object({ properties: { a: { type: 'int' } }, required: null }), { a: 1 }],
  ['a dangling reference', object({ properties: { a: { $ref: '#/$defs/none' } } }), { a: 1 }],
])('%s', (_, schema, value) => {
  const exposed = { name: 'a', description: '', tags: [], parameters: schema, result: schema };
  const { description, inputSchema, outputSchema = {} } = toolOf(exposed);
  expect(description).not.toBe('');
  expect(inputSchema).toMatchObject({ type: 'object', properties: {} });
  expect(Object.keys(inputSchema).join(' ')).not.toMatch(/Of\b|\$ref|\$schema/);
  for (const one of Object.values(inputSchema.properties!)) expect(typeof one).toBe('object');
  JSON.stringify(inputSchema, (_key, one) => {
    if (one?.type === 'array') expect(typeof one.items).toBe('object');
    return one;
  });
  expect([isCheckable(inputSchema), isCheckable(outputSchema)]).toEqual([true, true]);

  const sent = inputSchema.required?.[0] === 'input' ? { input: value } : (value as Record<string, unknown>);
  expect(checkAgainst(inputSchema, sent)).toEqual([]);
  expect(inputOf(exposed, sent)).toEqual(value);
  expect(checkAgainst(outputSchema, { task_id: 't', status: 'completed', result: value })).toEqual([]);
});
