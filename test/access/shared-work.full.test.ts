// How agents share state, vote, address each other, ask people and leave, with the logins of a deployment.
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { referenceAgents } from '../../samples/src/agents.js';
import { openAccess } from '../../src/core/access/open.js';
import type { TopicEvent } from '../../src/core/messaging/events/topics.js';
import { type Client, capability, workflow } from '../../src/index.js';
import { muster } from '../interfaces/cli/terminal.js';
import { callerOver } from '../interfaces/mcp/clients.js';
import { DeployedWorld } from '../support/deployed-world.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { root } from '../support/muster-program.js';
import { postgresSettings } from '../support/postgres.js';

jest.setTimeout(180_000);

const STRICT = { 'muster-strict-events': 'true' };
const look = capability('look').handle((_, { agent }) => agent);

describe.each(['with', 'without'])('%s PostgreSQL', (mode) => {
  let w: DeployedWorld;
  let client: Client;
  beforeAll(async () => {
    w = await DeployedWorld.open({ settings: mode === 'with' ? { ...(await postgresSettings()) } : {} });
    client = await w.connect('operator');
  });
  afterAll(() => w.close());

  it('restores the step of a checkpoint, also across an earlier restore', async () => {
    const { workflows } = client;
    const { workflow_id: id } = await workflows.createWorkflow('release');
    await workflows.checkpoint(id, 'start');
    for (const step of ['review', 'test']) {
      await workflows.updateState(id, { [step]: true }, { step });
      await workflows.checkpoint(id, `after ${step}`);
    }
    const reviewed = { current_step: 'review', doing: [{ name: 'review' }], state: { review: true } };
    expect(await workflows.restoreCheckpoint(id, 'after review')).toMatchObject(reviewed);
    await workflows.checkpoint(id, 'again');
    expect((await workflows.restoreCheckpoint(id, 'start')).current_step).toBeUndefined();
    await workflows.restoreCheckpoint(id, 'again');
    expect(await workflows.getState(id)).toMatchObject(reviewed);
  });

  it('restores the step of a workflow whose agent has stopped', async () => {
    const ship = workflow('ship', async (_, flow) => {
      await flow.step('review', () => 1);
      await flow.step('test', () => 2);
      await flow.event('go');
    });
    const ann = await w.join('ann', [ship]);
    const { id } = await client.submit(ship, {});
    await eventually(
      () => client.task(id),
      (task) => task?.status === 'suspended',
    );
    await ann.stop();
    expect(await client.workflows.restoreCheckpoint(id, 'review')).toMatchObject({ current_step: 'review' });
  });
});

