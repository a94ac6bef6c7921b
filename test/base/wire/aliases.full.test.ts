// Aliases in HTTP bodies and events, and swarm files, against the in-memory backend.
import { readFileSync } from 'node:fs';
import { load } from 'js-yaml';
import { patternOfSwarm } from '../../../src/base/wire/swarm.js';
import { matchesFilter } from '../../../src/core/messaging/events/rules.js';
import type { TopicEvent } from '../../../src/core/messaging/events/topics.js';
import { agent, type Client, capability, connect, patterns } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

const ROOT = '/api/v1/collaboration';
let client: Client;
let api: Caller;
const post = async (path: string, body: unknown, headers = {}) =>
  (await api.ask(`POST ${path}`, { body, headers })).body;
const get = async (path: string) => (await api.ask(`GET ${path}`)).body;
const register = (id: string) => post('/register', { agent_id: id, agent_name: id, capabilities: [{ name: 'code' }] });

/** Subscribes, and returns a function that waits for the first event. */
async function first(pattern: string): Promise<() => Promise<unknown>> {
  const seen: unknown[] = [];
  await client.subscribe(pattern, (event) => void seen.push(event));
  return () => eventually(async () => seen[0], Boolean);
}

beforeEach(async () => {
  client = await connect({ memory: true, signals: false, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  api = await serving(client);
});
afterEach(async () => {
  await api.stop();
  await client.close();
});

it('submits a task with its own id, and publishes its events under both names', async () => {
  const [created, assigned, completed] = await Promise.all(
    ['task.created', 'task.assigned', 'task.completed'].map(first),
  );
  const constraints = { timeout: '5m', requires_approval: null };
  const task = { id: 't-1', type: 'echo', priority: 8, assigned_to: null, parameters: { password: 'x' }, constraints };
  expect(await post('/api/v1/tasks', task)).toMatchObject({ id: 't-1' });
  expect(await post('/api/v1/tasks', { ...task, status: 'pending', result: null })).toMatchObject({ id: 't-1' });
  for (const ended of [{ status: 'completed' }, { result: 1 }])
    expect((await post('/api/v1/tasks', { ...task, ...ended })).code).toBe('INVALID_INPUT');
  expect((await post('/api/v1/tasks', { ...task, priority: 1 })).code).toBe('IDEMPOTENCY_CONFLICT');
  expect(JSON.parse((await client.instance.ports.tasks.body('t-1'))!).constraints).toEqual({ timeout: 300 });
  expect(await get('/api/v1/tasks/t-1')).toMatchObject({ type: 'echo', capability: 'echo' });
  const ann = await agent('ann', [capability('echo').handle(() => 'x'.repeat(2000))]).start(client);
  expect(await created!()).toMatchObject({ task_id: 't-1', type: 'echo', parameters: { password: '[redacted]' } });
  expect(await assigned!()).toMatchObject({ event: 'task.started', event_type: 'task.assigned', agent_id: 'ann' });
  expect(await completed!()).toMatchObject({ task_id: 't-1', omitted: ['result'] });
  await ann.stop();
});

it.each([
  ['a peer', ['cy'], 'cy'],
  ['any agent, if no peer is left', [], undefined],
])('gives a declined task whose requester has left to %s', async (_, peers, expected) => {
  for (const id of ['ann', 'ben', ...peers]) await register(id);
  const { id } = await client.submit('code');
  await post('/agents/ann/claim', { holding: [], wait_seconds: 10 });
  const request = { from_agent_id: 'ann', to_agent_id: 'ben', task_id: id, reason: 'Leaving' };
  const { thread_id } = await post(`${ROOT}/handoff/request`, request);
  await api.ask('DELETE /agents/ann');
  const registry = await client.instance.agents();
  await eventually(
    () => registry.get('ann'),
    (found) => found === undefined || found.status === 'offline',
  );
  await post(`${ROOT}/handoff/${thread_id}/decline`, { by: 'ben' });
  expect((await client.task(id))?.assigned_to).toBe(expected);
  expect((await post(`/agents/${expected ?? 'ben'}/claim`, { holding: [], wait_seconds: 10 })).tasks).toMatchObject([
    { id },
  ]);
});

it.each([
  ['on', '*.created'],
  ['off', 'task.created'],
] as const)('with aliases %s, delivers only its own topic to a subscriber of %s', async (setting, pattern) => {
  const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_EVENT_ALIASES: setting } as const;
  const own = await connect({ memory: true, signals: false, settings });
  const [seen, submitted]: [TopicEvent[], TopicEvent[]] = [[], []];
  await own.subscribe(pattern, (event) => void seen.push(event));
  await own.subscribe('task.submitted', (event) => void submitted.push(event));
  await own.submit('echo', { name: 'Ann' });
  await own.publish('task.created', 1);
  await eventually(() => seen.length > 0 && submitted.length > 0, Boolean);
  await own.close();
  expect(seen).toMatchObject([{ event: 'task.created', data: 1 }]);
  const text = JSON.stringify(submitted[0]);
  expect(text.includes('Ann')).toBe(setting === 'on');
  expect(matchesFilter({ pattern }, 'task.submitted', text)).toBe(false);
  expect(matchesFilter({ pattern: 'task.created' }, 'task.submitted', text)).toBe(setting === 'on');
});

it.each([
  [{ type: 'a', capability: 'b' }, "type: it is an alias of 'capability'"],
  [{ type: 'Not a name' }, 'type: '],
  [{ type: 'a', constraints: { timeout: '5' } }, 'constraints.timeout: '],
  [{ type: 'a', typo: null }, 'typo'],
])('refuses %j', async (body, problem) => {
  expect((await post('/api/v1/tasks', body)).detail).toContain(problem);
});

it('opens a thread and sends a message', async () => {
  const sent = await first('agent.message.sent');
  const spec = { thread_type: 'review', ticket_id: 'OPS-1', thread_metadata: { pr: 1 } };
  const { thread_id } = await post(`${ROOT}/threads`, { ...spec, participants: ['ops/ann'], task_id: null });
  expect((await get(`${ROOT}/threads`)).items).toMatchObject([spec]);
  const payload = { thread_id, from_agent_id: 'ops/ann', message_type: 'question', message_metadata: { a: 1 } };
  const message = { ...payload, content: 'A or B?', to_agent_id: null };
  expect(await post(`${ROOT}/messages`, message)).toMatchObject({ ...payload, content: 'A or B?', from: 'ops/ann' });
  expect(await sent()).toMatchObject({ entity_type: 'message', payload: { ...payload, to_agent_id: null } });
  expect((await post(`${ROOT}/messages`, message, { 'muster-agent': 'bob' })).code).toBe('INVALID_INPUT');
});

it('hands off the running attempt only for its own agent', async () => {
  const requested = await first('agent.handoff.requested');
  await Promise.all(['ann', 'bob'].map(register));
  const { id } = await client.submit('code', {});
  await post('/agents/ann/claim', { holding: [] });
  const body = { from_agent_id: 'ann', to_agent_id: 'bob', task_id: id, reason: 'Needs Python' };
  expect((await post(`${ROOT}/handoff/request`, { ...body, from_agent_id: 'bob' })).code).toBe('LEASE_LOST');
  const { thread_id, message_id } = await post(`${ROOT}/handoff/request`, body);
  expect(message_id).toBe(`${thread_id}.1`);
  expect(await requested()).toMatchObject({ payload: { ...body, thread_id } });
});

it('lets all live agents vote on a proposal', async () => {
  await Promise.all(['ann', 'bob'].map(register));
  const proposal = { action: 'rollback' };
  const { id } = await post(`${ROOT}/votes`, { proposal, quorum: 'unanimous', threshold: 0.5, timeout: '5m' });
  for (const voter of ['ann', 'bob']) await post(`${ROOT}/votes/${id}/ballots`, { agent: voter, vote: 'yes' });
  expect(await get(`${ROOT}/votes/${id}`)).toMatchObject({
    proposal,
    decision: 'approved',
    votes_for: 2,
    votes_against: 0,
    abstentions: 0,
    ballots: [{ agent: 'ann', vote: 'yes' }, { agent: 'bob' }],
  });
});

it('publishes the content of a session', async () => {
  const [started, proposed, completed] = await Promise.all(
    ['session.started', 'hypothesis.proposed', 'session.completed'].map(first),
  );
  const session = await client.sessions.start('s', { context: { service: 'db' } });
  const id = await session.post({ category: 'hypothesis', content: 'disk full', confidence: 0.5 });
  await post(`${ROOT}/sessions/s/complete`, { outcome: { cause: 'disk' } });
  expect(await started!()).toMatchObject({ session_id: 's', context: { service: 'db' } });
  expect(await proposed!()).toMatchObject({ hypothesis_id: id, description: 'disk full', confidence: 0.5 });
  expect(await completed!()).toMatchObject({ outcome: { cause: 'disk' } });
});

describe('swarm files', () => {
  async function run(file: unknown, ids: readonly string[]): Promise<unknown> {
    const echoes = ['investigate', 'synthesize', 'refine'].map((name) => capability(name).handle((input) => input));
    const agents = await Promise.all(ids.map((id) => agent(id, [...echoes, patterns()]).start(client)));
    const { workflow_id } = await post('/api/v1/patterns/runs', file);
    return client.result(workflow_id).finally(() => Promise.all(agents.map((one) => one.stop())));
  }
  const stage = (number: number, more: object) => ({ stage: number, agent: 'ann', task: 'Print ${HOME}', ...more });

  it('synthesizes without an agent that misses the timeout', async () => {
    const file = load(readFileSync(`${__dirname}/../../../examples/swarm.yaml`, 'utf8').replace('10m', '2s'));
    expect(await run(file, ['ops/metrics', 'ops/lead'])).toMatchObject({
      action: 'Name the root cause',
      results: [
        { agent: 'ops/metrics', result: { focus: 'Latency by endpoint', session_id: expect.any(String) } },
        { agent: 'ops/logs', result: null },
      ],
    });
  });

  it('passes named outputs between stages, and keeps text literal', async () => {
    const stages = [stage(1, { output: 'scope' }), stage(2, {}), stage(3, { input: 'scope' })];
    const result = await run({ swarm: { type: 'progressive_refinement', stages } }, ['ann']);
    expect(result).toMatchObject({ stage: 3, task: 'Print ${HOME}', input: { stage: 1 } });
  });

  it('refuses an input that no earlier stage produces', () => {
    const stages = [stage(1, { output: 'scope' }), stage(2, { input: 'scop' })];
    expect(() => patternOfSwarm({ swarm: { type: 'progressive_refinement', stages } })).toThrow(
      "swarm.stages.1.input: no earlier stage has the output 'scop'",
    );
  });
});

it('counts all three ballots of a vote on an action, and names the action', async () => {
  const { id } = await post(`${ROOT}/votes`, { proposal: { action: 'rollback' }, voters: ['ann', 'bob', 'cy'] });
  for (const [agent, vote] of Object.entries({ ann: 'yes', bob: 'yes', cy: 'abstain' }))
    expect((await api.ask(`POST ${ROOT}/votes/${id}/ballots`, { body: { agent, vote } })).status).toBe(204);
  expect(await get(`${ROOT}/votes/${id}`)).toMatchObject({
    decision: 'approved',
    action: 'rollback',
    votes_for: 2,
    votes_against: 0,
    abstentions: 1,
  });
});

it.each(['success', 'failure'])('exchanges a request and a response with the status %s', async (status) => {
  await post('/register', { agent_id: 'ann', agent_name: 'ann', capabilities: ['count'], request_delivery: 'claim' });
  const message = (type: string, agent: string, body: object) => ({
    id: 'm-1',
    source: { agent, session: 's' },
    type,
    [type]: body,
  });
  const ask = (to: string) =>
    post('/api/v1/requests', message('request', 'ben', { to, capability: 'count', parameters: { a: 1 } }), {
      'muster-strict-events': 'true',
    });
  const asked = ask('any');
  const [{ request }] = (await post('/agents/ann/requests/claim', {})).requests;
  expect(request).toMatchObject({ source_agent: 'ben', action: 'count', parameters: { a: 1 } });
  const response = { request_id: request.event_id, status, result: { n: 2 } };
  expect((await post('/agents/cy/requests/respond', message('response', 'cy', response))).code).toBe('INVALID_INPUT');
  await post('/agents/ann/requests/respond', message('response', 'ann', response));
  expect(await asked).toEqual({
    ...message('response', 'ann', { ...response, request_id: 'm-1' }),
    id: expect.any(String),
    timestamp: expect.any(String),
  });
  expect((await ask('nobody')).response).toMatchObject({
    status: 'failure',
    result: { error: expect.stringContaining('NO_AGENT') },
  });
});
