// The form's invariant, without a browser: it sends the value that it displays, or it objects.
import * as fc from 'fast-check';
import { z } from 'zod';
import { publishedSchema } from '../../../src/base/json/published-schema.js';
import { compileSchema } from '../../../src/base/json/schema.js';
import { type Field, read, textOf } from '../../../src/interfaces/dashboard/form/model.js';
import { messageText } from '../../../src/interfaces/dashboard/form/values.js';

const filled = (schema: z.ZodType, typed: Record<string, string>, start?: unknown) =>
  read(publishedSchema(schema, 'input'), { start, typed: new Map(Object.entries(typed)) });
const one = (field: z.ZodType, text: string) => {
  const { value, problems } = filled(z.object({ a: field }), { a: text });
  return problems.size === 0 ? value : problems.get('a');
};

it.each<[string, z.ZodType, string, unknown]>([
  ['an emptied string with a default', z.string().default('ops@shop.test'), '', { a: '' }],
  ['an emptied nullable number', z.number().nullable().default(5), '', { a: null }],
  ['an emptied list', z.array(z.string()).default(['ops']), '', { a: [] }],
  ['an empty required string', z.string(), '', 'This field is required.'],
  ['an empty required field that may be null', z.number().nullable(), '', 'This field is required.'],
  ['an emptied optional field', z.number().optional(), '', {}],
  ['an emptied number with a default', z.number().default(5), '', expect.stringContaining('the default 5')],
  ['an emptied address', z.email().default('ops@shop.test'), '', expect.stringContaining('does not match')],
  ['a long integer', z.number(), '1234567890123456789', expect.stringContaining('too many digits')],
  ['a long integer in JSON', z.unknown(), '[1234567890123456789]', expect.stringContaining('more digits')],
  ['a repeated name', z.looseObject({}), '{"b":1,"b":2}', expect.stringContaining('twice')],
  ['1-2', z.number().optional(), '1-2', 'This is not a number.'],
  ['5-', z.number().optional(), '5-', 'This is not a number.'],
  ['digits in a nullable string', z.string().nullable(), '12345', { a: '12345' }],
  ['a number out of range', z.number().max(100).nullable(), '500', '500 is greater than 100.'],
  ['a converted number out of range', z.coerce.number().max(100), '500', '500 is greater than 100.'],
  ['a nested violation', z.object({ b: z.array(z.int()) }), '{"b":[1.5]}', expect.stringMatching(/^b\.0: /)],
  ['.5', z.number(), '.5', { a: 0.5 }],
  ['05', z.int(), '05', { a: 5 }],
  ['cents', z.number().multipleOf(0.01), '19.99', { a: 19.99 }],
  ['a string that looks like another choice', z.literal([7, '7']), '"7"', { a: '7' }],
])('reads %s', (_, field, text, expected) => {
  expect(one(field, text)).toEqual(expected);
});

it('follows the references and nullable types that Pydantic writes', () => {
  const schema = {
    $defs: { Mode: { enum: ['fast', 'whole'], type: 'string' } },
    properties: {
      mode: { $ref: '#/$defs/Mode', default: 'whole' },
      cc: { anyOf: [{ type: 'string' }, { type: 'null' }] },
    },
  };
  expect(read(schema, { typed: new Map([['cc', 'true']]) }).value).toEqual({ mode: 'whole', cc: 'true' });
});

it('names the defaults that the receiver adds inside JSON', () => {
  const schema = z.object({ shipping: z.object({ fee: z.number().default(5) }) });
  expect(filled(schema, { shipping: '{}' }).defaults).toEqual(['shipping.fee = 5']);
});

it('objects if a removed part of a JSON field would return as a default', () => {
  const ship = z.object({ city: z.string(), fee: z.number().default(5) }).default({ city: 'Ulm', fee: 5 });
  const problemWith = (text: string) => filled(z.object({ ship }), { ship: text }).problems.get('ship');
  expect(problemWith('{"city":"Ulm"}')).toMatch(/^ship\.fee was removed.*the default 5/);
  expect(problemWith('{"city":"Ulm","fee":0}')).toBeUndefined();
});

it('sends no value for an optional answer only if no default would replace it', () => {
  const answer = z.object({ cc: z.string().optional() });
  const emptied = (schema: z.ZodType) => read(publishedSchema(schema, 'input'), { typed: new Map([['cc', '']]) }, true);
  expect(emptied(answer.optional()).value).toBeUndefined();
  expect(emptied(answer.default({ cc: 'ops' })).value).toEqual({});
});

