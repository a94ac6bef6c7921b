// A published schema accepts whatever its zod schema accepts or returns, in Muster's validator and in a client's.
import { Ajv2020 } from 'ajv/dist/2020.js';
import addFormats from 'ajv-formats';
import * as fc from 'fast-check';
import { z } from 'zod';
import { enforceable } from '../../src/base/json/enforceable-schema.js';
import { publishedSchema } from '../../src/base/json/published-schema.js';
import { compileSchema } from '../../src/base/json/schema.js';
import { textPart, valueFrom } from '../../src/interfaces/api/a2a/parts.js';
import { objectWith } from '../../src/interfaces/api/mcp/schemas.js';
import { inputOf } from '../../src/interfaces/api/mcp/tools.js';
import { fieldsOf } from '../../src/interfaces/dashboard/form/model.js';

/** A schema, and values that it probably accepts. */
type Sample = readonly [schema: z.ZodType, values: readonly unknown[]];

const tree: z.ZodType = z.object({ children: z.array(z.lazy(() => tree)) });
const named = z.string().regex(/^a$/i).meta({ id: 'Named' });
const LEAVES: readonly (() => Sample)[] = [
  () => [z.string().min(2).max(3), ['ab', '😀', '😀😀😀']],
  () => [z.string().trim().min(1).max(2), [' ab ']],
  () => [z.string().min(2).trim(), ['  ']],
  () => [z.string().toLowerCase().regex(/^a+$/), ['AA']],
  () => [
    z
      .string()
      .regex(/^[a-f]+$/i)
      .regex(/^[\w-.]+$/),
    ['AB'],
  ],
  () => [z.string().regex(/^a$/m), ['b\na']],
  () => [z.string().regex(/^.{2}$/), ['😀']],
  () => [z.string().regex(/^[ -\uffff]+$/), ['😀']],
  () => [z.string().startsWith('a-').includes('b', { position: 2 }), ['a-\nb']],
  () => [z.url(), ['https://wiki.test/Köln', ' https://a.test/a b ', 'mailto:a']],
  () => [z.email(), ['a@b-.test']],
  () => [z.uuid(), ['00000000-0000-0000-0000-000000000000']],
  () => [z.ipv6(), ['::ffff:192.0.2.1']],
  () => [z.base64(), ['', 'YQ==', 'YR==']],
  () => [z.iso.datetime({ offset: true }), ['2026-01-02T03:04Z', '2026-01-02T03:04:05+01:00']],
  () => [z.iso.datetime({ local: true }), ['2026-01-02T03:04']],
  () => [z.iso.duration(), ['PT0.5S']],
  () => [z.templateLiteral(['a-', z.int()]), ['a-1']],
  () => [z.number().multipleOf(0.01), [19.99, 0.07]],
  () => [z.int().positive().multipleOf(2), [2]],
  () => [z.coerce.number().min(1), ['2', true]],
  () => [z.coerce.date(), ['2026-01-02', 0]],
  () => [z.stringbool(), ['yes']],
  () => [z.literal(['a', 1, undefined]), ['a', 1]],
  () => [z.string().min(1).default(''), ['a']],
  () => [z.unknown(), [{ a: 1 }]],
  () => [z.looseRecord(z.string().min(2), z.int()), [{ a: 'x', ab: 1 }]],
  () => [tree, [{ children: [{ children: [] }] }]],
  () => [named, ['A']],
];
const inField = (values: readonly unknown[], others = {}) => values.map((a) => ({ a, ...others }));
const COMBINATIONS: readonly ((a: Sample, b: Sample) => Sample)[] = [
  ([a, values]) => [a.optional(), values],
  ([a, values]) => [a.nullable(), values],
  ([a, values]) => [a.describe('About it.'), values],
  ([a, values]) => [a.refine((value) => value !== 1), values],
  ([a, values]) => [a.catch(null), values],
  ([a, values]) => [a.default(null), values],
  ([a, values]) => [a.transform(() => undefined), values],
  ([a, values]) => [z.preprocess(() => values[0], a), values],
  ([a, values]) => [z.array(a).max(1), values.map((value) => [value])],
  ([a, values]) => [z.object({ a }), inField(values, { more: 1 })],
  ([a, values]) => [z.strictObject({ a }).and(z.object({ b: z.int() })), inField(values, { b: 1 })],
  ([a, values]) => [z.strictObject({ a }), inField(values)],
  ([a, values]) => [z.record(z.string().regex(/A/i), a), inField(values)],
  ([a, values]) => [z.record(z.enum(['a']), a), inField(values)],
  ([a, values], [b, [other]]) => [z.tuple([a, b]), values.flatMap((value) => [[value], [value, other]])],
  ([a, values], [b, others]) => [z.union([a, b]), [...values, ...others]],
  ([a, values], [b, others]) => [z.xor([a, b]), [...values, ...others]],
  ([a, values], [b, [other]]) => [
    z.object({ a }).describe('A').and(z.strictObject({ b })),
    inField(values, { b: other }),
  ],
  ([a, values]) => [
    z.discriminatedUnion('k', [z.object({ k: z.literal(1), a }), z.object({ k: z.literal(2) })]),
    inField(values, { k: 1 }),
  ],
];

