// What guests and viewers are shown, and that the ids of one guest mean nothing to another.
import { once } from 'node:events';
import { ListTasksRequest } from '@a2a-js/sdk';
import { WebSocket } from 'ws';
import { digestOf } from '../../../src/base/json/digest.js';
import { redactLabels, redactPayload, redactText } from '../../../src/base/telemetry/redact.js';
import { agent, type Client, type Context, capability, connect } from '../../../src/index.js';
import { Guest } from '../../../src/modules/tenancy/exposure/guest.js';
import { type Caller, serving } from '../../support/http.js';
import { a2aClient, collect, ref, say, send, summary } from './a2a/client.js';
import { authenticator, bearer } from './role-keys.js';

const CHUNKS = [
  { type: 'start-step' },
  { type: 'reasoning-delta', id: 'r', delta: 'internal' },
  { type: 'tool-input-delta', toolCallId: 'c', inputTextDelta: 'internal' },
  { type: 'tool-output-available', toolCallId: 'c', output: { floor: 40, api_key: 'k' }, providerMetadata: { a: 1 } },
  { type: 'source-url', sourceId: 's', url: 'https://internal.test' },
  { type: 'error', errorText: 'internal' },
  { type: 'text-start', id: 't' },
  { type: 'text-delta', id: 't', delta: 'It is ' },
  { type: 'text-delta', id: 't', delta: '50.' },
  { type: 'text-end', id: 't' },
  { type: 'source-page', number: 1 },
];
async function quote(_: unknown, context: Context): Promise<null> {
  for (const chunk of CHUNKS) await context.emit(chunk);
  return null;
}

let client: Client;
let http: Caller;
let running: { stop(): Promise<unknown> };
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  running = await agent('worker', [
    capability('quote', { expose: ['a2a'] }).handle(quote),
    capability('open-quote', { expose: { protocols: ['a2a'], reveal: ['tools'] } }).handle(quote),
    capability('chat', { expose: ['a2a'] }).handle((_, { labels }) => labels['a2a.context']!),
  ]).start(client);
  http = await serving(client, { authenticator });
});
afterAll(async () => {
  await http.stop();
  await running.stop();
  await client.close();
});

const as = (who: string, name: string) => a2aClient(http.api.url, name, `guest.${who}`);

describe('a guest', () => {
  const ANSWER = ['It is 50.', { type: 'source-page', number: 1 }];

  it("gets only a model's text and the handler's own chunks, from every method", async () => {
    const ann = await as('ann', 'quote');
    const sent = await send(ann, 'x');
    const { tasks } = await ann.listTasks(ListTasksRequest.fromJSON({ includeArtifacts: true }));
    const views = [sent, tasks[0]!, await ann.getTask(ref(sent.id)), await collect(ann.sendMessageStream(say('x')))];
    for (const task of views) expect(summary(task).stream).toEqual(ANSWER);
  });

  it('also gets what the capability reveals, without secrets', async () => {
    const result = { type: 'tool-output-available', toolCallId: 'c', output: { floor: 40, api_key: '[redacted]' } };
    expect(summary(await send(await as('ann', 'open-quote'), 'x')).stream).toEqual([result, ...ANSWER]);
  });

  it("continues its own context, and cannot enter another guest's by either of its ids", async () => {
    const [ann, bob] = await Promise.all([as('ann', 'chat'), as('bob', 'chat')]);
    const first = await send(ann, 'x');
    const [scoped] = summary(first).result as [string];
    expect(summary(await send(ann, 'x', { contextId: first.contextId })).result).toEqual([scoped]);
    for (const contextId of [first.contextId, scoped]) {
      const task = await send(bob, 'x', { contextId });
      expect(task.contextId).toBe(contextId);
      expect(summary(task).result).not.toEqual([scoped]);
    }
  });

  it('repeats and lists a task that was stored with an unscoped context', async () => {
    const traceparent = `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`;
    const guest = new Guest(client.instance, 'a2a', {
      principal: { kind: 'key', id: 'cy', roles: ['guest'] },
      traceparent,
    });
    const labels = { 'a2a.agent': 'chat', 'a2a.message': 'm1', 'a2a.context': 'c1' };
    const id = await guest.submit('chat', 'x', { idempotencyKey: digestOf(['chat', 'm1']), labels });
    const cy = await as('cy', 'chat');
    expect(await send(cy, 'x', { messageId: 'm1', contextId: 'c1' })).toMatchObject({ id, contextId: 'c1' });
    await send(cy, 'x', { contextId: 'c1' });
    expect((await cy.listTasks(ListTasksRequest.fromJSON({ contextId: 'c1' }))).totalSize).toBe(2);
  });
});

describe.each([
  ['viewer', '[redacted]'],
  ['operator', 'hunter2'],
])('the password in a live event, for the role %s', (role, shown) => {
  const headers = bearer(`${role}.eve`);
  const query = '?after=0&pattern=database.created';
  beforeAll(() => client.publish('database.created', { password: 'hunter2', name: 'shop' }));

  it(`is ${shown} in server-sent events`, async () => {
    const { body } = await fetch(`${http.api.url}/api/v1/events${query}`, { headers });
    let text = '';
    for await (const bytes of body!) {
      text += Buffer.from(bytes).toString();
      if (text.includes('shop')) break;
    }
    expect(text).toContain(`"password":"${shown}"`);
  });

  it(`is ${shown} on a WebSocket`, async () => {
    const socket = new WebSocket(`${http.api.url}/api/v1/events/ws${query}`, { headers });
    const [message] = await once(socket, 'message');
    socket.close();
    expect(String(message)).toContain(`"password":"${shown}"`);
  });
});

it('redaction keeps the name of an OIDC caller, and still hides tokens', () => {
  const names = {
    by: 'token:ann',
    'muster.caller': 'token:ann',
    tenant: 'guest:token:ann',
    q: 'from "a2a:token:ann"?',
  };
  expect([redactPayload(names), redactLabels(names)]).toEqual([names, names]);
  expect(redactPayload({ note: 'token:abc' })).toEqual({ note: 'token:[redacted]' });
  expect(redactText('mcp:token:ann token:abc mcp:token: abc')).toBe(
    'mcp:token:ann token:[redacted] mcp:token: [redacted]',
  );
});