it('indents a message only if that keeps its numbers', () => {
  const exact = ['{"id":1234567890123456789}', '{"usd":0.12345678901234567890123}', '<b>'];
  expect(['{"a":1}', ...exact].map(messageText)).toEqual(['{\n  "a": 1\n}', ...exact]);
});

describe('for generated schemas and edits', () => {
  const BASES: readonly [z.ZodType, unknown][] = [
    [z.string(), 'two\nlines'],
    [z.string().min(2).max(6), '007'],
    [z.number(), 2.5],
    [z.int().min(0).max(100), 5],
    [z.boolean(), true],
    [z.enum(['a', '7', 'null']), '7'],
    [z.array(z.number()), [1]],
    [z.union([z.string(), z.number()]), '12'],
    [z.unknown(), { b: null }],
  ];
  const field = fc
    .record({ base: fc.constantFrom(...BASES), isNullable: fc.boolean(), presence: fc.nat(2) })
    .map(({ base: [base, example], isNullable, presence }): z.ZodType => {
      const type = isNullable ? base.nullable() : base;
      return [type, type.optional(), type.default(example)][presence]!;
    });
  const name = fc.constantFrom('a', 'b', 'c/d', 'e f', 'é');
  const schemas = fc.dictionary(name, field, { minKeys: 1, maxKeys: 3 }).map((shape) => z.looseObject(shape));
  const text = fc.oneof(
    fc.constantFrom('', '', ' ', 'a', '7', '05', '.5', 'true', 'null', '[]', '[2]', '"7"', '5-', '{'),
    fc.stringMatching(/^-?\d{1,22}(\.\d{1,20})?$/),
    fc.string({ maxLength: 6 }),
  );

  /** A decimal number without its insignificant zeros. This comparison does not use floating point. */
  const exactly = (digits: string): string =>
    digits
      .replace(/^\+/, '')
      .replace(/(\.\d*?)0*$/, '$1')
      .replace(/\.$/, '')
      .replace(/^(-?)0*/, '$1')
      .replace(/^-$/, '');
  const inFull = (number: number): string =>
    number.toLocaleString('en', { useGrouping: false, maximumSignificantDigits: 21 });

  /** Whether a person who reads this text in this control would expect this value. */
  function isDisplayed({ kind }: Field, shown: string, value: unknown): boolean {
    if ((kind === 'string' ? shown : shown.trim()) === '')
      return [undefined, 'null', '""', '[]'].includes(JSON.stringify(value));
    if (kind === 'string') return value === shown;
    if (typeof value === 'number' && !/e/i.test(shown)) return exactly(inFull(value)) === exactly(shown.trim());
    return value === shown || JSON.stringify(JSON.parse(shown)) === JSON.stringify(value);
  }

  it('the receiver gets what the form displays', async () => {
    let sent = 0;
    await fc.assert(
      fc.property(schemas, fc.dictionary(name, text), (schema, typed) => {
        const { fields, value, problems } = filled(schema, typed);
        if (problems.size > 0) return;
        sent += 1;
        // As the handler receives it: through JSON and the schema, which adds its defaults.
        const received = schema.parse(JSON.parse(JSON.stringify(value))) as Record<string, unknown>;
        const draft = { typed: new Map(Object.entries(typed)) };
        const wrong = fields!.filter((each) => !isDisplayed(each, textOf(each, draft), received[each.name]));
        expect(wrong.map((each) => [each.name, textOf(each, draft), received[each.name]])).toEqual([]);
      }),
      { numRuns: 1000 },
    );
    expect(sent).toBeGreaterThan(200);
  });

  it('a correction keeps every field that was not edited, and objects exactly when the server would', async () => {
    const starts = fc.dictionary(name, fc.oneof(text, fc.jsonValue({ maxDepth: 1 }), fc.constantFrom(5, [1])));
    await fc.assert(
      fc.property(schemas, starts, (schema, given) => {
        const start = JSON.parse(JSON.stringify(given));
        const { value, problems, isComplete } = filled(schema, {}, start);
        if (!isComplete) return expect([...problems.values()]).toContain('This field is required.');
        for (const [key, kept] of Object.entries(start)) expect(Object(value)[key]).toEqual(kept);
        const check = compileSchema(JSON.stringify(publishedSchema(schema, 'input')));
        expect(problems.size > 0).toBe(check(value).length > 0);
      }),
      { numRuns: 150 },
    );
  });
});
