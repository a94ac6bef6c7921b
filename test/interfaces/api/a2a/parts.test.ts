// How the parts of a message become the input of a capability.
import { Part } from '@a2a-js/sdk';
import * as fc from 'fast-check';
import { z } from 'zod';
import { partsOf, valueFrom } from '../../../../src/interfaces/api/a2a/parts.js';

const read = (schema: z.ZodType | undefined, parts: readonly object[]): unknown =>
  valueFrom(parts.map(Part.fromJSON), schema && z.toJSONSchema(schema));
const review = z.object({ diff: z.string(), tone: z.string().optional(), depth: z.number().optional() });
const pair = z.object({ from: z.string(), to: z.string() });
const file = { raw: 'aGk=', filename: 'a.txt', mediaType: 'text/plain' };

it.each<[string, z.ZodType | undefined, object[], unknown]>([
  ['text without a schema', undefined, [{ text: 'a' }, { text: '1' }], 'a\n1'],
  ['text for a string', z.string(), [{ text: '{}' }], '{}'],
  ['text for the only required string', review, [{ text: 'a' }], { diff: 'a' }],
  ['text beside data', pair, [{ text: 'b' }, { data: { from: 'a' } }], { from: 'a', to: 'b' }],
  ['JSON text with the fields', pair, [{ text: '{"from":"a","to":"b"}' }], { from: 'a', to: 'b' }],
  ['other JSON text', review, [{ text: '{"name":"x"}' }], { diff: '{"name":"x"}' }],
  ['JSON text for a union', z.int().nullable(), [{ text: '2' }], 2],
  ['JSON text for a union of objects', z.union([pair, review]), [{ text: '{"diff":"a"}' }], { diff: 'a' }],
  ['JSON text for a record', z.record(z.string(), z.int()), [{ text: '{"a":1}' }], { a: 1 }],
  ['text for a nullable string', z.object({ diff: z.string().nullable() }), [{ text: 'a' }], { diff: 'a' }],
  ['other text, for the schema to refuse', z.boolean(), [{ text: 'yes' }], 'yes'],
  ['JSON text for an array', z.array(z.number()), [{ text: '[1]' }], [1]],
  [
    'files',
    undefined,
    [{ text: 'a' }, file, { url: 'https://files.example/b' }],
    { text: 'a', files: [{ name: 'a.txt', type: 'text/plain', base64: 'aGk=' }, { url: 'https://files.example/b' }] },
  ],
])('reads %s', (_, schema, parts, expected) => {
  expect(read(schema, parts)).toEqual(expected);
});

it.each<[string, z.ZodType | undefined, object[]]>([
  ['text that two fields could take', pair, [{ text: 'a' }]],
  ['text whose field is in the data', undefined, [{ text: 'a' }, { data: { text: 'b' } }]],
  ['a file without a field', review, [{ text: 'a' }, file]],
  ['two arrays', undefined, [{ data: [1] }, { data: [2] }]],
  ['one field in two data parts', undefined, [{ data: { a: 1 } }, { data: { a: 2 } }]],
])('refuses %s instead of dropping it', (_, schema, parts) => {
  expect(() => read(schema, parts)).toThrow(expect.objectContaining({ name: 'ContentTypeNotSupportedError' }));
});

it('reads back every value that it has written', async () => {
  const values = fc.jsonValue().filter((value) => value !== null);
  await fc.assert(fc.property(values, (value) => void expect(valueFrom(partsOf(value), undefined)).toEqual(value)));
});
