import * as fc from 'fast-check';
import { enforceable } from '../../src/base/json/enforceable-schema.js';
import { compileSchema, isUnchecked } from '../../src/base/json/schema.js';

const check = (schema: unknown, payload: unknown) => compileSchema(JSON.stringify(schema))(payload);

it('isolates schemas with the same id', () => {
  expect(check({ $id: 'input', type: 'string' }, 7)).toEqual(['must be string']);
  expect(check({ $id: 'input', type: 'number' }, 7)).toEqual([]);
});

const draft = (number: number) => ({ $schema: `http://json-schema.org/draft-0${number}/schema#` });
const text = { type: 'string' };

it.each<[string, object, unknown, unknown]>([
  ['draft 7', { ...draft(7), type: 'number' }, 1, 'lots'],
  ['a bound of draft 4', { ...draft(4), id: 'a', minimum: 1, exclusiveMinimum: true }, 2, 1],
  ['a tuple of draft 7', { items: [text, { $ref: '#/items/0' }], additionalItems: false }, ['a', 'b'], ['a', 1]],
  [
    'only the reference in draft 7',
    { ...draft(7), $ref: '#/definitions/a', maxLength: 0, definitions: { a: text } },
    'a',
    1,
  ],
  ['dependencies', { dependencies: { a: ['b'] } }, { a: 1, b: 1 }, { a: 1 }],
  ['nullable', { ...text, nullable: true }, null, 1],
  ['an anchor', { $ref: '#a', definitions: { a: { $id: '#a', ...text } } }, 'a', 1],
  [
    'a repeated id',
    { prefixItems: [{ $id: 'A', ...text }, { $id: 'A', ...text }, { $ref: 'A' }] },
    ['a'],
    ['a', 'b', 1],
  ],
  ['a pattern that is invalid with the flag u', { pattern: '^[\\w-.]+\\:$' }, 'a-b.c:', 'a b:'],
  [
    "older keywords in OpenAPI's components",
    {
      $ref: '#/components/schemas/List',
      components: {
        schemas: {
          List: { items: { $ref: '#/components/schemas/Item' } },
          Item: { minimum: 0, exclusiveMinimum: true },
        },
      },
    },
    [1],
    [0],
  ],
  [
    'unique items in a long list',
    { uniqueItems: true },
    Array.from({ length: 20_000 }, (_, id) => ({ id })),
    [
      { a: 1, b: 2 },
      { b: 2, a: 1 },
    ],
  ],
  ['a decimal step', { multipleOf: 0.01 }, 19.99, 19.995],
  ['a schema that asks for a promise', { $async: true, ...text }, 'a', 1],
])('enforces %s', (_, schema, valid, invalid) => {
  expect([enforceable(schema).unenforced, check(schema, valid)]).toEqual([[], []]);
  expect(check(schema, invalid)).toEqual([expect.stringContaining('must')]);
});

it.each([
  ['#/minLength', { minLength: -1 }],
  ['#/pattern', { pattern: '\\Aa\\Z' }],
  ['#/$ref', { $ref: '#/$defs/none' }],
  ['#/not/pattern', { not: { pattern: '(' } }],
  ['#/oneOf/0/type', { oneOf: [{ type: 'int' }, text] }],
])('reports a faulty %s, and enforces the rest', (keyword, faulty) => {
  const schema = { ...text, ...faulty };
  expect([enforceable(schema).unenforced, check(schema, 'a')]).toEqual([[keyword], []]);
  expect(check(schema, 7)).toEqual(['must be string']);
});

it('refuses a payload whose check cannot finish, and checks the next ones', () => {
  const slow = compileSchema(JSON.stringify({ pattern: '^(a+)+$' }));
  expect(slow(`${'a'.repeat(60)}!`)).toEqual([expect.stringContaining('could not be checked')]);
  expect([slow('a'), slow('b')]).toEqual([[], [expect.stringContaining('must match')]]);
});

it('lists only the first problem of a large payload', () => {
  expect(check({ items: text }, [1, 2])).toHaveLength(2);
  expect(check({ items: text }, Array(10_000).fill(1))).toEqual(['0 must be string']);
});

it('compiles a schema whatever values its keywords have', async () => {
  const names =
    'type enum required items prefixItems properties patternProperties dependencies not oneOf if then pattern format nullable id $ref $defs minimum exclusiveMinimum multipleOf uniqueItems contains maxContains';
  const { schema } = fc.letrec((tie) => ({
    schema: fc.dictionary(fc.constantFrom(...names.split(' ')), tie('value'), { maxKeys: 4 }),
    value: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom<unknown>(null, true, false, -1, 2, 'string', '(', '#/none'),
      tie('schema'),
      fc.array(tie('value'), { maxLength: 2 }),
    ),
  }));
  await fc.assert(
    fc.property(schema, (one) => !isUnchecked(check(one, {}))),
    { numRuns: 300 },
  );
});
