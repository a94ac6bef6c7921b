// Every role on every route: who is denied, whose objects an agent can change, and who sees secrets in payloads.

import { once } from 'node:events';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { WebSocket } from 'ws';
import { keysFor } from '../../src/app/catalog.js';
import { ApiKeys } from '../../src/core/access/api-keys.js';
import { ROLES } from '../../src/core/access/contract.js';
import { openAccess } from '../../src/core/access/open.js';
import { RedisKeyStore } from '../../src/core/access/redis-store.js';
import { ownersOfParent } from '../../src/core/queue/submit/parent.js';
import { capability, workflow } from '../../src/index.js';
import type { Route } from '../../src/interfaces/api/route.js';
import { ROUTES } from '../../src/interfaces/api/routes.js';
import { openMcpAccess } from '../../src/interfaces/mcp/access.js';
import { serveMcp } from '../../src/interfaces/mcp/serve.js';
import { FEATURES, operationsOf } from '../../src/interfaces/operations/catalog.js';
import { environmentOf, muster } from '../interfaces/cli/terminal.js';
import { callerOver } from '../interfaces/mcp/clients.js';
import { type Answered, type Caller, serving } from '../support/http.js';
import { type World, world } from '../support/world.js';

/** `agent` and `stranger` are the keys of the agents ann and eve; `partner` is that of one with the capability `manual`. */
type Who = (typeof ROLES)[number] | 'stranger' | 'partner';

let fleet: World;
let http: Caller;
const keys = {} as Record<Who, string>;
const headersOf = (who: Who) => ({ authorization: `Bearer ${keys[who]}` });

beforeAll(async () => {
  fleet = await world();
  await fleet.manager();
  const { config, ports } = fleet.client.instance;
  const { clock, names, journal } = ports;
  const store = new RedisKeyStore(fleet.redis, keysFor(fleet.prefix));
  const desk = new ApiKeys({ store, journal, clock, names, actor: 'tester' });
  for (const role of ['guest', 'viewer', 'operator', 'admin'] as const)
    keys[role] = (await desk.create({ role, label: role })).key;
  const agentKey = async (agent: string, offered: string) =>
    (await desk.create({ role: 'agent', label: agent, agent, capabilities: [offered], scope: { capabilities: ['*'] } }))
      .key;
  keys.agent = await agentKey('ann', 'review');
  keys.stranger = await agentKey('eve', '*');
  keys.partner = await agentKey('pat', 'manual');
  http = await serving(fleet.client, { authenticator: openAccess(config, store, clock, false) });
});
afterAll(async () => {
  await http.stop();
  await fleet.close();
});

function call(who: Who, id: string, params: Record<string, string> = {}, body?: object, query = ''): Promise<Answered> {
  const { method, path } = ROUTES.find((route) => route.id === id)!;
  const filled = path.replace(/\{(\w+)\}/g, (_, name) => params[name] ?? '-');
  return http.ask(`${method} ${filled}${query}`, { headers: headersOf(who), ...(body && { body }) });
}

const guarded = ROUTES.filter(({ role }) => role !== 'anyone');

describe('roles', () => {
  /** The role is checked before the input, so an invalid request shows who is let through without changing anything. */
  const probe = ({ id, method }: Route, who: Who) =>
    method === 'GET' || method === 'DELETE'
      ? call(who, id, {}, undefined, '?unknown=1')
      : call(who, id, {}, { unknown: 1 });

  it.each(ROLES)('%s is denied exactly the routes of higher roles', async (role) => {
    const refused: string[] = [];
    for (const route of guarded) if ((await probe(route, role)).status === 403) refused.push(route.id);
    const higher: readonly string[] = [
      ...ROLES.slice(ROLES.indexOf(role) + 1),
      ...(role === 'viewer' ? ['guest'] : []),
    ];
    expect(refused).toEqual(guarded.filter((route) => higher.includes(route.role)).map(({ id }) => id));
  });

  it('a guest opens only exposed capabilities: no other route, the WebSocket or the MCP server of an agent', async () => {
    const open = guarded.filter(({ role }) => role === 'guest').map(({ id }) => id);
    expect(open.sort()).toEqual(['callA2a', 'callMcp', 'downloadA2aArtifact']);
    const headers = headersOf('guest');
    const socket = new WebSocket(`${http.api.url.replace('http', 'ws')}/api/v1/events/ws`, { headers });
    await expect(once(socket, 'open')).rejects.toThrow('403');
    const access = await openMcpAccess(fleet.client, 'ann', false);
    const admitted = access.admit({ headers, address: '127.0.0.1' }).finally(access.close);
    await expect(admitted).rejects.toMatchObject({ code: 'FORBIDDEN' });
  });

  it('a viewer changes nothing, and reads everything except what docs/operations/security.md lists', () => {
    const ids = (wanted: (route: Route) => boolean) =>
      guarded
        .filter(wanted)
        .map(({ id }) => id)
        .sort();
    expect(ids(({ method, role }) => method !== 'GET' && role === 'viewer')).toEqual(['planReplay']);
    expect(ids(({ method, role }) => method === 'GET' && !['guest', 'viewer', 'agent'].includes(role))).toEqual([
      'audit',
      'exportDeadLetters',
      'exportTenant',
      'listDecisions',
      'listJournal',
      'previewWorkflowRewind',
      'showErasure',
    ]);
  });
});

