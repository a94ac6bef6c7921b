// The tools of the MCP server, called by the official client in this process, over both revisions of the protocol.
import { InMemoryTransport } from '@modelcontextprotocol/client';
import { serveStdio } from '@modelcontextprotocol/server/stdio';
import { agent } from '../../../src/app/agent/define.js';
import { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { Instance } from '../../../src/app/instance.js';
import { MemoryWorld, portsOf } from '../../../src/app/memory-stores.js';
import { loadConfig } from '../../../src/base/process/config.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { capability } from '../../../src/core/worker/capability.js';
import { McpAgent } from '../../../src/interfaces/mcp/agent.js';
import { definitionOf, type McpOptions, mcpServers } from '../../../src/interfaces/mcp/server.js';
import { SWARM_TOOLS } from '../../../src/interfaces/mcp/tools.js';
import { FEATURES, operationsOf } from '../../../src/interfaces/operations/catalog.js';
import { callerOver, type Revision, type ToolCaller } from './clients.js';

const NAMES = [
  'swarm.join_session',
  'swarm.post_finding',
  'swarm.get_findings',
  'swarm.claim_task',
  'swarm.complete_task',
  'swarm.propose_action',
  'swarm.vote',
];

let client: Client;
let closing: (() => Promise<unknown>)[];
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_PREFIX: 'mcp-test' } });
  closing = [];
});
afterEach(async () => {
  for (const close of closing.reverse()) await close();
  await client.close();
});

async function model(
  id: string,
  revision: Revision,
  options: Partial<McpOptions> & { readonly name?: string } = {},
): Promise<ToolCaller> {
  const agent = new McpAgent(client, id);
  closing.push(() => agent.stop());
  const [near, far] = InMemoryTransport.createLinkedPair();
  const served = serveStdio(mcpServers({ client, agent, names: 'auto', operations: [], ...options }), {
    transport: far,
  });
  closing.push(() => served.close());
  return callerOver(near, revision, options.name);
}

const listed = async ({ client }: ToolCaller) => (await client.listTools()).tools.map(({ name }) => name);

