// The shorthand for parameter schemas has the expected meaning, and a JSON Schema passes through unchanged.
import { Ajv2020 } from 'ajv/dist/2020.js';
import * as fc from 'fast-check';
import { parametersSchema, SHORT_TYPES } from '../../src/core/registry/short-schema.js';

const values: Record<string, fc.Arbitrary<unknown>> = {
  str: fc.string(),
  int: fc.integer(),
  float: fc.double({ noNaN: true, noDefaultInfinity: true }),
  number: fc.double({ noNaN: true, noDefaultInfinity: true }),
  bool: fc.boolean(),
  list: fc.array(fc.jsonValue()),
  dict: fc.dictionary(fc.string(), fc.jsonValue(), { noNullPrototype: true }),
  any: fc.jsonValue(),
};
/** A value that is not of the type, for every type but 'any'. */
const wrong: Record<string, unknown> = { str: 1, int: 1.5, float: 'x', number: 'x', bool: 'true', list: {}, dict: [] };

// ajv itself fails on a field with this name.
const fieldName = fc.string({ minLength: 1, maxLength: 12 }).filter((name) => name !== '__proto__');
const shortForm = fc.dictionary(fieldName, fc.tuple(fc.constantFrom(...SHORT_TYPES), fc.boolean()), {
  minKeys: 1,
  maxKeys: 6,
  noNullPrototype: true,
});
const asText = (form: Record<string, [string, boolean]>) =>
  Object.fromEntries(Object.entries(form).map(([field, [type, optional]]) => [field, optional ? `${type}?` : type]));

function schemaOf(parameters: Record<string, unknown>): Record<string, unknown> {
  const answer = parametersSchema(parameters, 'parameters');
  if (!answer.ok) throw new Error(answer.problems.join('; '));
  return answer.schema;
}
const ajv = new Ajv2020({ strict: false, ownProperties: true });
const validator = (schema: object) => ajv.compile(schema);

describe('the short form', () => {
  it('converts the standard example to a JSON Schema', () => {
    expect(schemaOf({ repo_url: 'str', pr_number: 'int', draft: 'bool?' })).toEqual({
      type: 'object',
      properties: { repo_url: { type: 'string' }, pr_number: { type: 'integer' }, draft: { type: 'boolean' } },
      required: ['repo_url', 'pr_number'],
    });
  });

  it('accepts input that has every required field with the right type', async () => {
    const withValues = shortForm.chain((form) =>
      fc.tuple(
        fc.constant(form),
        fc.record(Object.fromEntries(Object.entries(form).map(([field, [type]]) => [field, values[type]!]))),
        fc.boolean(),
      ),
    );
    await fc.assert(
      fc.property(withValues, ([form, input, sparse]) => {
        const given = Object.fromEntries(Object.entries(input).filter(([field]) => !(sparse && form[field]![1])));
        expect(validator(schemaOf(asText(form)))(given)).toBe(true);
      }),
    );
  });

  it('rejects input with a missing required field or a wrong type', async () => {
    await fc.assert(
      fc.property(shortForm, fc.gen(), (form, draw) => {
        const valid = validator(schemaOf(asText(form)));
        const good = Object.fromEntries(
          Object.entries(form).map(([field, [type]]) => [field, draw(() => values[type]!)]),
        );
        for (const [field, [type, optional]] of Object.entries(form)) {
          const { [field]: _, ...without } = good;
          expect(valid(without)).toBe(optional);
          if (type !== 'any') expect(valid({ ...good, [field]: wrong[type] })).toBe(false);
        }
      }),
      { numRuns: 50 },
    );
  });

  it('names every invalid field', () => {
    expect(
      parametersSchema({ a: 'strr', b: 'int', c: 3, type: 'object', d: 'int??' }, 'capabilities[2].parameters'),
    ).toEqual({
      ok: false,
      problems: ['a: "strr"', 'c: 3', 'type: "object"', 'd: "int??"'].map((start) =>
        expect.stringContaining(`capabilities[2].parameters.${start}`),
      ),
    });
  });

  it.each([
    [{ type: 'str' }],
    [{ title: 'str', description: 'str?' }],
    [{ required: 'bool', properties: 'dict', enum: 'list', $ref: 'str' }],
  ])('treats %j as parameters that are merely named like keywords', (form) => {
    expect(schemaOf(form)).toMatchObject({ type: 'object', properties: expect.any(Object) });
  });
});

describe('a Python annotation', () => {
  it.each([
    ['List[str]', ['a'], [1]],
    ['typing.List', [1], {}],
    ['dict[str, List[int]]', { a: [1] }, { a: ['b'] }],
    ['Dict[str, Any]', { a: null }, []],
    ['List[Optional[int]]', [1, null], null],
    ['Union[int, list[str | bool]]', ['a', true], 'a'],
  ])('%s is a required parameter', (type, good, bad) => {
    const valid = validator(schemaOf({ value: type }));
    expect([{ value: good }, { value: bad }, {}].map((input) => valid(input))).toEqual([true, false, false]);
  });

  it.each(['Optional[int]', 'int | None', 'Union[None, int]'])('%s may be null or absent', (type) => {
    const valid = validator(schemaOf({ value: type }));
    expect([1, null, undefined, 'a'].map((value) => valid({ value }))).toEqual([true, true, true, false]);
  });

  it('is not mistaken for the description of a JSON Schema', () => {
    expect(schemaOf({ description: 'Optional[str]', files: 'List[str]' })).toMatchObject({ required: ['files'] });
  });

  it.each([
    'List[',
    'List[]',
    'List[str]]',
    'List[Foo]',
    'Dict[str]',
    'int |',
    `${'List['.repeat(9999)}int${']'.repeat(9999)}`,
  ])('is refused if it is malformed (%#)', (type) =>
    expect(parametersSchema({ value: type }, 'parameters').ok).toBe(false),
  );
});

describe('a JSON Schema', () => {
  it.each([
    [{ type: 'string', default: 'None' }],
    [{}],
    [{ type: 'object' }],
    [{ type: 'number' }],
    [{ type: ['object', 'null'] }],
    [{ type: 'object', properties: { a: { type: 'string' } }, required: ['a'], additionalProperties: false }],
    [{ $ref: '#/$defs/a', $defs: { a: { type: 'string' } } }],
    [{ anyOf: [{ type: 'string' }, { type: 'number' }] }],
    [{ description: 'Whatever you like' }],
    [{ title: 'any', properties: {} }],
    [{ additionalProperties: false }],
  ])('is unchanged: %j', (schema) => {
    expect(schemaOf(schema)).toBe(schema);
  });

  it('is the output of the short form, so conversion is idempotent', async () => {
    await fc.assert(
      fc.property(shortForm, (form) => {
        const once = schemaOf(asText(form));
        expect(schemaOf(once)).toBe(once);
      }),
    );
  });
});