describe('objects of an agent', () => {
  let count = 0;
  /** These create something, or only read, or act only in the name of the caller. */
  const OPEN = [
    'downloadArtifact',
    'submitTask submitRun startWorkflow runPattern createWorkflow gatherReplies publishEvent createStreamToken',
    'openVote waitingVotes castBallot openThread sendMessage unreadMessages readMessage',
    'startSession joinSession updateSessionContext claimQuestion releaseQuestion postFinding validateHypothesis proposeAction',
    // Any agent may continue the conversation in a graph's thread.
    'saveCheckpoint findCheckpoint deleteCheckpoints',
  ].flatMap((line) => line.split(' '));

  async function ownSession() {
    const params = { session_id: `s${++count}`, action_id: '1' };
    await call('agent', 'startSession', params, {});
    await call('agent', 'proposeAction', params, { type: 'query', target: 'logs' });
    return params;
  }
  async function ownWorkflow() {
    const params = { workflow_id: `w${++count}` };
    await call('agent', 'createWorkflow', params, { type: 'manual' });
    return params;
  }
  const startedWorkflow = async () => (await call('agent', 'startWorkflow', {}, { type: 'waits' })).body;
  const submittedWorkflow = async () => ({
    workflow_id: (await call('agent', 'submitRun', {}, { tasks: [{ key: 'a', capability: 'waits' }] })).body.tasks[0],
  });
  const ownThread = async () => ({ id: (await call('agent', 'openThread', {}, { subject: 's' })).body.id });
  /** For each operation with owners: how ann creates the object, and a request body. */
  const OWNED: Record<string, readonly [() => Promise<Record<string, string>>, object?]> = {
    completeSession: [ownSession, { outcome: 'done' }],
    finishAction: [ownSession, {}],
    closeThread: [ownThread],
    updateWorkflow: [ownWorkflow, { status: 'failed' }],
    checkpointWorkflow: [ownWorkflow, { name: 'here' }],
    sendWorkflowEvent: [startedWorkflow, { event: 'go' }],
    postWorkflowMessage: [submittedWorkflow, { inbox: 'chat' }],
  };
  const owned = FEATURES.flatMap(operationsOf)
    // test/core/tasks/parent.live.test.ts covers who may name a parent.
    .filter(({ owners }) => owners !== undefined && owners !== ownersOfParent)
    .map(({ id }) => id);

  beforeAll(() =>
    fleet.join(
      'runner',
      workflow('waits', (_, flow) => flow.event('never')),
    ),
  );

  it('every route for agents names its agent, has owners, or is open on purpose', () => {
    const rest = ROUTES.filter(
      ({ id, role, ofAgent }) => role === 'agent' && ofAgent === undefined && !owned.includes(id),
    );
    expect(rest.map(({ id }) => id).sort()).toEqual([...OPEN].sort());
  });

  it.each(owned)('%s is allowed only for the owner and operators', async (id) => {
    const [make, body] = OWNED[id]!;
    const params = await make();
    expect((await call('stranger', id, params, body)).body).toMatchObject({ code: 'FORBIDDEN' });
    expect((await call('agent', id, params, body)).status).toBeLessThan(300);
    expect((await call('operator', id, await make(), body)).status).toBeLessThan(300);
  });

  const terms = { task: 'x', token: 1, capability: 'c', reason: 'r', from: 'ann' };
  const BODIES: Record<string, object> = {
    registerAgent: { agent_id: 'ann', agent_name: 'ann', capabilities: [{ name: 'review' }] },
    requestHandoff: terms,
    acceptHandoff: { by: 'ann' },
    declineHandoff: { by: 'ann' },
    reportProgress: { token: 1, fraction: 0 },
    writeOutput: { token: 1, batch: 1 },
    extendAttempt: { token: 1, seconds: 1 },
    markUntrusted: { token: 1, source: 'web' },
    readRecentOutcomes: { token: 1 },
    skipBranch: { token: 1, reason: 'x' },
    failTask: { token: 1, error: { code: 'X', message: 'x' } },
    reportSpending: { token: 1, used: { usd: 1 } },
    reserveBudget: { token: 1, key: 'a', amounts: {} },
    settleReservation: { token: 1, key: 'a', used: {} },
    lendSlots: { token: 1, lend: true },
    releaseReservation: { token: 1, key: 'a' },
    outlineSteps: { token: 1 },
    awaitGuard: { token: 1, resident: true },
    resumeCachedWorkflow: { token: 1 },
    beginModelCall: {
      token: 1,
      key: 'a',
      model: { provider: 'openai', name: 'gpt-4o' },
      prompt: { sample: '', bytes: 0 },
    },
    endModelCall: {
      token: 1,
      key: 'a',
      model: { provider: 'openai', name: 'gpt-4o' },
      prompt: { sample: '', bytes: 0 },
    },
    askAgent: { event_type: 'agent_request', source_agent: 'ann', target_agent: 'any', action: 'a' },
    respondToRequest: { reply_to: 'x' },
    beginModelCallOfRequest: {
      instance: 'http:ann',
      request: { action: 'a', deadline: 0 },
      key: 'a',
      model: { provider: 'openai', name: 'gpt-4o' },
      prompt: { sample: '', bytes: 0 },
    },
    endModelCallOfRequest: {
      instance: 'http:ann',
      request: { action: 'a', deadline: 0 },
      key: 'a',
      model: { provider: 'openai', name: 'gpt-4o' },
      prompt: { sample: '', bytes: 0 },
    },
    subscribe: { pattern: 'a' },
    acknowledgeEvents: { receipts: [] },
    waitForMessages: { wait_seconds: 0 },
    waitForVotes: { wait_seconds: 0 },
    claimTasks: { holding: [] },
    endAttempts: { results: [] },
    takeLock: { token: 1, lock: 'env:a' },
    releaseLock: { token: 1, lock: 'env:a' },
    takeTurn: { token: 1, turn: 1 },
    continueUndo: { token: 1, workflow: 'never', versions: ['1'] },
    openGraph: { token: 1, name: 'a', version: '1' },
    saveGraph: { token: 1, namespace: '', id: '1' },
    recordEffect: { token: 1, key: 'a' },
    handOffAttempt: { token: 1, capability: 'mill', reason: 'busy' },
  };

  it.each(ROUTES.filter(({ ofAgent }) => ofAgent !== undefined).map((route) => [route.id, route] as const))(
    '%s is denied on behalf of another agent',
    async (id, route) => {
      const body =
        BODIES[id] ?? (route.body === undefined ? undefined : route.body.safeParse({}).success ? {} : { token: 1 });
      const query = route.query?.safeParse({}).success === false ? '?token=1' : '';
      const answer = await call('stranger', id, { agent_id: 'ann', task_id: 'x', id: 'x:1', name: 'x' }, body, query);
      expect(answer.body.detail).toContain("cannot act for agent 'ann'");
    },
  );

  it('credentials that name the capability of a workflow may change it', async () => {
    expect((await call('partner', 'updateWorkflow', await ownWorkflow(), { state: { a: 1 } })).status).toBe(200);
  });

  it("an agent can end its own pause, but not an operator's", async () => {
    const params = await ownWorkflow();
    const set = async (status: string) => (await call('agent', 'updateWorkflow', params, { status })).status;
    expect([await set('paused'), await set('running'), await set('paused')]).toEqual([200, 200, 200]);
    await call('operator', 'pauseWorkflow', params);
    expect([await set('paused'), await set('running'), await set('failed')]).toEqual([200, 403, 403]);
    await call('operator', 'resumeWorkflow', params);
    expect(await set('completed')).toBe(200);
  });
});

