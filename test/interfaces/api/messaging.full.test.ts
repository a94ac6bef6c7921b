// HTTP agents serve requests, subscribe to topics, vote and receive messages, through any of several API processes.
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Webhook } from 'standardwebhooks';
import { keysFor } from '../../../src/app/catalog.js';
import { ApiKeys } from '../../../src/core/access/api-keys.js';
import { openAccess } from '../../../src/core/access/open.js';
import { RedisKeyStore } from '../../../src/core/access/redis-store.js';
import type { RequestEvent } from '../../../src/core/messaging/requests/contract.js';
import { STRATEGIES } from '../../../src/core/messaging/requests/rules.js';
import { capability, connect } from '../../../src/index.js';
import type { RelayedRequest } from '../../../src/interfaces/http-agents/request-relay.js';
import { Chance } from '../../../src/interfaces/testing/index.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';

const SECRET = `whsec_${Buffer.from('a secret of the messaging tests').toString('base64')}`;

let fleet: World;
let one: Caller;
let two: Caller;
let keys: ApiKeys;
const servers: Server[] = [];

async function startApi(): Promise<Caller> {
  const client = await fleet.connect('api', { MUSTER_CALLBACK_SECRET: SECRET, MUSTER_MAX_HOPS: 3 });
  const { config, ports } = client.instance;
  const store = new RedisKeyStore(fleet.redis, keysFor(fleet.prefix));
  const api = await serving(client, { authenticator: openAccess(config, store, ports.clock, 'always') });
  return { ...api, stop: () => api.stop().then(() => client.close()) };
}

beforeAll(async () => {
  fleet = await world();
  [one, two] = [await startApi(), await startApi()];
  const { clock, names, journal } = fleet.client.instance.ports;
  const store = new RedisKeyStore(fleet.redis, keysFor(fleet.prefix));
  keys = new ApiKeys({ store, journal, clock, names, actor: 'tester' });
});
afterAll(async () => {
  await Promise.all([one.stop(), two.stop()]);
  for (const server of servers) server.close().closeAllConnections();
  await fleet.close();
});

const of = (agent: string): string => `/agents/${encodeURIComponent(agent)}`;
const post = async (api: Caller, path: string, body: object, headers?: Record<string, string>) =>
  (await api.ask(`POST ${path}`, { body, headers })).body;

async function register(id: string, offered: object, more: object = { request_delivery: 'claim' }): Promise<void> {
  const card = { agent_id: id, agent_name: id, capabilities: [offered], ...more };
  expect(await post(one, '/register', card)).toMatchObject({ agent_id: id });
  const registry = await fleet.client.instance.agents();
  await eventually(
    () => registry.get(id),
    (found) => found !== undefined,
  );
}

const claimRequest = async (agent: string): Promise<RelayedRequest> =>
  (await post(one, `${of(agent)}/requests/claim`, {})).requests[0];
const respond = (agent: string, { reply_to }: { reply_to: string }, outcome: object) =>
  two.ask(`POST ${of(agent)}/requests/respond`, { body: { reply_to, ...outcome } });