describe.each(['2025', '2026'] as const)('a client of %s', (revision) => {
  it('takes part in a session', async () => {
    const [ann, bob] = [await model('ann', revision), await model('bob', revision)];
    const session_id = 'slow';
    expect(await ann.refused('swarm.join_session', { session_id })).toMatch(/^SESSION_NOT_FOUND: /);
    const focus = 'errors by route';
    const joined = await ann.call('swarm.join_session', { session_id, topic: 'Slow checkout', focus });
    expect(joined).toMatchObject({ topic: 'Slow checkout', participants: ['ann'], questions: [], findings: 0 });
    expect(joined.taken).toBeUndefined();
    expect(await bob.call('swarm.join_session', { session_id, focus })).toMatchObject({
      participants: ['ann', 'bob'],
      questions: [focus],
      taken: 'ann',
    });
    const evidence = [{ source: 'logs', query: focus, result: 'x'.repeat(5000) }];
    const found = { session_id, category: 'observation', content: '502 on /pay', confidence: 0.9, evidence };
    expect(await ann.call('swarm_post_finding', { ...found, answers: focus })).toEqual({ finding_id: '1' });
    expect(await bob.call('swarm.join_session', { session_id, focus })).toMatchObject({ taken: 'finding 1' });
    const { findings, next } = await bob.call('swarm.get_findings', { session_id });
    expect(findings).toMatchObject([{ id: '1', by: 'ann', content: '502 on /pay' }]);
    expect(findings[0].evidence[0].result).toMatch(/^x{1000}[.]{3} \(4000 more characters\)$/);
    expect(await bob.call('swarm.get_findings', { session_id, after: next })).toEqual({ findings: [], next });
    const action = { session_id, type: 'modify', target: 'checkout', parameters: { replicas: 3 } };
    const pending = { status: 'proposed', vote_id: expect.any(String) };
    expect(await bob.call('swarm.propose_action', action)).toEqual({ action_id: '1', ...pending });
    await client.sessions.at(session_id).approve('1');
    expect(await bob.call('swarm.propose_action', action)).toEqual({ action_id: '1', status: 'approved' });
    // The approval is used up.
    expect(await bob.call('swarm.propose_action', action)).toEqual({ action_id: '2', ...pending });
    await client.sessions.at(session_id).reject('2', 'never');
    for (const again of [action, { ...action, requires_approval: false }])
      expect(await bob.call('swarm.propose_action', again)).toEqual({
        action_id: '2',
        status: 'rejected',
        reason: 'never',
      });
    expect(await bob.call('swarm.propose_action', { ...action, type: 'query' })).toMatchObject({ status: 'proposed' });
  });

  it('votes on a proposed action, which still needs the approval of a person', async () => {
    const [ann, bob, cy] = [await model('ann', revision), await model('bob', revision), await model('cy', revision)];
    const session_id = 'outage';
    for (const one of [ann, bob]) await one.call('swarm.join_session', { session_id, topic: 'Errors' });
    const action = { session_id, type: 'modify', target: 'checkout', parameters: { replicas: 3 } };
    const { vote_id } = await ann.call('swarm.propose_action', action);
    // A later participant does not cause a second vote.
    await cy.call('swarm.join_session', { session_id });
    expect(await ann.call('swarm.propose_action', action)).toEqual({ action_id: '1', status: 'proposed', vote_id });
    const { waiting } = await bob.call('swarm.vote', {});
    expect(waiting).toMatchObject([{ vote_id }]);
    expect(JSON.parse(waiting[0].question)).toEqual({ ...action, action_id: '1', by: 'ann' });
    await ann.call('swarm.vote', { vote_id, choice: 'yes' });
    expect(await bob.call('swarm.vote', { vote_id, choice: 'yes' })).toEqual({ decision: 'approved' });
    expect(await ann.call('swarm.propose_action', action)).toMatchObject({ status: 'proposed', advice: 'for' });
    await client.sessions.at(session_id).approve('1');
    expect(await ann.call('swarm.propose_action', action)).toEqual({ action_id: '1', status: 'approved' });

    const large = { session_id, type: 'query', target: 'logs', parameters: { filter: 'x'.repeat(5000) } };
    expect(await ann.call('swarm.propose_action', large)).toMatchObject({ status: 'approved' });
    const [{ question }] = (await cy.call('swarm.vote', {})).waiting;
    expect(JSON.parse(question)).toMatchObject({ action_id: '2', omitted: ['parameters'] });
  });

  it('posts a finding whose content is an object', async () => {
    const ann = await model('ann', revision);
    const session = await client.sessions.start('outage');
    const finding = { session_id: 'outage', category: 'observation', content: { errors: 7 }, confidence: 1 };
    await ann.call('swarm.post_finding', finding);
    expect((await session.findings()).findings).toMatchObject([{ content: '{"errors":7}' }]);
  });

  it('gets long context values truncated each time it joins', async () => {
    const ann = await model('ann', revision);
    const context = { log: 'x'.repeat(30_000), hosts: Array.from({ length: 2000 }, (_, n) => n), service: 'checkout' };
    await client.sessions.start('large', { context });
    expect((await ann.call('swarm.join_session', { session_id: 'large' })).context).toEqual({
      log: `${'x'.repeat(1000)}... (29000 more characters)`,
      hosts: expect.stringMatching(/^\[0,1,2.* more characters\)$/),
      service: 'checkout',
    });
  });

  it('works on tasks', async () => {
    const ann = await model('ann', revision);
    const capabilities = ['review'];
    expect(await ann.call('swarm.claim_task', { capabilities, wait_seconds: 0 })).toEqual({});
    const tasks = await Promise.all([1, 2, 3].map((n) => client.submit('review', { n })));
    const claimed = [];
    for (const _ of tasks) claimed.push(await ann.call('swarm.claim_task', { capabilities }));
    expect(claimed.map(({ parameters }) => parameters.n).sort()).toEqual([1, 2, 3]);
    const [first, second, third] = claimed.map(({ task_id, token }) => ({ task_id, token }));
    const end = 'swarm.complete_task';
    expect(await ann.call(end, { ...first, progress: 'half of it' })).toMatchObject({ status: 'running' });
    expect(await ann.refused(end, first!)).toMatch(/give one of output, error and progress/);
    expect(await ann.call(end, { ...first, output: { ok: true } })).toEqual({ status: 'completed' });
    expect(await client.result(first!.task_id)).toEqual({ ok: true });
    expect(await ann.call(end, { ...second, error: 'no such branch' })).toEqual({ status: 'failed' });
    expect(await ann.refused(end, { ...third, token: third!.token - 1, output: 1 })).toMatch(/^LEASE_LOST/);
  });

  it('gets a task for each of several concurrent calls', async () => {
    const ann = await model('ann', revision);
    const capabilities = ['review'];
    const calls = [1, 2, 3].map(() => ann.call('swarm.claim_task', { capabilities, wait_seconds: 15 }));
    for (const n of [1, 2, 3]) await client.submit('review', { n });
    expect((await Promise.all(calls)).map(({ parameters }) => parameters.n).sort()).toEqual([1, 2, 3]);
  });

  it('may send null for unused arguments, and values as strings', async () => {
    const ann = await model('ann', revision);
    await ann.call('swarm.join_session', { session_id: 7, topic: 'Slow checkout', focus: null });
    const evidence = '[{"source":"logs","query":null,"result":"[1]"}]';
    const finding = { session_id: '7', category: 'observation', content: '[502]', confidence: '0.9', evidence };
    await ann.call('swarm.post_finding', { ...finding, answers: '' });
    const { findings } = await ann.call('swarm.get_findings', {
      session_id: '7',
      after: '',
      category: '',
      limit: null,
    });
    expect(findings).toMatchObject([{ content: '[502]', confidence: 0.9, evidence: [{ result: '[1]' }] }]);
    expect(await ann.refused('swarm.post_finding', { ...finding, confidence: 'high' })).toMatch(/confidence/);
    expect(await ann.refused('swarm.post_finding', { ...finding, content: null })).toMatch(/content/);
  });

  it('returns results with the intended type', async () => {
    const ann = await model('ann', revision);
    const end = async (given: object) => {
      await client.submit('review', {}, { retry: { max_attempts: 1 } });
      const { task_id, token } = await ann.call('swarm.claim_task', { capabilities: '["review"]' });
      await ann.call('swarm.complete_task', { task_id, token: String(token), error: null, progress: '', ...given });
      const { output, error } = await client.outcome(task_id);
      return error?.message ?? output;
    };
    expect(await end({ output: '{"approved":true}' })).toEqual({ approved: true });
    for (const output of ['42', '[draft] ok', '', null, 42]) expect(await end({ output })).toBe(output);
    expect(await end({ output: null, error: 'no such branch' })).toBe('no such branch');
  });

  it("gets a task's dependency results and handoffs", async () => {
    const ann = await model('ann', revision);
    const worker = await agent('worker', [
      capability('summarise').handle((n) => `chapter ${n}`),
      capability('triage').handle((_, context) => context.handOff('edit', { reason: 'needs a model' })),
    ]).start(client);
    closing.push(() => worker.stop());
    await client.coordination.split('summarise', [1, 2], { join: 'make-book' });
    const join = await ann.call('swarm.claim_task', { capabilities: ['make-book'] });
    expect([join.attempt, Object.values(join.dependencies).sort()]).toEqual([1, ['chapter 1', 'chapter 2']]);
    await client.submit('triage', {});
    expect(await ann.call('swarm.claim_task', { capabilities: ['edit'] })).toMatchObject({
      handoffs: [{ from: 'worker', reason: 'needs a model' }],
    });
  });

  it('votes', async () => {
    const ann = await model('ann', revision);
    const { id } = await client.votes.open('Merge #42?', { voters: ['ann'] });
    expect(await ann.call('swarm.vote', {})).toEqual({ waiting: [{ vote_id: id, question: 'Merge #42?' }] });
    expect(await ann.refused('swarm.vote', { vote_id: id })).toMatch(/yes, no, abstain/);
    const ballot = { vote_id: id, choice: 'yes', confidence: 0.9, reason: 'the tests pass' };
    expect(await ann.call('swarm.vote', ballot)).toEqual({ decision: 'approved' });
    expect((await client.votes.get(id))!.ballots).toMatchObject([{ voter: 'ann', choice: 'yes' }]);
  });

  it('gets errors that list the valid choices', async () => {
    const ann = await model('ann', revision);
    const wrong = { session_id: 's', category: 'guess', content: 'x', confidence: 1 };
    expect(await ann.refused('swarm.post_finding', wrong)).toMatch(/INVALID_INPUT: .*category/);
    await expect(ann.client.callTool({ name: 'swarm.dance' })).rejects.toMatchObject({
      code: -32602,
      message: expect.stringMatching(/no tool "swarm.dance"; available tools: swarm.join_session/),
    });
  });

  it('sees tool names that it accepts', async () => {
    const underscored = NAMES.map((name) => name.replace('.', '_'));
    expect(await listed(await model('a', revision))).toEqual(NAMES);
    for (const name of ['claude-ai', 'claude-ai (via mcp-remote 0.1.29)', 'cursor-vscode', 'github-copilot-developer'])
      expect(await listed(await model('b', revision, { name }))).toEqual(underscored);
    expect(await listed(await model('b', revision, { name: 'claude-code' }))).toEqual(NAMES);
    expect(await listed(await model('c', revision, { name: 'claude-ai', names: 'dots' }))).toEqual(NAMES);
    expect(await listed(await model('d', revision, { names: 'underscores' }))).toEqual(underscored);
  });

  it('reads a task tree, with its fan-outs folded', async () => {
    const ann = await model('ann', revision, { operations: ['showTaskTree'] });
    const run = await client.run({ tasks: Array.from({ length: 12 }, () => ({ capability: 'paint' })) });
    expect(await ann.call('muster.showTaskTree', { task_id: run.id })).toMatchObject({ folded: { tasks: 9 } });
    expect((await ann.call('muster.showTaskTree', { task_id: run.id, all: true })).nodes).toHaveLength(12);
  });

  it('gets catalog operations as tools when configured', async () => {
    const ann = await model('ann', revision, { operations: ['listTasks', 'cancelTask'] });
    expect((await listed(ann)).slice(7)).toEqual(['muster.listTasks', 'muster.cancelTask']);
    const { id } = await client.submit('paint', {});
    expect(await ann.call('muster.listTasks', { limit: 1 })).toMatchObject({ items: [{ id }] });
    expect(await ann.call('muster_cancelTask', { task_id: id })).toMatchObject({ cancelled: true });
    expect(await ann.refused('muster.listTasks', { limt: 1 })).toMatch(/limt/);
    const [entry] = await client.instance.ports.journal.read({ limit: 1 });
    expect(entry).toMatchObject({ actor: 'ann', action: 'task.cancel' });
    expect(() => mcpServers({ client, agent: new McpAgent(client, 'x'), names: 'auto', operations: ['nope'] })).toThrow(
      /MUSTER_MCP_OPERATIONS/,
    );
  });
});

