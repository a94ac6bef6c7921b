/**
 * Values that JSON alters either arrive as the capability's schema declares, or are rejected with the field name and a
 * suggested fix.
 *
 * @isolated It needs the first warning of a process.
 */
import { z } from 'zod';
import * as z3 from 'zod/v3';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { capability, type Offer } from '../../../src/core/worker/capability.js';

const settings = { MUSTER_PREFIX: 'typed', MUSTER_LOG_LEVEL: 'silent', MUSTER_TRACES: 'none' };
let client: Client;
const running: RunningAgent[] = [];
beforeAll(async () => {
  client = await connect({ memory: true, settings });
});
afterEach(async () => {
  await Promise.all(running.splice(0).map((one) => one.stop()));
});
afterAll(() => client.close());
const offer = async (...offers: Offer[]): Promise<void> => {
  running.push(await agent('clerk', offers).start(client));
};

const AT = new Date('2026-01-02T03:04:05.678Z');
interface Tree {
  at: Date;
  below: Tree[];
}
const tree: z.ZodType<Tree, Tree> = z.object({ at: z.date(), below: z.array(z.lazy(() => tree)) });
const event = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('sent'), at: z.date() }),
  z.object({ kind: z.literal('named'), at: z.string() }),
]);

/** Schemas, each with a value that must be equal in the handler and in the caller. */
const SAME: readonly (readonly [string, z.ZodType, unknown])[] = [
  ['a date', z.date(), AT],
  ['dates in an object', z.object({ at: z.date(), name: z.string() }), { at: AT, name: AT.toISOString() }],
  ['one that is optional, and given', z.object({ at: z.date().optional() }), { at: AT }],
  ['one that is optional, and not given', z.object({ at: z.date().nullish() }), {}],
  [
    'dates in arrays, tuples and records',
    z.object({ a: z.array(z.date()), t: z.tuple([z.string(), z.date()]), r: z.record(z.string(), z.date()) }),
    { a: [AT], t: ['x', AT], r: { x: AT } },
  ],
  ['dates in a tree', tree, { at: AT, below: [{ at: AT, below: [] }] }],
  [
    'dates by the kind of an event',
    z.array(event),
    [
      { kind: 'sent', at: AT },
      { kind: 'named', at: AT.toISOString() },
    ],
  ],
  ['a date or a number', z.union([z.number(), z.date()]), AT],
  [
    'a date that is one of several parts',
    z.intersection(z.object({ a: z.string() }), z.object({ at: z.date() })),
    { a: 'x', at: AT },
  ],
  ['a branded, read-only date', z.object({ at: z.date().readonly().brand('due') }), { at: AT }],
  ['what JSON has', z.object({ n: z.number(), s: z.string(), l: z.array(z.null()) }), { n: 1, s: 'x', l: [null] }],
];

it.each(SAME)('%s survives a round trip', async (_, schema, value) => {
  let seen: unknown;
  const echo = capability('echo', { input: schema, output: schema });
  await offer(
    echo.handle((input) => {
      seen = input;
      return input as never;
    }),
  );
  expect(await client.result(await client.submit(echo, value as never))).toEqual(value);
  expect(seen).toEqual(value);
});

it('applies transforms and defaults once, and accepts dates from programs in other languages', async () => {
  const remind = capability('remind', {
    input: z.object({
      due: z.date(),
      zone: z.string().default('UTC'),
      words: z.string().transform((text) => text.split(' ')),
      sent: z.coerce.date(),
    }),
    output: z.object({ at: z.date(), text: z.string().transform((text) => `${text}!`) }),
  });
  await offer(
    remind.handle(({ due, zone, words, sent }) => ({
      at: due,
      text: `${zone} ${words.length} ${sent.getTime() === +AT}`,
    })),
  );
  const input = { due: '2026-01-02T04:04:05.678+01:00', words: 'a b c', sent: AT.getTime() };
  const byName = await client.submit('remind', input);
  expect(await client.result(byName)).toEqual({ at: AT.toISOString(), text: 'UTC 3 true!' });
  const typed = await client.submit(remind, { ...input, due: AT });
  expect((await client.outcome(typed)).output).toEqual({ at: AT, text: 'UTC 3 true!' });
  const card = (await client.agents({ capabilities: ['remind'] }))[0]!.agent.capabilities[0]!;
  expect(card.parameters).toMatchObject({ properties: { due: { type: 'string', format: 'date-time' }, sent: {} } });
});