describe('through the API', () => {
  let w: DeployedWorld;
  let client: Client;
  let http: Caller;
  beforeAll(async () => {
    w = await DeployedWorld.open();
    client = await w.connect('operator');
    const api = await w.connect('manager');
    const { config, ports } = api.instance;
    http = await serving(api, { authenticator: openAccess(config, ports.apiKeys, ports.clock, false) });
  });
  afterAll(async () => {
    await http.stop();
    await w.close();
  });

  async function withKey(options: string) {
    const { out } = await muster(`access keys create --label test ${options}`.split(' '), w.logins.as('operator'));
    const authorization = `Bearer ${out.trim()}`;
    const ask = (what: string, body?: unknown, headers = {}) =>
      http.ask(what.replace(' /', ' /api/v1/'), { body, headers: { authorization, ...headers } });
    return Object.assign(ask, { authorization });
  }
  const asAgent = (id: string) => withKey(`--role agent --agent ${id} --capability code`);

  it('lets the named participants of a workflow update it, and no stranger', async () => {
    const [ann, bob, eve] = [await asAgent('ann'), await asAgent('bob'), await asAgent('eve')];
    const created = await ann('PUT /workflows/shared', { type: 'release', participating_agents: ['bob'] });
    expect(created.body.participating_agents).toEqual(['ann', 'bob']);
    expect((await bob('PATCH /workflows/shared', { state: { tested: true } })).status).toBe(200);
    expect((await eve('PATCH /workflows/shared', { agents: ['eve'] })).status).toBe(403);
    expect((await bob('PATCH /workflows/shared', { agents: [] })).body.agents).toEqual(['ann', 'bob']);
    await client.onBehalfOf({ traceparent: '', tenant: 'initech' }).workflows.createWorkflow('pay', { id: 'private' });
    expect((await eve('GET /workflows/private')).status).toBe(404);
    const { agents, state } = await client.workflows.updateState('shared', { seen: true });
    expect([agents, state]).toEqual([['ann', 'bob', client.identity], { tested: true, seen: true }]);
  });

  it('asks the live agents, or the participants of a session, and names the action', async () => {
    const voters = [await w.join('v1', [look]), await w.join('v2', [look])];
    await (await w.join('gone', [look])).stop();
    const ann = await asAgent('ann');
    const { body: vote } = await ann('POST /collaboration/votes', { proposal: { action: 'rollback' } });
    expect(vote.voters).toEqual(['v1', 'v2']);
    for (const voter of voters) await voter.client.votes.cast(vote, { choice: 'yes' });
    const decisionIn = async (headers = {}) =>
      (await ann(`GET /collaboration/votes/${vote.id}`, undefined, headers)).body.decision;
    expect([await decisionIn(), await decisionIn(STRICT)]).toEqual(['approved', 'rollback']);

    const session = await voters[1]!.client.sessions.start('slow', { topic: 'Slow checkout' });
    await session.post({ category: 'observation', content: 'sure', confidence: 0.8 });
    await session.post({ category: 'observation', content: 'no confidence' });
    expect((await session.read()).confidence).toBeCloseTo(0.8);
    await voters[0]!.client.sessions.join('slow');
    await voters[0]!.stop();
    const ofSession = await ann('POST /collaboration/votes', { question: 'Restart?', session_id: 'slow' });
    expect(ofSession.body.voters).toEqual(['v2']);
    await voters[1]!.stop();
  });

  it.each([
    ['Compose', 'cicd', '3f2a9c1b7d4e'],
    ['Kustomize', 'muster-agents-cicd', '7d9f8b6c5-x2k4q'],
    ['Helm', 'shop-cicd', '7d9f8b6c5-x2k4q'],
  ])('reaches one member of a pool under %s', async (_, pool, pod) => {
    const ran: string[] = [];
    const note = capability('note').handle((input, { agent }) => ran.push(`${agent} ${input}`));
    await w.logins.apply({ agents: [{ id: pool, pool: true, capabilities: ['look', 'note'] }] });
    const login = w.logins.as(`pool.${pool}`);
    const members = await Promise.all(
      [`${pool}-${pod}`, `${pool}-other`].map((id) => w.admin.join(id, [look, note], { pool: 'cicd' }, login)),
    );
    const caller = await w.connect();
    for (const target of new Set(['cicd', pool])) {
      const member = expect.stringMatching(`^${pool}-`);
      expect(await caller.request(target, 'look')).toEqual(member);
      expect(await caller.gather([target, 'nobody'], 'look')).toEqual({
        replies: { [target]: member },
        errors: {},
        silent: ['nobody'],
      });
    }
    await caller.broadcast('note', 'excluded', { exclude: ['cicd'] });
    await caller.broadcast('note', 'sent');
    await eventually(
      async () => ran,
      ({ length }) => length >= 2,
    );
    expect(ran.map((line) => line.split(' ')[1])).toEqual(['sent', 'sent']);
    for (const member of members) await member.stop();
  });

  it('gives each sample agent its name as a pool', async () => {
    const running = await referenceAgents.get('documentation')!.as('pod-1').start({ memory: true, signals: false });
    expect(await running.client.agents()).toMatchObject([{ agent: { agent_id: 'pod-1', pools: ['documentation'] } }]);
    await running.stop();
  });

  it('asks a person once for hitl_approval_required, and publishes the decision', async () => {
    const listener = await w.connect();
    const [announced, decided]: [TopicEvent[], TopicEvent[]] = [[], []];
    await listener.subscribe('approval.requested', (event) => void announced.push(event));
    await listener.subscribe('hitl_approval_decided', (event) => void decided.push(event));
    const [ann, own] = [await asAgent('ann'), await w.join('asker', [look])];
    const data = { reason: 'Deploy?', context: { pr: 7 } };
    expect((await ann('POST /topics/hitl_approval_required/events', { data })).status).toBe(204);
    await own.client.publish('hitl_approval_required', { reason: 'Delete?' });
    await eventually(
      async () => announced,
      ({ length }) => length === 2,
    );
    const taskOf = Object.fromEntries(
      (await client.approvals()).map(({ task, questions }) => [Object.values(questions!)[0], task]),
    );
    await client.approve(taskOf['Deploy?']);
    await client.refuse(taskOf['Delete?'], { reason: 'Keep it.' });
    await Promise.all(Object.values<string>(taskOf).map((task) => client.result(task)));
    await eventually(
      async () => decided,
      ({ length }) => length === 2,
    );
    expect(decided.map((event) => event.data)).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ approved: true, task_id: taskOf['Deploy?'], ...data }),
        expect.objectContaining({ approved: false, comment: 'Keep it.' }),
      ]),
    );
    expect(await client.tasks({ capability: 'muster-approval' })).toHaveLength(2);
    await own.stop();
  });

  it('lets a tenant export and erase itself, with a grant and a confirmation', async () => {
    for (const tenant of ['acme', 'globex']) await client.submit('report', { of: tenant }, { tenant });
    const [plain, own] = [
      await withKey('--role operator --tenant acme'),
      await withKey('--role viewer --tenant acme --may-leave'),
    ];
    const erase = (tenant: string, confirm?: string) =>
      own(`POST /tenants/${tenant}/erase`, { confirm, background: false });
    const refused = [
      await plain('GET /tenants/acme/export'),
      await plain('POST /tenants/acme/erase', { confirm: 'acme' }),
      await own('GET /tenants/globex/export'),
      await erase('globex', 'globex'),
      await erase('acme'),
      await erase('acme', 'globex'),
    ];
    expect(refused.map(({ status }) => status)).toEqual(refused.map(() => 403));
    const { text } = await own('GET /tenants/acme/export');
    expect([text.includes('"of":"acme"'), text.includes('globex')]).toEqual([true, false]);
    expect((await erase('acme', 'acme')).status).toBe(200);
    expect((await client.tasks({ capability: 'report' })).map(({ tenant }) => tenant)).toEqual(['globex']);
    const journal = await client.instance.ports.journal.read({ limit: 1000 });
    expect(journal).toContainEqual(
      expect.objectContaining({ action: 'tenant.erase', actor: expect.stringMatching(/^key:/) }),
    );
  });

  it('gives a handoff the id of its thread in the strict form', async () => {
    const { authorization } = await withKey('--role viewer');
    const url = `${http.api.url}/api/v1/events?pattern=agent.handoff.requested`;
    const stream = await fetch(url, { headers: { authorization, ...STRICT }, signal: AbortSignal.timeout(30_000) });
    const hands = capability('hands').handle((_, context) => context.handOff('look', { reason: 'Yours', ask: true }));
    const [giver, taker] = [await w.join('giver', [hands]), await w.join('taker', [look])];
    await client.submit('hands');
    let text = '';
    for await (const part of stream.body!.pipeThrough(new TextDecoderStream())) {
      text += part;
      if (/^data: .*\n/m.test(text)) break;
    }
    const { entity_id, payload, handoff } = JSON.parse(/^data: (.*)$/m.exec(text)![1]!);
    expect([entity_id, entity_id === handoff]).toEqual([payload.thread_id, false]);
    await Promise.all([giver.stop(), taker.stop()]);
  });

  it("serves all MCP tools with an agent's login, and no other setting", async () => {
    await w.logins.apply({ agents: [{ id: 'model', capabilities: ['review'] }] });
    const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = w.logins.as('agent.model');
    const env = { AMQP_URL, REDIS_URL, MUSTER_PREFIX, AGENT_ID: 'model' } as Record<string, string>;
    const args = [`${root}/bin/mcp-agent-swarm.cjs`];
    const model = await callerOver(new StdioClientTransport({ command: process.execPath, args, env }), '2026');
    const { id } = await client.submit('review', {});
    const { task_id, token } = await eventually(
      () => model.call('swarm.claim_task', { capabilities: ['review'] }),
      (answer) => answer.task_id !== undefined,
    );
    await model.call('swarm.complete_task', { task_id, token, output: 'fine' });
    expect(await client.result(id)).toBe('fine');
    await model.client.close();
  });
});