it('waits for results and sends requests with tools, and reports routes that cannot be tools', async () => {
  const running = await agent(
    'cy',
    capability('double').handle((n) => 2 * Number(n)),
  ).start(client);
  closing.push(() => running.stop());
  const ann = await model('ann', '2025', { operations: ['taskResult', 'runResult', 'askAgent'] });
  const { id } = await client.submit('double', 2);
  expect(await ann.call('muster.taskResult', { task_id: id })).toMatchObject({ output: 4 });
  expect(await ann.call('muster.runResult', { run_id: id })).toMatchObject({ status: 'completed' });
  expect(await ann.call('muster.askAgent', { target: 'cy', action: 'double', parameters: 3 })).toMatchObject({
    result: 6,
  });
  const event = { event_type: 'agent_request', source_agent: 'bob', target_agent: 'cy', action: 'double' };
  await expect(ann.call('muster.askAgent', event)).rejects.toThrow('INVALID_INPUT');
  await expect(model('bob', '2025', { operations: ['streamEvents'] })).rejects.toThrow('works only over HTTP');
});

it('reads the log of a task with a tool', async () => {
  const counts = capability('count').handle((_, { log }) => {
    for (const word of ['one', 'two']) log.info(word);
  });
  const running = await agent('cy', counts).start(client);
  closing.push(() => running.stop());
  const ann = await model('ann', '2025', { operations: ['listLogs'] });
  const { id } = await client.submit('count');
  await client.result(id);
  const last = await ann.call('muster.listLogs', { task_id: id, tail: true, limit: 1 });
  expect(last).toMatchObject({ items: [{ message: 'two' }], more: false });
  expect(await ann.refused('muster.listLogs', { task_id: 'missing' })).toMatch(/missing/);
});