const circle: Record<string, unknown> = {};
circle.self = { circle };
/** Values that the sender rejects, with the field and the suggested fix. */
const REFUSED: readonly (readonly [string, unknown, RegExp])[] = [
  ['a Set', { tags: new Set(['a']) }, /tags: a Set .*\[\.\.\.set\]/],
  ['a Map', { by: { name: new Map() } }, /by\.name: a Map .*Object\.fromEntries/],
  ['a BigInt', { amount: 1n }, /amount: a BigInt .*z\.coerce\.bigint/],
  ['a circle', circle, /self\.circle: it holds itself/],
];

it.each(REFUSED)('%s is rejected at every entry point, and nothing is sent', async (_, value, problem) => {
  const refused = { code: 'INVALID_INPUT', message: expect.stringMatching(problem) };
  await expect(client.submit('any', value)).rejects.toMatchObject(refused);
  await expect(client.run({ tasks: [{ capability: 'any', parameters: value as never }] })).rejects.toMatchObject(
    refused,
  );
  await expect(client.publish('some.thing', value)).rejects.toMatchObject(refused);
  await offer(capability('any').handle(() => null));
  await expect(client.request('any', 'any', value)).rejects.toMatchObject(refused);
});

it.each([
  ['a URL', z.object({ site: z.instanceof(URL) }), { site: new URL('http://a.example') }, /site: /],
  ['bytes', z.object({ bytes: z.instanceof(Uint8Array) }), { bytes: Buffer.from('a') }, /bytes: /],
  ['a gap in an array', z.array(z.string().optional()), ['a', undefined], /1: .*null/],
] as const)('%s is rejected if the schema could not restore it', async (_, schema, value, problem) => {
  const take = capability('take', { input: schema as z.ZodType });
  await expect(client.submit(take, value)).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    message: expect.stringMatching(problem),
  });
});

it.each([
  ['a BigInt', () => ({ total: 1n }), /total: a BigInt/],
  ['a circle', () => circle, /self\.circle: it holds itself/],
  ['what throws when it is written', () => ({ toJSON: () => JSON.parse('{') }), /JSON/],
])('a result with %s fails the task without a retry, since its effects have happened', async (_, give, problem) => {
  let runs = 0;
  const counted = () => {
    runs += 1;
    return give() as never;
  };
  const once = capability('note').handle((_, context) => context.once('note', counted));
  await offer(capability('pay').handle(counted), once);
  const error = { code: 'RESULT_NOT_JSON', message: expect.stringMatching(problem) };
  for (const name of ['pay', 'note'])
    expect(await client.outcome(await client.submit(name))).toMatchObject({ status: 'dead', attempt: 1, error });
  expect((await client.ask('clerk', 'pay')).error).toMatchObject(error);
  expect(runs).toBe(3);
});

it('a result declared as a Map does not arrive as {}', async () => {
  const counts = capability('counts', { output: z.object({ by: z.map(z.string(), z.number()) }) });
  await offer(counts.handle(() => ({ by: new Map([['a', 1]]) })));
  const { error } = await client.outcome(await client.submit(counts, null));
  expect(error).toMatchObject({ code: 'RESULT_NOT_JSON', message: expect.stringMatching(/by: a Map/) });
});

it.each([
  ['a schema of zod 3', z3.object({ text: z3.string() }), /zod 3.*npm install zod@4/],
  ['a schema of another library', { '~standard': { vendor: 'valibot', version: 1 } }, /valibot.*zod@4/],
  ['a JSON Schema', { type: 'object', properties: {} }, /JSON Schema.*z\.fromJSONSchema/],
  ['fields without z.object()', { text: z.string() }, /Wrap it in z\.object\(\)/],
  ['a class', class Input {}, /z\.object/],
  ['a text', 'string', /z\.object/],
  ['nothing at all', null, /z\.object/],
])('%s is rejected as the schema of a capability', (_, schema, problem) => {
  for (const side of ['input', 'output']) {
    const declare = () => capability('translate', { [side]: schema });
    expect(declare).toThrow(
      expect.objectContaining({ code: 'NOT_SUPPORTED', message: expect.stringMatching(problem) }),
    );
  }
});
