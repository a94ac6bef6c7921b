// Agents without a handler context name the parent of what they submit: over HTTP, over MCP, and on the bus.

import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { exchangeName } from '../../../src/base/bus/topology.js';
import { traceIdOf } from '../../../src/base/telemetry/tracing.js';
import { ApiKeys } from '../../../src/core/access/api-keys.js';
import { openAccess } from '../../../src/core/access/open.js';
import { RedisKeyStore } from '../../../src/core/access/redis-store.js';
import { readForeignTask } from '../../../src/core/queue/deliver/read-message.js';
import type { Task } from '../../../src/core/tasks/contract.js';
import { capability } from '../../../src/core/worker/capability.js';
import { McpAgent } from '../../../src/interfaces/mcp/agent.js';
import { operationTools } from '../../../src/interfaces/mcp/operation-tools.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type LiveTasks, liveTasks } from '../../support/live-tasks.js';

const labels = { customer: 'Acme' };
const pattern = { pattern: 'one', steps: { only: { task: 'leaf' } } };
let client: Client;
let http: Caller;
let ann: McpAgent;
let root: string;
let parent: Task;
let live: LiveTasks;

beforeAll(async () => {
  live = await liveTasks();
});
afterAll(() => live.close());
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_MAX_HOPS: 2 } });
  http = await serving(client);
  ann = new McpAgent(client, 'ann');
  root = (await client.submit('top', {}, { labels, budget: { usd: 1 }, priority: 'P1' })).id;
  parent = (await client.task(await client.submit('work', {}, { parent: root, step: 'research' })))!;
});
afterEach(async () => {
  await ann.stop();
  await http.stop();
  await client.close();
});

async function expectChild(id: string): Promise<void> {
  const child = (await client.task(id))!;
  expect(child).toMatchObject({ parent: parent.id, root, labels, budgeted: true, priority: 'P1' });
  expect(traceIdOf(child.traceparent)).toBe(traceIdOf((await client.task(root))!.traceparent));
}
const post = (path: string, body: object) => http.ask(`POST /api/v1/${path}`, { body: { parent: parent.id, ...body } });
const claim = () => ann.claim(['work'], 5000, new AbortController().signal);

it('tells an agent without the SDK where its task belongs', async () => {
  expect((await claim())!.task).toMatchObject({ id: parent.id, root, parent: root, step: 'research', labels });
});

it('accepts a parent for tasks, runs, workflows and patterns over HTTP, and lists the children', async () => {
  const children = [
    (await post('tasks', { capability: 'leaf', step: 'one' })).body.id,
    (await post('runs', { tasks: [{ capability: 'leaf' }] })).body.tasks[0],
    (await post('workflows', { type: 'leaf' })).body.workflow_id,
    (await post('patterns/runs', { pattern })).body.workflow_id,
  ];
  for (const id of children) await expectChild(id);
  const list = async (query: string): Promise<string[]> =>
    (await http.ask(`GET /api/v1/${query}`)).body.items.map(({ id }: Task) => id).sort();
  expect(await list(`tasks?parent=${parent.id}`)).toEqual([...children].sort());
  const tree = [...children, root, parent.id].sort();
  await client.submit('leaf');
  for (const query of [`tasks?root=${children[1]}`, 'tasks?label=customer=Acme', 'ready-tasks?label=customer'])
    expect(await list(query)).toEqual(tree);
});

it('accepts a parent over MCP', async () => {
  const [tool] = operationTools(client, ['submitTask']);
  const given = { capability: 'leaf', parent: parent.id };
  const { id } = (await tool!.run(ann, given as never, new AbortController().signal, undefined)) as { id: string };
  await expectChild(id);
});

it('accepts a parent for a run that is published on the bus', async () => {
  const { ports, config } = client.instance;
  await ports.bus.publish({
    exchange: exchangeName(config.MUSTER_PREFIX, 'submit'),
    routingKey: 'run',
    body: Buffer.from(JSON.stringify({ id: 'bus', parent: parent.id, tasks: [{ capability: 'leaf' }] })),
  });
  await eventually(() => client.task('bus.leaf'), Boolean);
  await expectChild('bus.leaf');
  expect(() => readForeignTask({ capability: 'leaf', parent: parent.id })).toThrow("publish a run with 'parent'");
});

it('refuses an unknown parent, a second budget, and a child beyond the maximum depth', async () => {
  const refusal = async (body: object) => (await post('tasks', { capability: 'leaf', ...body })).text;
  expect(await refusal({ parent: 'nothing' })).toContain('TASK_NOT_FOUND');
  expect(await refusal({ budget: { usd: 9 } })).toContain('share the budget of their root');
  const child = await client.submit('leaf', {}, { parent: parent.id });
  expect(await refusal({ parent: child.id })).toContain('MUSTER_MAX_HOPS');
});

it('refuses another parent in a handler', async () => {
  const work = capability('work').handle((_, context) =>
    context.client.submit('leaf', {}, { parent: root }).catch(({ message }) => message),
  );
  const running = await agent('ben', work).start(client);
  expect(await client.result(parent.id)).toContain('cannot submit for another task');
  await running.stop();
});

it('lets the credentials of an agent name only a task that this agent runs', async () => {
  await http.stop();
  const { config, ports } = client.instance;
  const store = new RedisKeyStore(live.redis, live.keys);
  http = await serving(client, { authenticator: openAccess(config, store, ports.clock, false) });
  const keys = new ApiKeys({ store, journal: ports.journal, clock: ports.clock, names: ports.names, actor: 'test' });
  const statuses = async (name: string): Promise<number[]> => {
    const { key } = await keys.create({ label: name, role: 'agent', agent: name, capabilities: ['work'] });
    const requests = {
      tasks: { capability: 'leaf' },
      runs: { tasks: [{ capability: 'leaf' }] },
      workflows: { type: 'leaf' },
      'patterns/runs': { pattern },
    };
    const headers = { authorization: `Bearer ${key}` };
    const sent = Object.entries(requests).map(([path, body]) =>
      http.ask(`POST /api/v1/${path}`, { body: { ...body, parent: parent.id }, headers }),
    );
    return (await Promise.all(sent)).map(({ status }) => status);
  };
  await claim();
  expect(await statuses('ann')).toEqual([201, 201, 201, 201]);
  expect(await statuses('ben')).toEqual([403, 403, 403, 403]);
});
