// A publisher and an operator find a refused message by the id that it was published under.
import { randomUUID } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import type { Options } from 'amqplib';
import { ApiKeys } from '../../../src/core/access/api-keys.js';
import { openAccess } from '../../../src/core/access/open.js';
import { type Client, capability } from '../../../src/index.js';
import { McpAgent } from '../../../src/interfaces/mcp/agent.js';
import { operationTools } from '../../../src/interfaces/mcp/operation-tools.js';
import { json, muster } from '../../interfaces/cli/terminal.js';
import { DeployedWorld } from '../../support/deployed-world.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type Publisher, publisherIn } from '../../support/publisher.js';

let w: DeployedWorld;
let client: Client;
let manager: Client;
let publisher: Publisher;
let http: Caller;
let operator: Record<string, string>;
const announced: unknown[] = [];

beforeAll(async () => {
  w = await DeployedWorld.open({ settings: { MUSTER_MAX_PAYLOAD: 50_000 } });
  await w.join('ann', [capability('ship').handle((input) => input)]);
  [client, manager, publisher] = await Promise.all([w.connect(), w.connect('manager'), publisherIn(w)]);
  http = await serving(manager);
  operator = w.logins.as('operator');
  await client.subscribe('message.malformed', ({ id }) => void announced.push(id));
  await refuse('order-1', { id: 'order-1', capability: 'ship', args: {}, tenant: 'acme' });
});
afterAll(async () => {
  await Promise.all([http.stop(), publisher.close()]);
  await w.close();
});

const poll = (path: string) =>
  eventually(
    () => http.ask(`GET /api/v1/${path}/result`),
    ({ status }) => status !== 404,
  );

async function refuse(id: string, body: object | string, properties: Options.Publish = {}) {
  await publisher.publish('task', 'task.ship.p2', body, { messageId: randomUUID(), ...properties });
  return poll(`tasks/${id}`);
}

const REFUSED = { status: 'dead', reason: 'invalid_input', attempt: 0, dead_letter: expect.any(String) };
const WHY = "unknown field 'args'";

it.each<[string, object | string, Options.Publish]>([
  ['in-property', { capability: 'ship', args: {} }, { messageId: 'in-property' }],
  ['in-broken-json', '{"id":"in-broken-json","capability":', {}],
  ['in-gzip', gzipSync('{"id":"in-gzip","args":{}}'), { contentEncoding: 'gzip' }],
  ['in-header', { args: {} }, { headers: { cloudEvents_id: 'in-header' } }],
  ['in-envelope', { specversion: '1.0', id: 'in-envelope', data: {} }, { contentType: 'application/cloudevents+json' }],
  ['in-large-body', { id: 'in-large-body', capability: 'ship', parameters: { text: 'a'.repeat(200_000) } }, {}],
])('the route for results ends, and the event has the id %s', async (id, body, properties) => {
  expect(await refuse(id, body, properties)).toMatchObject({ status: 200, body: { id, ...REFUSED } });
  await eventually(() => announced.includes(id), Boolean);
  expect((await muster(['dlq', 'show', id], operator)).code).toBe(0);
});

it('a long poll ends with the refusal', async () => {
  expect((await http.ask('GET /api/v1/tasks/order-1/result?wait=30')).body).toMatchObject(REFUSED);
});

it.each(['tasks/order-1', 'tasks/order-1/why', 'runs/order-1'])('%s names the refusal', async (path) => {
  const { status, body } = await http.ask(`GET /api/v1/${path}`);
  expect([status, body.code, body.detail]).toEqual([404, 'TASK_NOT_FOUND', expect.stringContaining(WHY)]);
});

it("result() rejects with the refusal, with a publisher's login", async () => {
  await expect(client.result('order-1')).rejects.toMatchObject({
    code: 'TASK_DEAD',
    message: expect.stringContaining(WHY),
  });
  await expect(client.result('never-published')).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
});

it.each(['task show', 'task why', 'dlq show'])('%s prints the refusal', async (command) => {
  expect((await muster([...command.split(' '), 'order-1'], operator)).out).toContain(WHY);
});

it('the MCP tools report the refusal', async () => {
  const [result, show] = operationTools(manager, ['taskResult', 'showTask']);
  const agent = new McpAgent(manager, 'model');
  const given = { task_id: 'order-1', wait: 1 } as never;
  expect(await result!.run(agent, given, AbortSignal.timeout(30_000))).toMatchObject(REFUSED);
  await expect(show!.run(agent, { task_id: 'order-1' } as never, AbortSignal.timeout(30_000))).rejects.toThrow(WHY);
});

it('a refused run fails, and so do its tasks', async () => {
  await publisher.publish('submit', 'run', { id: 'run-1', tasks: [{ key: 'a', capability: 'ship', after: ['a'] }] });
  expect((await poll('runs/run-1')).body).toEqual({ run: 'run-1', status: 'failed' });
  expect(await client.runOutcome('run-1')).toEqual({ run: 'run-1', status: 'failed' });
  expect(await client.outcome('run-1.a')).toMatchObject(REFUSED);
  await eventually(() => announced.includes('run-1'), Boolean);
});

it('a message that conflicts with a stored task leaves its result, and is shown by dlq show', async () => {
  await publisher.publish('task', 'task.ship.p2', { id: 'twice', capability: 'ship', parameters: { n: 1 } });
  await w.admin.until('task.completed', { task: 'twice' });
  await publisher.publish('task', 'task.ship.p2', { id: 'twice', capability: 'ship', parameters: { n: 2 } });
  const shown = await eventually(
    () => muster(['dlq', 'show', 'twice'], operator),
    ({ code }) => code === 0,
  );
  expect(shown.out).toContain('IDEMPOTENCY_CONFLICT');
  expect(await client.result('twice')).toEqual({ n: 1 });
});

it('a replay replaces the refusal with the result', async () => {
  await refuse('order-2', { id: 'order-2', capability: 'ship', args: { n: 2 } });
  const patch = '[{"op":"move","from":"/args","path":"/parameters"}]';
  expect((await json(['dlq', 'edit', 'order-2', '--patch', patch], operator)).code).toBe(0);
  expect((await json(['dlq', 'replay', 'order-2'], operator)).document.redriven).toBe(1);
  expect(await client.result('order-2')).toEqual({ n: 2 });
});

it('a scoped key reads only the refusals of its tenant', async () => {
  const { config, ports } = manager.instance;
  const keys = new ApiKeys({ ...ports, store: ports.apiKeys, actor: 'test' });
  const secured = await serving(manager, { authenticator: openAccess(config, ports.apiKeys, ports.clock, false) });
  const resultFor = async (tenant: string) => {
    const { key } = await keys.create({ label: tenant, role: 'viewer', scope: { tenants: [tenant] } });
    return secured.ask('GET /api/v1/tasks/order-1/result', { headers: { authorization: `Bearer ${key}` } });
  };
  const [own, other] = await Promise.all([resultFor('acme'), resultFor('bits')]).finally(() => secured.stop());
  expect(own.body).toMatchObject(REFUSED);
  expect([other.status, other.text.includes('args')]).toEqual([404, false]);
});
