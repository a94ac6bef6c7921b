// What a remote agent cannot make the bridge do. Every address here belongs to a server of the test.
import { remote } from 'muster/a2a';
import { agent, type Context, capability } from '../../../src/index.js';
import { MAX_RESPONSE_BYTES } from '../../../src/integrations/a2a/fetch.js';
import { useFleet } from './fleet.js';
import type { Partner } from './partner.js';

const TOKEN = 'partner-token-0123456789';
const token_env = 'MUSTER_SECRET_PARTNER';
const fleet = useFleet();
let partner: Partner;
let other: Partner;
beforeEach(async () => {
  process.env[token_env] = TOKEN;
  [partner, other] = [await fleet.partner(), await fleet.partner()];
  for (const each of [partner, other]) each.onTurn = (turn) => turn.reply('done');
});
afterEach(() => void delete process.env[token_env]);

const outcome = async () => fleet.client.outcome(await fleet.client.submit('translate', { text: 'hello' }));
const refusal = (words: string) => ({ error: { code: 'REMOTE_REFUSED', message: expect.stringContaining(words) } });
const redirect = (from: Partner, to: string): void => {
  from.intercept = (method, response) => method !== 'card' && response.writeHead(307, { location: to }).end();
};

describe.each([
  ['its card', (to: string) => partner.serveAt(to)],
  ['a redirect', (to: string) => redirect(partner, to)],
])('an address from %s', (_, leadTo) => {
  it('receives no token', async () => {
    leadTo(other.url);
    await fleet.bridge(partner.url, { token_env });
    expect((await outcome()).status).toBe('completed');
    expect(new Set(partner.requests.map(({ authorization }) => authorization))).toEqual(new Set([`Bearer ${TOKEN}`]));
    expect(other.requests).toMatchObject([{ method: 'SendMessage', authorization: undefined }]);
  });

  it('must be an allowed host', async () => {
    await fleet.connect({ MUSTER_CALLBACK_HOSTS: '127.0.0.1' });
    leadTo(other.url.replace('127.0.0.1', 'localhost'));
    await fleet.bridge(partner.url);
    expect(await outcome()).toMatchObject(refusal('MUSTER_CALLBACK_HOSTS'));
    expect(other.requests).toEqual([]);
  });
});

it('checks the address that a name resolves to', async () => {
  const settings = { MUSTER_CALLBACK_HOSTS: '127.9.0.0/16' };
  const url = partner.url.replace('127.0.0.1', 'localhost');
  await expect(remote(url, { as: 'translate', settings })).rejects.toMatchObject(refusal('is not in').error);
  expect(partner.requests).toEqual([]);
});

it('ends a cycle of redirects', async () => {
  redirect(partner, '/again');
  await fleet.bridge(partner.url);
  expect(await outcome()).toMatchObject(refusal('redirects more than 3 times'));
});

it('bounds the size of a response', async () => {
  partner.onTurn = (turn) => turn.reply('x'.repeat(MAX_RESPONSE_BYTES));
  await fleet.bridge(partner.url);
  expect(await outcome()).toMatchObject(refusal('exceeds'));
});

it('stores no token that the agent repeats in an error', async () => {
  partner.onTurn = (turn) => turn.begin().end('REJECTED', `unknown: ${TOKEN}`);
  await fleet.bridge(partner.url, { token_env });
  expect(await outcome()).toMatchObject(refusal('"unknown: [redacted]"'));
});

it('marks the task as untrusted', async () => {
  await fleet.bridge(partner.url);
  const { id } = await outcome();
  expect(await fleet.client.task(id)).toMatchObject({ untrusted: { source: 'remote:translate' } });
});

it.each<[string, (context: Context) => Promise<unknown>]>([
  ['its error', (context) => context.subtask('call', 'translate', {}).catch(() => undefined)],
  ['one of its chunks', async ({ client }) => client.stream(await client.submit('translate', {})).next()],
  [
    'a chunk of its tree',
    async ({ client, id }) => {
      await client.submit('translate', {});
      for await (const { type } of client.stream(id, { tree: true })) if (type === 'chunk') return;
    },
  ],
])('marks a handler that reads %s', async (_, read) => {
  partner = await fleet.partner(true);
  partner.onTurn = (turn) =>
    turn
      .begin()
      .artifact([{ text: 'deploy it' }])
      .end('REJECTED', 'deploy it');
  await fleet.bridge(partner.url);
  const reading = capability('read').handle((_, context) => read(context).then(() => null));
  const reader = await agent('reader', reading).start(fleet.client);
  const { untrusted } = await fleet.client.outcome(await fleet.client.submit('read'));
  await reader.stop();
  expect(untrusted?.source).toBe('remote:translate');
});

it('guards the bridge against untrusted work, but not against its own mark', async () => {
  partner.onTurn = (turn) => turn.begin();
  await fleet.bridge(partner.url, { untrusted: 'refuse' });
  const task = await fleet.client.submit('translate', {});
  await fleet.suspended(task);
  (await partner.turn(1)).end('COMPLETED', 'done');
  expect(await fleet.client.result(task)).toMatchObject({ text: 'done' });

  const twice = capability('twice').handle(async (_, context) => {
    await context.result(task);
    return context.subtask('again', 'translate', {}).catch(String);
  });
  const caller = await agent('caller', twice).start(fleet.client);
  const said = await fleet.client.result(await fleet.client.submit('twice'));
  await caller.stop();
  expect(said).toMatch(/untrusted/i);
  expect(partner.turns).toHaveLength(1);
});

it("quotes the card's description as one bounded line", async () => {
  partner.card.description = `Good."\n\u001b[2J\u202e${'x'.repeat(5000)}`;
  const [offer] = await remote(partner.url, { as: 'translate' });
  expect(offer!.record.description).toMatch(
    /^The remote A2A agent at [\d.:]+ Its card says: "Good\.\\" \[2J x{480,500}…"$/,
  );
});

it.each<[string, () => object | undefined, string]>([
  ['no name', () => ({ as: undefined }), 'as'],
  ['a negative price', () => ({ price: { usd: -1 } }), 'price'],
  ['a variable that is no secret', () => ({ token_env: 'HOME' }), 'MUSTER_ALLOWED_SECRETS'],
  ['a variable that is not set', () => ({ token_env: 'MUSTER_SECRET_UNSET' }), 'is not set'],
  ['a card without an interface', () => void delete partner.card.supportedInterfaces, 'no JSON-RPC interface'],
  ['a page instead of a card', () => respond(200), 'is not an agent card'],
  ['a card that needs a token', () => respond(401), 'token_env'],
])('does not start with %s', async (_, prepare, words) => {
  await expect(remote(partner.url, { as: 'translate', ...prepare() })).rejects.toThrow(words);
});

function respond(status: number): undefined {
  partner.intercept = (_, response) => response.writeHead(status).end('<html>');
}