/** Functions instead of schemas, so that a counterexample prints as code. */
type Recipe = (() => Sample) | [(typeof COMBINATIONS)[number], Recipe, Recipe];
const recipes = (depth: number): fc.Arbitrary<Recipe> =>
  depth === 0 ? fc.constantFrom(...LEAVES) : fc.tuple(fc.constantFrom(...COMBINATIONS), recipes(depth - 1), recipes(0));
function build(recipe: Recipe): Sample {
  const [schema, values] = Array.isArray(recipe) ? recipe[0](build(recipe[1]), build(recipe[2])) : recipe();
  return [schema, [...values, undefined, null, 1, '', []]];
}

const stored = (value: unknown): unknown => JSON.parse(JSON.stringify(value) ?? 'null');
const client = new Ajv2020({ strict: false, logger: false });
addFormats(client);

it.each(['input', 'output'] as const)('accepts every %s of a generated schema', async (side) => {
  let accepted = 0;
  const property = fc.property(fc.oneof(recipes(1), recipes(2), recipes(3)), (recipe) => {
    const [schema, values] = build(recipe);
    const published = publishedSchema(schema, side);
    expect(enforceable(published).unenforced).toEqual([]);
    const check = compileSchema(JSON.stringify(published));
    const checkInClient = client.compile(objectWith('value', published));
    for (const given of side === 'input' ? values.map(stored) : values) {
      const parsed = schema.safeParse(given);
      if (!parsed.success) continue;
      accepted += 1;
      const value = side === 'input' ? given : stored(parsed.data);
      expect([value, check(value), checkInClient({ value })]).toEqual([value, [], true]);
    }
  });
  await fc.assert(property, { numRuns: 150, examples: LEAVES.map((leaf): [Recipe] => [leaf]) });
  expect(accepted).toBeGreaterThan(400);
});

it.each<[z.ZodType, unknown]>([
  [z.string().regex(/^[\w-.]+$/), 'a b'],
  [z.string().regex(/a/i).max(1), 'aa'],
  [z.string().trim().min(1), ''],
  [z.url(), 'wiki'],
  [z.email(), 'ann'],
  [z.int().multipleOf(2), 3],
  [z.strictObject({ a: z.int() }), { a: 1, b: 1 }],
  [z.object({ a: z.coerce.number() }), {}],
])('still refuses what is certainly invalid (%#)', (schema, value) => {
  expect(compileSchema(JSON.stringify(publishedSchema(schema, 'input')))(value)).toEqual([
    expect.stringContaining('must'),
  ]);
});

it('keeps the intended type of a converted value for tools, messages and forms', () => {
  const input = z.preprocess((value) => value, z.object({ city: z.coerce.string(), fast: z.coerce.boolean() }));
  const parameters = publishedSchema(input, 'input');
  expect(inputOf({ name: 'a', description: '', tags: [], parameters }, { fast: 'false' })).toEqual({ fast: false });
  expect(valueFrom([textPart('Oslo')], parameters)).toEqual({ city: 'Oslo' });
  expect(fieldsOf(parameters, undefined)?.map(({ kind }) => kind)).toEqual(['string', 'choice']);
});
