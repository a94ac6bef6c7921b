// What differs between A2A clients: the spelling of URLs, the version, and requests that are not valid.
import { ClientFactory, JsonRpcTransportFactory } from '@a2a-js/sdk/client';
import { parseLegacyAgentCard } from '@a2a-js/sdk/compat/v0_3/client';
import { agent, type Client, capability, connect } from '../../../../src/index.js';
import { type Caller, serving } from '../../../support/http.js';
import { collect, ref, say, send, summary } from './client.js';

const expose = ['a2a'] as const;
const offers = [
  capability('echo', { expose }).handle((input) => input),
  capability('ask', { expose }).handle(async (_, context) => {
    await context.emit('thinking');
    return [await context.askCaller('city', 'Where to?')];
  }),
];

let client: Client;
let http: Caller;
let running: { stop(): Promise<unknown> };
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  running = await agent('worker', offers).start(client);
  http = await serving(client);
});
afterAll(async () => {
  await http.stop();
  await running.stop();
  await client.close();
});

const CARD = '/a2a/echo/.well-known/agent-card.json';
const V1 = { 'a2a-version': '1.0' };
const rpc = (path: string, method: string, params: unknown, headers = {}) =>
  http.ask(`POST ${path}`, { body: { jsonrpc: '2.0', id: 1, method, params }, headers });
let messages = 0;
const legacy = (fields: object = {}) => ({
  messageId: `m${++messages}`,
  role: 'user',
  parts: [{ kind: 'text', text: 'a' }],
  ...fields,
});

describe('URLs', () => {
  it.each(['/a2a/echo/', '/a2a/echo//', '//a2a//echo', '/a2a/echo/?next=a//b/'])('serves %s', async (path) => {
    expect((await rpc(path, 'ListTasks', undefined, V1)).body.result).toMatchObject({ pageSize: 50 });
  });

  it.each([`${CARD}/`, '/a2a/echo//.well-known/agent-card.json', '/a2a/echo/.well-known/agent.json'])(
    'serves the card at %s',
    async (path) => {
      expect((await http.ask(`GET ${path}`)).body.url).toBe(`${http.api.url}/a2a/echo`);
    },
  );

  it('does not take an empty id for the collection', async () => {
    expect((await http.ask('GET /api/v1/tasks/')).status).not.toBe(200);
  });
});

it('lets the caller revalidate a card, whose ETag follows its content', async () => {
  const etag = (await http.ask(`GET ${CARD}`)).headers.get('etag')!;
  const ask = (headers: object) => http.ask(`GET ${CARD}`, { headers: { 'if-none-match': `W/${etag}`, ...headers } });
  expect(await ask({})).toMatchObject({ status: 304, text: '' });
  expect((await ask({ 'x-forwarded-host': 'agents.example' })).status).toBe(200);
  const current = await ask(V1);
  expect([current.status, current.body.url]).toEqual([200, undefined]);
  expect(current.headers.get('vary')).toContain('a2a-version');
});

it.each([
  ['', { 'a2a-version': '1.0.2' }, undefined],
  ['?A2A-Version=1.0', {}, undefined],
  ['', { 'a2a-version': '1.9' }, -32009],
  ['?A2A-Version=2.0', {}, -32009],
  ['', {}, -32009],
])('negotiates the version from the query %j and the headers %j', async (query, headers, code) => {
  expect((await rpc(`/a2a/echo${query}`, 'ListTasks', {}, headers)).body.error?.code).toBe(code);
});

it.each([
  ['{"jsonrpc":', -32700],
  ['[]', -32600],
  ['{"jsonrpc":"1.0","id":1,"method":"GetTask"}', -32600],
  ['{"jsonrpc":"2.0","id":1}', -32600],
  ['{"jsonrpc":"2.0","id":{},"method":"GetTask"}', -32600],
  ['{"jsonrpc":"2.0","id":1,"method":"Nothing"}', -32601],
])('responds to %s with the JSON-RPC error %d', async (body, code) => {
  expect((await http.ask('POST /a2a/echo', { body, headers: V1 })).body).toMatchObject({
    jsonrpc: '2.0',
    error: { code },
  });
});

describe('version 0.3', () => {
  it('streams, asks, resumes and cancels', async () => {
    const card = parseLegacyAgentCard((await http.ask('GET /a2a/ask/.well-known/agent-card.json')).body);
    const transports = [new JsonRpcTransportFactory({ legacyCompat: { enabled: true } })];
    const caller = await new ClientFactory({ transports }).createFromAgentCard(card);
    expect(caller.protocolVersion).toBe('0.3');
    const asked = await collect(caller.sendMessageStream(say('a')));
    expect(summary(asked)).toEqual({ state: 'INPUT_REQUIRED', says: 'Where to?', stream: ['thinking'] });
    await send(caller, 'Oslo', { taskId: asked.id });
    expect(summary(await caller.getTask(ref(asked.id)))).toMatchObject({ state: 'COMPLETED', result: [['Oslo']] });
    expect(summary(await caller.cancelTask(ref((await send(caller, 'b')).id))).state).toBe('CANCELED');
  });

  it('marks the question that ends a stream as final', async () => {
    const { text } = await rpc('/a2a/ask', 'message/stream', { message: legacy() });
    const { result } = JSON.parse(text.trim().split('data: ').at(-1)!);
    expect(result).toMatchObject({
      status: { state: 'input-required' },
      ...(result.kind !== 'task' && { final: true }),
    });
  });

  it('blocks by default, and takes null for an omitted field', async () => {
    const parts = [{ kind: 'file', file: { bytes: 'aGk=', name: null } }];
    const configuration = { acceptedOutputModes: ['text'], historyLength: null };
    const { body } = await rpc('/a2a/echo', 'message/send', {
      message: legacy({ taskId: null, parts }),
      configuration,
    });
    expect(body.result.artifacts[0].parts).toEqual([{ kind: 'data', data: { files: [{ base64: 'aGk=' }] } }]);
  });

  it.each([
    ['message/send', {}, -32602],
    ['message/send', { message: legacy({ parts: [{ kind: 'text', text: {} }] }) }, -32602],
    ['message/send', { message: legacy({ parts: [{ kind: 'file' }] }) }, -32602],
    ['message/stream', { message: legacy({ taskId: 5 }) }, -32602],
    ['message/send', { message: legacy(), configuration: { pushNotificationConfig: { url: 'x' } } }, -32003],
    ['tasks/pushNotificationConfig/set', { taskId: 'a' }, -32003],
    ['tasks/get', {}, -32001],
    ['tasks/resubscribe', { id: 'a' }, -32001],
  ])('refuses %s with %j', async (method, params, code) => {
    expect((await rpc('/a2a/echo', method, params)).body.error.code).toBe(code);
  });
});

it('says when the daily limit ends', async () => {
  const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_GUEST_TASKS_PER_DAY: 1 };
  const limited = await connect({ memory: true, settings });
  const worker = await agent('worker', offers).start(limited);
  const api = await serving(limited);
  const post = () =>
    api.ask('POST /a2a/echo', {
      body: { jsonrpc: '2.0', id: 1, method: 'message/send', params: { message: legacy() } },
    });
  let response = await post();
  for (let tries = 0; tries < 2 && response.status === 200; tries++) response = await post();
  const endsAt = Date.now() + Number(response.headers.get('retry-after')) * 1000;
  await api.stop();
  await worker.stop();
  await limited.close();
  expect(response.body.code).toBe('TOO_MANY_TASKS');
  expect(endsAt % 86_400_000).toBeLessThan(10_000);
});