it('the definitions of all tools are below 1,500 tokens', () => {
  const text = JSON.stringify({ tools: SWARM_TOOLS.map((tool) => definitionOf(tool, tool.name)) });
  // Counted as four characters a token.
  expect(Math.ceil(text.length / 4)).toBeLessThan(1500);
});

it('every argument of every tool has a type, and the tools of operations convert arguments too', async () => {
  const ann = await model('ann', '2026', { operations: FEATURES.flatMap(operationsOf).map(({ id }) => id) });
  const { tools } = await ann.client.listTools();
  const untyped = tools.flatMap(({ name, inputSchema: { properties = {} } }) =>
    Object.entries(properties)
      .filter(([, schema]) => !['type', 'anyOf', 'oneOf', 'allOf', '$ref'].some((key) => key in (schema as object)))
      .map(([argument]) => `${name} ${argument}`),
  );
  expect(untyped).toEqual([]);
  const { id } = await ann.call('muster.submitTask', { capability: 'paint', parameters: '{"wall":1}', priority: null });
  expect((await client.task(id))?.parameters).toEqual({ wall: 1 });
  expect(await ann.call('muster.listRuns', { alone: true, limit: '1', cursor: null })).toMatchObject({
    items: [{ id }],
  });
});

describe('untrusted work', () => {
  const operations = ['submitTask', 'taskResult', 'showTask', 'listTasks', 'askAgent'];
  const browse = capability('browse').handle((_, { markUntrusted }) => markUntrusted('web').then(() => 'page'));
  const deploy = capability('deploy', { untrusted: 'refuse' }).handle(() => 'deployed');

  it.each(['taskResult', 'showTask', 'listTasks', 'askAgent'])(
    'marks the task of a model that calls %s, and what it then starts without naming a parent',
    async (reader) => {
      const worker = await agent('worker', [browse, deploy]).start(client);
      closing.push(() => worker.stop());
      const page = await client.submit('browse');
      await client.result(page);
      await client.submit('review');
      const ann = await model('ann', '2026', { operations });
      const { task_id, token } = await ann.call('swarm.claim_task', { capabilities: ['review'] });
      const submit = async () =>
        (await client.outcome((await ann.call('muster.submitTask', { capability: 'deploy' })).id)).status;
      expect(await submit()).toBe('completed');
      const given = { listTasks: {}, askAgent: { target: 'any', action: 'browse' } }[reader] ?? { task_id: page.id };
      await ann.call(`muster.${reader}`, given);
      expect(await submit()).toBe('dead');
      expect(await ann.refused('muster.askAgent', { target: 'any', action: 'deploy' })).toMatch(/^UNTRUSTED_REFUSED/);
      await ann.call('swarm.complete_task', { task_id, token, output: 'done' });
      expect((await client.outcome(task_id)).untrusted?.source).toBe('web');
      expect(await submit()).toBe('completed');
    },
  );

  it.each(['swarm.get_findings', 'muster.listFindings', 'muster.listLogs', 'muster.listChunks'])(
    'marks the task of a model that reads what marked work wrote with %s',
    async (reader) => {
      const write = capability('write').handle(async (_, context) => {
        await context.markUntrusted('web');
        context.log.info('page');
        await context.emit('page');
        await (await context.client.sessions.start('s')).post({ category: 'observation', content: 'x', confidence: 1 });
      });
      const worker = await agent('worker', write).start(client);
      closing.push(() => worker.stop());
      const page = await client.submit('write');
      await client.result(page);
      await client.submit('review');
      const ann = await model('ann', '2026', { operations: ['listFindings', 'listLogs', 'listChunks'] });
      const { task_id } = await ann.call('swarm.claim_task', { capabilities: ['review'] });
      await ann.call(reader, /findings/i.test(reader) ? { session_id: 's' } : { task_id: page.id });
      expect((await client.task(task_id))?.untrusted).toEqual({ source: 'web', read_by: 'review', via: [page.id] });
    },
  );

  it('refuses every operator action to a model that holds a marked task, except cancelling what it started', async () => {
    const all = FEATURES.flatMap(operationsOf).filter(({ role }) => role === 'operator' || role === 'admin');
    const outside = client.onBehalfOf({ traceparent: '', untrusted: { source: 'web' } });
    await outside.submit('review');
    const { id } = await client.submit('other');
    const ann = await model('ann', '2026', { operations: ['submitTask', ...all.map(({ id }) => id)] });
    await ann.call('swarm.claim_task', { capabilities: ['review'] });
    for (const operation of all) {
      const given = Object.fromEntries(Object.keys(operation.params?.shape ?? {}).map((name) => [name, id]));
      expect(`${operation.id} ${await ann.refused(`muster.${operation.id}`, given)}`).toMatch(/ FORBIDDEN.*untrusted/);
    }
    const own = await ann.call('muster.submitTask', { capability: 'other' });
    expect(await ann.call('muster.cancelTask', { task_id: own.id })).toMatchObject({ cancelled: true });
  });
});

