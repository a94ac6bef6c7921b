// A body is read only for a caller that may send it, and only while there is memory for it.
import { EventEmitter, once } from 'node:events';
import { request } from 'node:http';
import { agent, type Client, capability, connect } from '../../../src/index.js';
import { BodyMemory } from '../../../src/interfaces/api/body-memory.js';
import { ROUTES } from '../../../src/interfaces/api/routes.js';
import { type Caller, serving } from '../../support/http.js';
import { authenticator, bearer } from './role-keys.js';

let client: Client;
let http: Caller;
beforeAll(async () => {
  const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_API_RATE: 0, MUSTER_API_BODY_MEMORY: 10_000_000 };
  client = await connect({ memory: true, settings });
  http = await serving(client, { authenticator });
});
afterAll(async () => {
  await http.stop();
  await client.close();
});

/** The status of a request that never finishes its body. Without `sent`, it only announces one. */
async function statusOfUnfinished(method: string, path: string, given: object, sent?: string): Promise<number> {
  const headers = {
    'content-type': 'application/json',
    ...(sent === undefined && { 'content-length': 100 }),
    ...given,
  };
  const sending = request(http.api.url + path, { method, headers });
  sending.write(sent ?? '');
  const [response] = await once(sending, 'response');
  await once(response.resume(), 'end');
  sending.destroy();
  return response.statusCode;
}

it('refuses a guest at every route of the fleet without waiting for the body', async () => {
  const routes = ROUTES.filter(({ method, role }) => method !== 'GET' && role !== 'guest' && role !== 'anyone');
  expect(routes.length).toBeGreaterThan(50);
  for (const { method, path } of routes)
    expect([path, await statusOfUnfinished(method, path.replace(/[{}]/g, ''), bearer('guest.ann'))]).toEqual([
      path,
      403,
    ]);
});

it.each([
  ["another agent's path", '/agents/bob/results', {}, 403],
  ["another agent's name", '/api/v1/tasks', { 'muster-agent': 'bob' }, 403],
  ['an unknown path', '/nowhere', {}, 404],
  ['a length that cannot fit', '/api/v1/tasks', { 'content-length': 900_000 }, 413],
])('refuses %s without waiting for the body', async (_, path, headers, status) => {
  expect(await statusOfUnfinished('POST', path, { ...bearer('agent.ann'), ...headers })).toBe(status);
});

it('counts bodies without a length, and values as well as bytes, and releases what it refuses', async () => {
  const headers = bearer('agent.ann');
  const submit = (parameters: unknown) =>
    http.ask('POST /api/v1/tasks', { headers, body: { capability: 'a', parameters } });
  expect(await statusOfUnfinished('POST', '/api/v1/tasks', headers, ' '.repeat(700_000))).toBe(413);
  const rows = Array(200_000).fill({});
  expect((await submit(rows)).body).toMatchObject({
    status: 413,
    detail: expect.stringContaining('MUSTER_API_BODY_MEMORY'),
  });
  for (let i = 0; i < 2; i++) expect((await submit(JSON.stringify(rows))).status).toBe(201);
});

it('defers a caller whose requests hold its share, and serves others meanwhile', async () => {
  const gate = new EventEmitter();
  const hold = capability('hold', { expose: ['a2a'] }).handle(async () => {
    if (gate.emit('started')) await once(gate, 'open');
    return null;
  });
  const running = await agent('worker', hold, { concurrency: 2 }).start(client);
  const call = (who: string, length: number) => {
    const message = { messageId: `m${length}`, role: 'ROLE_USER', parts: [{ text: 'x'.repeat(length) }] };
    const body = { jsonrpc: '2.0', id: 1, method: 'SendMessage', params: { message } };
    return http.ask('POST /a2a/hold', { body, headers: { ...bearer(`guest.${who}`), 'a2a-version': '1.0' } });
  };
  const first = call('ann', 600_000);
  await once(gate, 'started');
  const refused = await call('ann', 100_000);
  expect([refused.body.code, refused.headers.get('retry-after')]).toEqual(['OVERLOADED', '1']);
  expect((await call('bob', 100_000)).status).toBe(200);
  gate.emit('open');
  await first;
  expect((await call('ann', 100_000)).status).toBe(200);
  await running.stop();
});

it("keeps a charge until its last holder is done, and leaves room for the caller's small bodies", () => {
  const memory = new BodyMemory(10_000_000);
  const account = memory.open('ann');
  const [connection, handler] = [account.hold(), account.hold()];
  account.charge(8_000_000);
  memory.open('ann').charge(1000);
  connection();
  expect(() => memory.open('bob').charge(2_000_000)).toThrow(/try again/);
  handler();
  memory.open('bob').charge(2_000_000);
});

it('leaves most of the memory to known callers, however many anonymous bodies arrive', async () => {
  const memory = new BodyMemory(100_000_000);
  const verified = memory.open(undefined);
  verified.charge(30_000_000);
  await verified.identify('webhook build');
  let taken = 0;
  expect(() => {
    for (; ; taken += 1_000_000) memory.open(undefined).charge(1_000_000);
  }).toThrow(expect.objectContaining({ code: 'OVERLOADED' }));
  expect(taken).toBe(28_000_000);
  // A small webhook and a large request still fit.
  memory.open(undefined).charge(100_000);
  memory.open('key ann').charge(30_000_000);
});

it('lets large signed bodies take turns instead of refusing one', async () => {
  const memory = new BodyMemory(200_000_000);
  const accounts = [memory.open(undefined), memory.open(undefined)];
  for (const account of accounts) account.charge(25_000_000);
  const process = async (account: (typeof accounts)[number]) => {
    await account.identify('webhook build');
    account.charge(100_000_000);
    await new Promise(setImmediate);
    account.release();
  };
  await expect(Promise.all(accounts.map(process))).resolves.toHaveLength(2);
});