it('hides secrets in payloads from viewers, from commands and in saved runs', async () => {
  const { client } = fleet;
  const url = 'postgres://app:hunter2@db/shop';
  const secrets = { password: 'hunter2', url };
  const burn = capability('burn').handle(() => {
    throw Object.assign(new Error('it burned'), { retryable: false });
  });
  await fleet.join('worker', [burn, workflow('leaks', (_, flow) => flow.step('connect', () => secrets))]);
  const { id } = await client.submit('leaks', secrets);
  await client.result(id);
  const letter = `${(await client.submit('burn', secrets)).id}:1`;
  await fleet.until('letter.kept', { letter });
  const session = await client.sessions.start('leaks', { topic: url, context: secrets });
  await session.post({ category: 'observation', content: url, confidence: 1 });
  await session.propose({ type: 'modify', target: 'db', parameters: secrets });
  const thread = await client.threads.open(url);
  await thread.send(url, { metadata: secrets });
  const vote = await client.votes.open(url, { voters: ['ann'] });
  const params = {
    task_id: id,
    run_id: id,
    workflow_id: id,
    number: '1',
    letter_id: letter,
    session_id: 'leaks',
    id: thread.id,
    vote_id: vote.id,
  };

  const showing = async (who: Who) => {
    const found: string[] = [];
    for (const route of ROUTES.filter(
      ({ method, role, tag }) => method === 'GET' && role === 'viewer' && tag !== 'events',
    )) {
      const { text } = await call(who, route.id, params, undefined, route.id === 'voteResult' ? '?wait=0' : '');
      if (text.includes('hunter2')) found.push(route.id);
    }
    return found;
  };
  expect(await showing('viewer')).toEqual([]);
  const unchanged = await showing('operator');
  expect(unchanged).toEqual(
    expect.arrayContaining([
      'showTask',
      'taskResult',
      'showDeadLetter',
      'listWorkflowSteps',
      'listActions',
      'listMessages',
    ]),
  );
  expect(unchanged).not.toContain('exportRun');
  expect(JSON.parse((await call('viewer', 'showDeadLetter', params)).body.body).parameters.password).toBe('[redacted]');

  const commands = [
    'task list --json',
    `workflow show ${id}`,
    `workflow steps ${id} --json`,
    'session list',
    'session show leaks',
    'session findings leaks',
    'thread list',
    `thread show ${thread.id}`,
    'vote list',
  ];
  for (const command of commands) {
    const { out } = await muster(command.split(' '), environmentOf(fleet));
    expect([command, out.includes('[redacted]'), out.includes('hunter2')]).toEqual([command, true, false]);
  }
});