it("releases a model's claimed question when the model leaves", async () => {
  const session = await client.sessions.start('slow');
  const ann = await model('ann', '2026');
  await ann.call('swarm.join_session', { session_id: 'slow', focus: 'errors' });
  expect(await client.agents({})).toMatchObject([{ agent: { agent_id: 'ann', status: 'active' } }]);
  expect(await session.claim('errors')).toBe(false);
  for (const close of closing.splice(0).reverse()) await close();
  expect(await session.claim('errors')).toBe(true);
});

it('a task that a model abandons fails after half an hour, unless the model reports progress', async () => {
  const clock = new ManualClock();
  const instance = await Instance.open(portsOf(new MemoryWorld({ clock })), loadConfig({}), 'test');
  const forgetful = new Client(instance, async () => undefined);
  const agent = new McpAgent(forgetful, 'ann');
  /** Lets work that waits for timers continue. */
  const during = async <T>(work: Promise<T>): Promise<T> => {
    let isDone = false;
    const done = work.finally(() => {
      isDone = true;
    });
    while (!isDone) {
      clock.advance(10);
      await new Promise(setImmediate);
    }
    return done;
  };
  closing.push(() => during(instance.close()));
  const claim = () => during(agent.claim(['review'], 1000, new AbortController().signal));
  // No manager runs to park a task until its capability is offered.
  expect(await claim()).toBeUndefined();
  const { id } = await during(forgetful.submit('review', {}));
  const { task } = (await claim())!;
  const status = async () => (await forgetful.task(id))!.status;
  /** In steps, so that heartbeats are sent in between. */
  const pass = async (minutes: number) => {
    for (let step = 0; step < minutes * 4; step++) {
      clock.advance(15_000);
      await new Promise(setImmediate);
    }
  };
  await pass(29);
  await agent.progress(id, task.token, 'half of it');
  await pass(29);
  expect(await status()).toBe('running');
  await pass(2);
  expect(await status()).toBe('retrying');
  await during(agent.stop());
});