interface Posted {
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

async function listen(handle: (request: RequestEvent, response: ServerResponse) => void) {
  const posted: Posted[] = [];
  const server = createServer(async (request, response) => {
    if (request.method === 'GET') return void response.end('ok');
    const text = Buffer.concat(await request.toArray()).toString();
    posted.push({ path: request.url!, headers: request.headers, text });
    handle(JSON.parse(text), response);
  });
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  return { posted, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

describe('claimed requests', () => {
  const agent = 'ops/counter';
  beforeAll(() => register(agent, { name: 'count', parameters: { text: 'str' } }));

  it('are claimed from one API and answered through another, also if replies must name their user', async () => {
    const strict = await fleet.connect('client', { MUSTER_IDENTITY: 'required' });
    const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
    const asked = strict.ask('any', 'count', { text: 'abc' }, { traceparent });
    const claimed = await claimRequest(agent);
    expect(claimed).toMatchObject({ request: { action: 'count', parameters: { text: 'abc' } }, traceparent });
    for (const _ of [1, 2]) expect((await respond(agent, claimed, { result: 3 })).status).toBe(204);
    expect(await asked).toMatchObject({ status: 'success', result: 3, source_agent: agent });
    expect((await respond(agent, { reply_to: 'edited' }, {})).body.code).toBe('INVALID_INPUT');
  });

  it('reach the agent only if it offers the action, the input is valid, and it is not excluded', async () => {
    const refused = [fleet.client.ask(agent, 'paint'), fleet.client.ask(agent, 'count', { text: 1 })];
    await fleet.client.broadcast('count', { text: 'excluded' }, { exclude: [agent] });
    await fleet.client.broadcast('paint', {});
    await fleet.client.broadcast('count', { text: 'included' });
    const claimed = await eventually<RelayedRequest>(() => claimRequest(agent), Boolean);
    expect(claimed.request).toMatchObject({ target_agent: '*', parameters: { text: 'included' } });
    let codes: unknown[] | undefined;
    void Promise.all(refused).then((all) => {
      codes = all.map(({ error }) => error?.code);
    });
    while (codes === undefined)
      expect(await post(one, `${of(agent)}/requests/claim`, { wait_seconds: 1, max: 5 })).toEqual({ requests: [] });
    expect(codes).toEqual(['NOT_SUPPORTED', 'INVALID_INPUT']);
  });

  it('are not delivered after their caller has given up', async () => {
    const { bus } = fleet.client.instance.ports;
    const { instance } = (await one.ask(`GET ${of(agent)}`)).body;
    for (const ageMs of [60_000, 0]) {
      const request = {
        event_type: 'agent_request',
        event_id: `aged-${ageMs}`,
        source_agent: 'tester',
        target_agent: agent,
        action: 'count',
        parameters: { text: '' },
        timeout_seconds: 30,
        created_at: new Date(Date.now() - ageMs).toISOString(),
      };
      const body = Buffer.from(JSON.stringify(request));
      await bus.publish({ exchange: `${fleet.prefix}.request`, routingKey: `request.${instance}`, body });
    }
    expect((await eventually<RelayedRequest>(() => claimRequest(agent), Boolean)).request.event_id).toBe('aged-0');
  });

  it('go to another agent if they are not claimed in time', async () => {
    await register('ops/killed', { name: 'sum' });
    await fleet.join(
      'summer',
      capability('sum').handle((_, { agent }) => agent),
    );
    const ask = () => fleet.client.request('any', 'sum', {}, { strategy: 'round-robin', timeoutMs: 20_000 });
    await eventually(() => fleet.client.request('summer', 'sum').catch(() => undefined), Boolean);
    const direct = fleet.client.request('ops/killed', 'sum').catch((error) => error.message);
    await fleet.client.broadcast('sum', {});
    expect(await Promise.all([ask(), ask()])).toEqual(['summer', 'summer']);
    expect(await direct).toContain('did not claim the request');
    // The broadcast has no other agent to go to.
    const { requests } = await post(one, `${of('ops/killed')}/requests/claim`, { max: 10, wait_seconds: 30 });
    expect(requests).toMatchObject([{ request: { target_agent: '*' } }]);
  });

  it('carry a chain that ends a cycle', async () => {
    const ask = (headers: Record<string, string>) =>
      post(one, '/api/v1/requests', { target: agent, action: 'count', parameters: { text: '' } }, headers);
    const asked = ask({ 'muster-chain': '0.3', 'muster-agent': 'asker' });
    const claimed = await claimRequest(agent);
    expect(claimed.request.source_agent).toBe('asker');
    expect((await ask({ 'muster-chain': claimed.chain })).detail).toContain('MUSTER_MAX_HOPS');
    await respond(agent, claimed, { status: 'error', error: { code: 'AGENT_BUSY', message: 'full' } });
    expect((await asked).code).toBe('NO_AGENT_AVAILABLE');
  });
});

describe('pushed requests', () => {
  it('are signed, posted once, and answered by the response event', async () => {
    const { url, posted } = await listen(({ parameters }, response) =>
      response.end(JSON.stringify({ event_type: 'agent_response', status: 'success', result: parameters })),
    );
    await register('team/echo', { name: 'echo' }, { base_url: `${url}/v1/` });
    expect(await fleet.client.request('echo', 'echo', { n: 1 })).toEqual({ n: 1 });
    expect((await fleet.client.gather('all', 'echo', { n: 2 })).replies).toEqual({ 'team/echo': { n: 2 } });
    await fleet.client.broadcast('echo', { n: 3 });
    await eventually(
      () => posted.length,
      (count) => count === 3,
    );
    for (const [i, { path, headers, text }] of posted.entries()) {
      expect(path).toBe('/v1/agent-request');
      expect(new Webhook(SECRET).verify(text, headers as Record<string, string>)).toMatchObject({
        event_type: 'agent_request',
        parameters: { n: i + 1 },
      });
    }
  });

  it('tell a caller whether the action may have run, and reveal no other body', async () => {
    const ways: Record<string, (response: ServerResponse) => void> = {
      missing: (response) => response.writeHead(404).end(),
      moved: (response) => response.writeHead(307, { location: '/elsewhere' }).end(),
      page: (response) => response.end('private page'),
      long: (response) => response.end(Buffer.alloc(fleet.client.instance.config.MUSTER_MAX_PAYLOAD + 1)),
      cut: (response) => response.destroy(),
      failed: (response) => response.end('{"status":"error","error":"it burned"}'),
    };
    const { url, posted } = await listen(({ parameters }, response) => ways[parameters as string]!(response));
    await register('odd', { name: 'odd', breaker: false }, { base_url: url });
    const seen: Record<string, string> = {};
    for (const way of Object.keys(ways)) {
      const error = await fleet.client.request<never>('odd', 'odd', way).catch((thrown) => thrown);
      expect(error.message).not.toContain('private');
      seen[way] = error.details?.code ?? error.code;
    }
    expect(seen).toEqual({
      missing: 'NO_AGENT_AVAILABLE',
      moved: 'BAD_RESPONSE',
      page: 'BAD_RESPONSE',
      long: 'PAYLOAD_TOO_LARGE',
      cut: 'AGENT_LOST',
      failed: 'ERROR',
    });
    expect(posted).toHaveLength(6);
  });

  it('do not disturb a fleet in which a base_url serves only health checks', async () => {
    const { url, posted } = await listen((_, response) => response.end('ok'));
    await register('legacy', { name: 'greet_all' }, { base_url: url });
    await fleet.join(
      'modern',
      capability('greet_all').handle(() => 'hello'),
    );
    await eventually(() => fleet.client.request('modern', 'greet_all').catch(() => undefined), Boolean);
    for (const strategy of STRATEGIES)
      for (const _ of [1, 2, 3]) expect(await fleet.client.request('any', 'greet_all', {}, { strategy })).toBe('hello');
    expect(posted).toEqual([]);
    // An open breaker would be listed under `errors`.
    for (let i = 0; i < 30; i++)
      expect(await fleet.client.gather('all', 'greet_all', { i })).toEqual({
        replies: { modern: 'hello' },
        errors: {},
        silent: ['legacy'],
      });
    expect(posted).toHaveLength(30);
  });

  it('obey MUSTER_CALLBACK_HOSTS', async () => {
    const { url, posted } = await listen((_, response) => response.end());
    const client = await connect({ memory: true, settings: { MUSTER_CALLBACK_HOSTS: 'hooks.example' } });
    const api = await serving(client);
    try {
      const card = { agent_id: 'near', agent_name: 'near', capabilities: [{ name: 'near' }], base_url: url };
      await post(api, '/register', card);
      await expect(client.request('near', 'near')).rejects.toThrow('it is not in MUSTER_CALLBACK_HOSTS');
      expect(posted).toEqual([]);
    } finally {
      await api.stop();
      await client.close();
    }
  });
});

describe('a request event', () => {
  const heard: unknown[] = [];
  const event = {
    event_type: 'agent_request',
    event_id: 'e-1',
    source_agent: 'ops/orchestrator',
    target_agent: 'ops/reviewer',
    action: 'review_pr',
    parameters: {},
    callback_url: null,
    priority: 'medium',
    timeout_seconds: 20,
    correlation_id: null,
    created_at: '2026-01-02T03:04:05Z',
  };
  const send = (fields: object) => one.ask('POST /api/v1/requests', { body: { ...event, ...fields } });

  beforeAll(async () => {
    await fleet.join(
      'ops/reviewer',
      capability('review_pr').handle((input) => heard.push(input) && 'approved'),
    );
    await eventually(
      () => send({}),
      ({ body }) => body.status === 'success',
    );
  });

  it('gets a response event, whatever the outcome', async () => {
    const response = { event_type: 'agent_response', request_id: 'e-1', target_agent: 'ops/orchestrator' };
    expect(await send({})).toMatchObject({ status: 200, body: { ...response, result: 'approved', error: null } });
    expect(await send({ target_agent: 'nobody' })).toMatchObject({
      status: 200,
      body: { ...response, status: 'error', result: null, error: { code: 'NO_AGENT_AVAILABLE' } },
    });
    for (const fields of [{ target: 'any' }, { target_agent: null }, { event_type: undefined }, { exclude: [] }])
      expect((await send(fields)).body.code).toBe('INVALID_INPUT');
  });

  it('is broadcast with the target *, and its responses go to a callback', async () => {
    expect(await send({ target_agent: '*', parameters: 'all' })).toMatchObject({ status: 202 });
    await eventually(() => heard.includes('all'), Boolean);
    const { url, posted } = await listen((_, response) => response.end());
    await send({ target_agent: '*', callback_url: url });
    const first = await eventually(() => posted[0], Boolean);
    expect(JSON.parse(first!.text)).toMatchObject({ request_id: 'e-1', source_agent: 'ops/reviewer' });
  });
});

describe('subscriptions', () => {
  const subscribe = (agent: string, name: string, body: object) =>
    one.ask(`PUT ${of(agent)}/subscriptions/${name}`, { body });
  const claim = async (api: Caller, agent: string, name: string, body: object = {}) =>
    (await post(api, `${of(agent)}/subscriptions/${name}/claim`, body)).events as {
      receipt: string;
      event: { data: number };
    }[];

  it('deliver each event until it is acknowledged, whichever API gets which call', async () => {
    const chance = new Chance(38);
    const pick = <T>(...choices: T[]): T => choices[chance.below(choices.length)]!;
    await subscribe('ann', 'builds', { pattern: 'build.*' });
    const open = new Set(Array.from({ length: 40 }, (_, i) => i));
    for (const data of open) await post(pick(one, two), '/api/v1/topics/build.done/events', { data });
    while (open.size > 0) {
      for (const { receipt, event } of await claim(pick(one, two), 'ann', 'builds', { max: pick(1, 3, 10) })) {
        expect(open).toContain(event.data);
        const outcome = pick('done', 'done', 'failed', 'released');
        // Another agent's acknowledgement has no effect.
        await post(pick(one, two), `${of('eve')}/events/ack`, { receipts: [receipt] });
        await post(pick(one, two), `${of('ann')}/events/ack`, { receipts: [receipt, receipt], outcome });
        if (outcome === 'done') open.delete(event.data);
      }
    }
    expect(await claim(one, 'ann', 'builds', { wait_seconds: 1 })).toEqual([]);
  });

  it('deliver an event again after ack_seconds, and after its API has stopped', async () => {
    await subscribe('ann', 'deploys', { pattern: 'deploy.#' });
    await post(one, '/api/v1/topics/deploy.done/events', { data: 7 }, { 'muster-agent': 'bob' });
    const expected = [{ event: { event: 'deploy.done', data: 7, by: 'bob' } }];
    expect(await claim(one, 'ann', 'deploys', { ack_seconds: 1 })).toMatchObject(expected);
    const third = await startApi();
    expect(await claim(third, 'ann', 'deploys')).toMatchObject(expected);
    await third.stop();
    expect(await claim(two, 'ann', 'deploys')).toMatchObject(expected);
  });

  it('let no ordered claim pass the event of an agent that has died', async () => {
    await subscribe('ann', 'ledger', { pattern: 'entry' });
    for (const data of [1, 2, 3]) await fleet.client.publish('entry', data);
    await claim(one, 'ann', 'ledger', { ordered: true, ack_seconds: 2 });
    const seen: number[] = [];
    for (const api of [two, two, one]) {
      const events = await claim(api, 'ann', 'ledger', { ordered: true, max: 5 });
      seen.push(...events.map(({ event }) => event.data));
      await post(api, `${of('ann')}/events/ack`, { receipts: events.map(({ receipt }) => receipt) });
    }
    expect(seen).toEqual([1, 2, 3]);
  });

  it('belong to one agent, unless they are shared', async () => {
    await subscribe('ann', 'audit', { pattern: 'audit', shared: true });
    await fleet.client.publish('audit', 1);
    expect((await post(one, `${of('bob')}/subscriptions/audit/claim`, {})).code).toBe('SUBSCRIPTION_NOT_FOUND');
    expect(await claim(two, 'bob', 'audit', { shared: true })).toMatchObject([{ event: { data: 1 } }]);
  });
});

describe('identity', () => {
  const as = (agent: string) => ({ 'muster-agent': agent });

  it('lets agents without keys receive their messages and vote', async () => {
    const waits = ['messages', 'votes'].map((kind) => post(one, `${of('ops/cy')}/${kind}/wait`, { wait_seconds: 30 }));
    const thread = await fleet.client.threads.open('Release', { with: ['ops/cy'] });
    const { id } = await thread.send('Ready?');
    const vote = await fleet.client.votes.open('Merge?', { voters: ['ops/cy'] });
    expect(await Promise.all(waits)).toMatchObject([{ messages: [{ id }] }, { votes: [{ id: vote.id }] }]);
    expect(await post(two, `${of('ops/cy')}/messages/wait`, { except: [id], wait_seconds: 0 })).toEqual({
      messages: [],
    });
    expect(await post(two, `${of('ops/cy')}/votes/wait`, { except: [vote.id], wait_seconds: 0 })).toEqual({
      votes: [],
    });
    await post(two, `/api/v1/collaboration/votes/${vote.id}/ballots`, { choice: 'yes' }, as('ops/cy'));
    expect((await fleet.client.votes.result(vote)).ballots).toMatchObject([{ voter: 'ops/cy' }]);
  });

  it("never lets an agent's key act as another agent", async () => {
    const { key } = await keys.create({ role: 'agent', label: 'eve', agent: 'ops/eve', capabilities: ['review'] });
    const own = { authorization: `Bearer ${key}` };
    const event = { event_type: 'agent_request', source_agent: 'ann', target_agent: '*', action: 'count' };
    const refused = [
      await post(one, '/api/v1/topics/news/events', {}, { ...own, ...as('ann') }),
      await post(one, '/api/v1/collaboration/threads', { subject: 's' }, { ...own, ...as('ann') }),
      await post(one, '/api/v1/requests', event, own),
      await post(one, `${of('ops/eve')}/subscriptions/audit/claim`, { shared: true }, own),
    ];
    expect(refused.map(({ code }) => code)).toEqual(Array(4).fill('FORBIDDEN'));
    const opened = await post(one, '/api/v1/collaboration/threads', { subject: 's' }, { ...own, ...as('ops/eve') });
    expect(opened.opened_by).toBe('ops/eve');
  });

  it('journals the ballot that an operator casts for an agent', async () => {
    const { key } = await keys.create({ role: 'operator', label: 'op' });
    const headers = { authorization: `Bearer ${key}`, ...as('dee') };
    const vote = await fleet.client.votes.open('Merge?', { voters: ['dee'] });
    await post(one, `/api/v1/collaboration/votes/${vote.id}/ballots`, { choice: 'no' }, headers);
    expect((await one.ask('GET /api/v1/journal')).body.items).toContainEqual(
      expect.objectContaining({ action: 'vote.cast', object: vote.id, actor: expect.stringMatching(/^key:/) }),
    );
  });
});

it('runs the tasks of agents whose ids have a slash', async () => {
  await register('ops/release-manager', { name: 'release' }, {});
  const path = of('ops/release-manager');
  const task = await post(one, '/api/v1/tasks', { capability: 'release', assigned_to: 'ops/release-manager' });
  const [{ id, token }] = (await post(two, `${path}/claim`, { holding: [] })).tasks;
  await post(one, `${path}/tasks/${id}/complete`, { token, output: 'shipped' });
  expect(await fleet.client.result(task.id)).toBe('shipped');
  expect((await one.ask(`DELETE ${path}`)).status).toBeLessThan(300);

  await fleet.join(
    'ops/sdk',
    capability('greet').handle((_, { agent }) => agent),
  );
  const assigned = await post(one, '/api/v1/tasks', { capability: 'greet', assigned_to: 'ops/sdk' });
  expect(await fleet.client.result(assigned.id)).toBe('ops/sdk');
  for (const id of ['/ops', 'ops/', 'ops/../x'])
    expect((await post(one, '/register', { agent_id: id, agent_name: 'x', capabilities: [] })).code).toBe(
      'INVALID_INPUT',
    );
});