describe('MCP over HTTP', () => {
  it('admits the callers that the API would let act for its agent', async () => {
    const client = await fleet.connect('mcp');
    const served = await serveMcp({
      client,
      agentId: 'ann',
      port: 0,
      names: 'dots',
      operations: ['pauseQueue', 'completeSession'],
    });
    try {
      const statusWith = async (more: object) => {
        const headers = { 'content-type': 'application/json', accept: 'application/json, text/event-stream', ...more };
        const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/list' });
        return (await fetch(served.url!, { method: 'POST', headers, body })).status;
      };
      const callers = [
        {},
        { 'x-forwarded-for': '127.0.0.1' },
        ...(['viewer', 'stranger', 'agent', 'operator'] as const).map(headersOf),
      ];
      expect(await Promise.all(callers.map(statusWith))).toEqual([401, 401, 403, 403, 200, 200]);
      await fleet.client.sessions.start('of-a-person');
      for (const revision of ['2025', '2026'] as const) {
        const ann = await callerOver(
          new StreamableHTTPClientTransport(new URL(served.url!), { requestInit: { headers: headersOf('agent') } }),
          revision,
        );
        expect(await ann.call('swarm.claim_task', { capabilities: ['review'], wait_seconds: 0 })).toEqual({});
        expect(await ann.refused('swarm.claim_task', { capabilities: ['deploy'] })).toMatch(/^FORBIDDEN/);
        expect(await ann.refused('muster.pauseQueue', { capability: 'review' })).toMatch(/^FORBIDDEN/);
        expect(await ann.refused('muster.completeSession', { session_id: 'of-a-person', outcome: 'x' })).toMatch(
          /^FORBIDDEN/,
        );
        await ann.client.close();
      }
    } finally {
      await served.stop();
      await client.close();
    }
  });
});