it('releases the tasks of a model that leaves', async () => {
  const agent = new McpAgent(client, 'ann');
  const { id } = await client.submit('review', {});
  const claimed = await agent.claim(['review'], 5000, new AbortController().signal);
  expect(claimed?.task.id).toBe(id);
  await agent.stop();
  const other = new McpAgent(client, 'bob');
  closing.push(() => other.stop());
  expect((await other.claim(['review'], 5000, new AbortController().signal))?.task).toMatchObject({ id });
});

it('maps tool arguments to operation fields', async () => {
  const ann = await model('ann', '2026', { operations: ['listRuns', 'listAgents'] });
  expect(await ann.call('muster.listRuns', { alone: 'true' })).toMatchObject({ items: [] });
  expect(await ann.refused('muster.listAgents', { schemas: 'perhaps' })).toMatch(/^INVALID_INPUT: /);
});

it("extends a task's timeout on progress, and reports its deadline if that comes first", async () => {
  const ann = await model('ann', '2026');
  const claim = async () => ann.call('swarm.claim_task', { capabilities: ['review'] });
  const { id } = await client.submit('review', {}, { timeoutMs: 60_000 });
  const { task_id, token } = await claim();
  const extend = jest.spyOn(client.instance.ports.tasks, 'extend');
  await ann.call('swarm.complete_task', { task_id, token, progress: 'half' });
  expect(extend).toHaveBeenCalledWith(id, token, 60_000);
  await ann.call('swarm.complete_task', { task_id, token, output: 1 });
  const deadline = new Date(Date.now() + 300_000);
  await client.submit('review', {}, { deadlineAt: deadline });
  expect(await claim()).toMatchObject({ until: deadline.toISOString() });
});
