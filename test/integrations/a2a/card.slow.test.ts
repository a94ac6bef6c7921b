// remote() obeys the card of its agent: the version, the input modes and the place of the token.
import { eventually } from '../../support/eventually.js';
import { useFleet } from './fleet.js';
import type { Partner } from './partner.js';

const fleet = useFleet();
const withToken = { token_env: 'MUSTER_SECRET_CARD' };
let partner: Partner;
beforeEach(async () => {
  process.env.MUSTER_SECRET_CARD = 'ann:s3';
  partner = await fleet.partner();
  partner.onTurn = (turn) => turn.reply('done');
});
afterAll(() => delete process.env.MUSTER_SECRET_CARD);

const call = async (input: unknown = 'a') => fleet.client.outcome(await fleet.client.submit('translate', input));

describe('input modes', () => {
  const fields = { text: 'hello', to: 'fr' };
  it.each([
    [['text/plain'], fields, JSON.stringify(fields)],
    [['Text'], [1], '[1]'],
    [['text/plain; charset=utf-8'], { text: 'hello' }, 'hello'],
    [['text/plain', 'application/json'], fields, fields],
    [['*/*'], fields, fields],
    [['application/json'], { text: 'hello' }, { text: 'hello' }],
    [['application/ld+json'], '{"a":1}', { a: 1 }],
  ])('%j: sends %j as %j', async (modes, input, received) => {
    partner.card.defaultInputModes = modes;
    await fleet.bridge(partner.url);
    await call(input);
    expect(partner.turns.map((turn) => turn.input)).toEqual([received]);
  });

  it.each(['skill', 'option'])('include those of the %s', async (source) => {
    const inputModes = ['application/json'];
    Object.assign(partner.card, { defaultInputModes: ['text'] }, source === 'skill' && { skills: [{ inputModes }] });
    await fleet.bridge(partner.url, source === 'option' ? { inputModes } : {});
    await call(fields);
    expect(partner.turns[0]!.input).toEqual(fields);
  });

  it('sends and charges nothing if the agent takes neither text nor JSON', async () => {
    partner.card.defaultInputModes = ['image/png'];
    await fleet.bridge(partner.url, { price: { usd: 1 } });
    const { id, error } = await call();
    expect(error).toMatchObject({ code: 'REMOTE_REFUSED', message: expect.stringContaining('image/png') });
    expect([partner.count('SendMessage'), (await fleet.client.task(id))?.cost]).toEqual([0, undefined]);
  });
});

describe('credentials', () => {
  const key = (location: string, name: string) => ({ apiKeySecurityScheme: { location, name } });
  const http = (scheme: string) => ({ httpAuthSecurityScheme: { scheme } });
  const requires = (name: string) => [{ schemes: { [name]: {} } }];

  /** Everything in the message's request that holds a token. */
  function watch(one: Partner): string[] {
    const seen: string[] = [];
    one.intercept = (method, { req }) => {
      const lines = [req.url!, ...Object.entries(req.headers).map((header) => header.join(': '))];
      if (method !== 'card') seen.push(...lines.filter((line) => /s3|Basic/.test(line)));
    };
    return seen;
  }

  it.each([
    [{}, [], 'authorization: Bearer ann:s3'],
    [{ k: key('header', 'X-API-Key') }, [], 'x-api-key: ann:s3'],
    [{ k: key('query', 'key') }, [], '/rpc?key=ann%3As3'],
    [{ k: key('cookie', 'session') }, [], 'cookie: session=ann:s3'],
    [{ b: http('Basic') }, [], 'authorization: Basic YW5uOnMz'],
    [{ k: key('header', 'X-API-Key'), b: http('bearer') }, [], 'authorization: Bearer ann:s3'],
    [{ k: key('header', 'X-API-Key'), b: http('bearer') }, requires('k'), 'x-api-key: ann:s3'],
  ])('%j, requiring %j: sends %s', async (securitySchemes, securityRequirements, expected) => {
    Object.assign(partner.card, { securitySchemes, securityRequirements });
    const seen = watch(partner);
    await fleet.bridge(partner.url, withToken);
    await call();
    expect(seen).toEqual([expected]);
  });

  it.each(['header', 'query'])('sends no API key in the %s to another origin', async (location) => {
    const other = await fleet.partner();
    other.onTurn = partner.onTurn;
    partner.card.securitySchemes = { k: key(location, 'key') };
    partner.serveAt(`${other.url}/rpc`);
    const seen = watch(other);
    await fleet.bridge(partner.url, withToken);
    expect([(await call()).status, seen]).toEqual(['completed', []]);
  });

  it.each(['Host', 'a b'])('refuses the header %j', async (name) => {
    partner.card.securitySchemes = { k: key('header', name) };
    await fleet.bridge(partner.url, withToken);
    expect((await call()).error?.code).toBe('REMOTE_REFUSED');
  });

  it('reads the scheme of a card of version 0.3', async () => {
    partner.speakLegacy();
    partner.card.securitySchemes = { k: { type: 'apiKey', in: 'header', name: 'X-API-Key' } };
    const seen = watch(partner);
    await fleet.bridge(partner.url, withToken);
    await call();
    expect(seen).toEqual(['x-api-key: ann:s3']);
  });
});

it.each([false, true])('calls, answers and cancels an agent of version 0.3 (streaming: %s)', async (streaming) => {
  const { client } = fleet;
  partner = await fleet.partner(streaming);
  partner.speakLegacy();
  partner.onTurn = (turn) => turn.begin();
  await fleet.bridge(partner.url);
  const task = await client.submit('translate', { word: 'hello' });
  (await partner.turn(1)).end('INPUT_REQUIRED', 'Which language?');
  await eventually(() => client.approve(task, { note: 'French' }), Boolean);
  (await partner.turn(2)).artifact([{ text: 'bonjour' }, { data: { sure: true } }]).end();
  expect(await client.result(task)).toEqual({ text: 'bonjour', data: [{ sure: true }], files: [] });
  expect(partner.turns.map(({ input }) => input)).toEqual([{ word: 'hello' }, 'French']);

  const second = await client.submit('translate', 'a');
  const turn = await partner.turn(3);
  await client.cancel(second);
  await eventually(() => turn.isCancelled, Boolean);
  expect(partner.count('message/send')).toBe(3);
});
