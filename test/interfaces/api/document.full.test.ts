// A client built only from /openapi.json calls every operation and triggers every documented error. Each response is
// validated against the document.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { z } from 'zod';
import { keysFor } from '../../../src/app/catalog.js';
import type { Client } from '../../../src/app/client/client.js';
import { exchangeName } from '../../../src/base/bus/topology.js';
import { ApiKeys } from '../../../src/core/access/api-keys.js';
import { openAccess } from '../../../src/core/access/open.js';
import { RedisKeyStore } from '../../../src/core/access/redis-store.js';
import { chainOf } from '../../../src/core/messaging/requests/chain.js';
import { MAX_PER_ORDER_KEY } from '../../../src/core/queue/submit/rules/order.js';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { WORKFLOW } from '../../../src/core/workflows/histories/keys.js';
import { MAX_BYTES } from '../../../src/core/workflows/histories/store.js';
import { agent, connect } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { SESSION } from '../../../src/modules/collaboration/sessions/keys.js';
import { SESSION_LIMITS } from '../../../src/modules/collaboration/sessions/redis-store.js';
import { addAnswered, named } from '../../integrations/chat/conversations/stored.js';
import { fromGitHub, GITHUB, useSecrets } from '../../modules/automation/triggers/deliveries.js';
import { Documented, type Given } from '../../support/documented.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { postgresUrl } from '../../support/postgres.js';
import { TcpProxy } from '../../support/tcp-proxy.js';
import { type Settings, type World, world } from '../../support/world.js';

useSecrets();
let fleet: World;
let main: Caller;
let document: Documented;
const opened: { stop(): Promise<void> }[] = [];

const call = (id: string, given?: Given) => document.call(main.api.url, id, given);

beforeAll(async () => {
  fleet = await world();
  await fleet.manager();
  main = await serving(fleet.client);
  document = await Documented.at(main.api.url);
  const any = { input: z.unknown(), output: z.unknown() };
  await fleet.join('ann', [
    capability('mill', any).handle((of) => ({ milled: of })),
    capability('burn', { ...any, untrusted: 'ask' }).handle(() => {
      throw Object.assign(new Error('it burned'), { code: 'BURNED', retryable: false });
    }),
    capability('stumble', any).handle((_, { attempt }) => {
      if (attempt === 1) throw Object.assign(new Error('it stumbled'), { code: 'STUMBLED' });
      return 'walked';
    }),
    capability('sleep', any).handle(
      (_, { signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve)),
    ),
  ]);
});
// Anything left open keeps polling the servers.
afterEach(async () => {
  for (const each of opened.splice(0).reverse()) await each.stop();
});
afterAll(async () => {
  await main.stop();
  await fleet.close();
});

/** A separate API server with different settings. */
async function another(settings: Settings, isLocal = true): Promise<{ url: string; client: Client }> {
  const client = await fleet.connect('client', settings);
  const { config, ports } = client.instance;
  const authenticator = openAccess(
    config,
    new RedisKeyStore(fleet.redis, keysFor(fleet.prefix)),
    ports.clock,
    isLocal && 'always',
  );
  const caller = await serving(client, { authenticator });
  opened.push({ stop: () => caller.stop().then(() => client.close()) });
  return { url: caller.api.url, client };
}

/** A client with a new API key. */
async function keyed(label: string, role: 'viewer' | 'operator' = 'operator'): Promise<{ authorization: string }> {
  const store = new RedisKeyStore(fleet.redis, keysFor(fleet.prefix));
  const { clock, names, journal } = fleet.client.instance.ports;
  const { key } = await new ApiKeys({ store, journal, clock, names, actor: 'tester' }).create({ role, label });
  return { authorization: `Bearer ${key}` };
}

/** A task that has died. */
async function aDeath(): Promise<string> {
  const { body } = await call('submitTask', { body: { capability: 'burn' } });
  await fleet.until('letter.kept', { letter: `${body.id}:1` });
  return `${body.id}:1`;
}

describe('every operation', () => {
  it('tenants', async () => {
    const [body, path] = [{ name: 'onboarded', budget: { usd: 5 }, concurrency: 2 }, { tenant: 'onboarded' }];
    expect((await call('createTenant', { body })).body.key).toEqual(expect.any(String));
    expect((await call('createTenant', { body: { ...body, per: 'day' } })).status).toBe(409);
    expect((await call('setTenant', { path, body: { rate: '5/s' } })).body.limit).toMatchObject({ concurrency: 2 });
    expect((await call('showTenant', { path })).body.remaining).toEqual({ usd: 5 });
    expect((await call('showTenant', { path: { tenant: 'nobody' } })).status).toBe(404);
    expect((await call('listTenants')).body.items).toContainEqual(expect.objectContaining({ name: 'onboarded' }));
    const gone = { path };
    expect((await call('exportTenant', gone)).text).toContain('"kind":"end"');
    expect((await call('showErasure', gone)).status).toBe(404);
    expect((await call('eraseTenant', { ...gone, body: { background: false } })).body.status).toBe('completed');
    expect((await call('showErasure', gone)).status).toBe(200);
    expect((await call('eraseTenant', { ...gone, body: {} })).status).toBe(202);
    await eventually(
      () => call('showErasure', gone),
      (answer) => answer.body.status === 'completed',
    );
  });

  it('health and documents', async () => {
    expect((await call('isAlive')).status).toBe(200);
    expect((await call('isReady')).status).toBe(200);
    expect((await call('metrics')).text).toContain('muster_http_requests_total');
    expect((await call('openApi')).body.openapi).toBe('3.1.0');
    const page = await call('reference');
    expect(page.headers.get('content-security-policy')).toContain("default-src 'none'");
    for (const { id } of document.operations) expect(page.text).toContain(`id="${id}"`);
  });

  it('A2A', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'muster-a2a-'));
    const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_BLOBS: pathToFileURL(folder).href, MUSTER_GUEST_TASKS: 1 };
    const client = await connect({ memory: true, settings });
    const draw = capability('draw', { expose: ['a2a'] }).handle((input, context) =>
      input === 'ask' ? context.askCaller('what', 'What?') : context.artifact('a.txt', 'a'),
    );
    const running = await agent('drawer', draw).start(client);
    const { api } = await serving(client);
    opened.push(
      { stop: async () => rmSync(folder, { recursive: true }) },
      { stop: () => client.close() },
      running,
      api,
    );
    const path = { capability: 'draw' };
    const send = (text: string) => {
      const message = { messageId: text, role: 'ROLE_USER', parts: [{ text }] };
      const body = { jsonrpc: '2.0', id: 1, method: 'SendMessage', params: { message } };
      return document.call(api.url, 'callA2a', { path, body, headers: { 'a2a-version': '1.0' } });
    };
    expect((await document.call(api.url, 'showA2aCard', { path })).body.name).toBe('draw');
    expect((await document.call(api.url, 'showA2aCard', { path: { capability: 'x' } })).body.code).toBe('NOT_EXPOSED');
    const file = { ...path, task_id: (await send('draw')).body.result.task.id, name: 'a.txt' };
    expect((await document.call(api.url, 'downloadA2aArtifact', { path: file })).text).toBe('a');
    await send('ask');
    expect((await send('more')).body.code).toBe('TOO_MANY_TASKS');
  });

  it('requests, topics, messages and votes of an HTTP agent', async () => {
    const path = { agent_id: 'ops/talker' };
    const card = { ...path, agent_name: 'Talker', capabilities: [{ name: 'talk' }], request_delivery: 'claim' };
    await call('registerAgent', { body: card });
    const registry = await fleet.client.instance.agents();
    await eventually(() => registry.get(path.agent_id), Boolean);
    const gathered = call('gatherReplies', { body: { targets: 'all', action: 'talk' } });
    const [{ reply_to }] = (await call('claimRequests', { path, body: {} })).body.requests;
    const served = {
      instance: 'http:ann',
      request: { action: 'a', deadline: 0 },
      key: 'a',
      model: { provider: 'openai', name: 'gpt-4o' },
      prompt: { sample: '', bytes: 0 },
    };
    expect((await call('beginModelCallOfRequest', { path, body: served })).body.granted).toBe(true);
    expect((await call('endModelCallOfRequest', { path, body: served })).body.cost).toEqual({});
    await call('respondToRequest', { path, body: { reply_to, result: 1 } });
    expect((await gathered).body.replies).toEqual({ 'ops/talker': 1 });

    const news = { ...path, name: 'news' };
    await call('subscribe', { path: news, body: { pattern: 'news.*' } });
    await call('publishEvent', { path: { topic: 'news.good' }, body: { data: 1 } });
    const [{ receipt }] = (await call('claimEvents', { path: news, body: {} })).body.events;
    await call('acknowledgeEvents', { path, body: { receipts: [receipt] } });
    await call('failEvent', { path, body: { receipt, attempt: 1, error: { code: 'DOWN', message: 'It is down' } } });
    const audit = { name: 'audit' };
    const auditing = await fleet.client.subscribe(['user.*', 'old.*'], () => undefined, { durable: audit.name });
    expect((await call('deleteSubscription', { path: audit, body: {} })).body.code).toBe('SUBSCRIPTION_IN_USE');
    await auditing.cancel();
    expect((await call('listSubscriptions', {})).body.items).toContainEqual(expect.objectContaining(audit));
    const unbound = await call('unbindPattern', { path: audit, body: { pattern: 'old.*' } });
    expect(unbound.body.patterns).toEqual(['user.*']);
    await eventually(
      () => call('deleteSubscription', { path: audit, body: {} }),
      ({ status }) => status === 200,
    );
    await call('unsubscribe', { path: news, body: {} });
    expect((await call('claimEvents', { path: news, body: {} })).body.code).toBe('SUBSCRIPTION_NOT_FOUND');

    for (const id of ['waitForMessages', 'waitForVotes']) await call(id, { path, body: { wait_seconds: 0 } });
    await main.ask('DELETE /agents/ops%2Ftalker');
  });

  it('MCP', async () => {
    const headers = { accept: 'application/json, text/event-stream' };
    const body = { jsonrpc: '2.0', method: 'notifications/initialized' };
    expect((await call('callMcp', { headers, body })).status).toBe(202);
    expect((await call('callMcp', { headers, body: { jsonrpc: '2.0' } })).status).toBe(400);
    expect((await call('callMcp', { headers: { accept: 'text/html' }, body })).status).toBe(406);
    const { url } = await another({ MUSTER_OIDC_ISSUER: 'https://issuer.example', MUSTER_OIDC_AUDIENCE: 'muster' });
    for (const id of ['showMcpOauthMetadata', 'showOauthMetadata']) {
      expect((await call(id)).body.code).toBe('ROUTE_NOT_FOUND');
      expect((await document.call(url, id)).body.authorization_servers).toEqual(['https://issuer.example']);
    }
  });

  it('overview', async () => {
    const { body: held } = await call('submitTask', {
      body: { capability: 'mill', constraints: { requires_approval: true } },
    });
    const { needs } = await eventually(
      async () => (await call('showOverview')).body,
      (seen) => seen.needs.some(({ task }: { task?: string }) => task === held.id),
    );
    expect(needs).toContainEqual(expect.objectContaining({ kind: 'approval', title: 'mill is waiting for approval' }));
    await call('cancelTask', { path: { task_id: held.id } });
  });

  it('per-minute counts', async () => {
    const { body: done } = await call('submitTask', { body: { capability: 'mill' } });
    await fleet.until('task.completed', { task: done.id });
    const letter = await aDeath();
    const sum = (counts: readonly number[]) => counts.reduce((total, count) => total + count, 0);
    const { total, capabilities } = await eventually(
      async () => (await call('showThroughput')).body,
      (seen) => sum(seen.total.completed) > 0 && sum(seen.total.dead) > 0,
    );
    expect(total.completed).toHaveLength(60);
    expect(capabilities.map(({ capability }: { capability: string }) => capability).sort()).toEqual(['burn', 'mill']);
    const one = { capability: 'burn', since: new Date(Date.now() - 300_000).toISOString() };
    const { body } = await call('showThroughput', { query: one });
    expect(body.capabilities).toMatchObject([{ capability: 'burn' }]);
    // One more if a minute boundary passed.
    expect([6, 7]).toContain(body.total.completed.length);
    const later = { since: new Date(Date.now() + 300_000).toISOString() };
    expect((await call('showThroughput', { query: later })).body.code).toBe('INVALID_INPUT');
    await call('discardDeadLetters', { body: { select: { ids: [letter] }, reason: 'a test' } });
  });

  it('charts', async () => {
    await call('submitTask', { body: { capability: 'mill', labels: { shift: 'late' } } });
    const query = { range: 'day', by: 'label:shift' };
    const { groups } = await eventually(
      async () => (await call('showCharts', { query })).body,
      (seen) => seen.groups[0]?.overall.completed === 1,
    );
    expect([groups[0].name, groups[0].points.length]).toEqual(['late', 96]);
    expect((await call('showCharts', { query: { only: 'mill' } })).body.code).toBe('INVALID_INPUT');
  });

  it('caller identity', async () => {
    const name = fleet.client.identity;
    expect((await call('showCaller')).body).toEqual({ name, kind: 'local', role: 'admin', open: true });
    const headers = await keyed('a viewer', 'viewer');
    const { url } = await another({}, false);
    const { body } = await document.call(url, 'showCaller', { headers });
    const id = headers.authorization.split('_')[1];
    expect(body).toEqual({ name: `key:${id}`, label: 'a viewer', kind: 'key', role: 'viewer', open: false });
  });

  it('tasks', async () => {
    const { body: made } = await call('submitTask', { body: { capability: 'mill', parameters: { of: 1 } } });
    const ended = await call('taskResult', { path: { task_id: made.id }, query: { wait: 20 } });
    expect([ended.status, ended.body.output]).toEqual([200, { milled: { of: 1 } }]);
    expect((await call('showTask', { path: { task_id: made.id } })).body.status).toBe('completed');
    expect((await call('whyTask', { path: { task_id: made.id } })).body.reason).toBe('completed');
    expect((await call('showExecution', { path: { task_id: made.id } })).body.nodes).toMatchObject([{ id: made.id }]);
    expect((await call('showHistory', { query: { id: made.id } })).body.total.tasks).toBe(1);
    expect((await call('showTaskTree', { path: { task_id: made.id } })).body.nodes).toMatchObject([{ id: made.id }]);

    const stumble = { capability: 'stumble', retry: { base_ms: 1 } };
    const { body: stumbled } = await call('submitTask', { body: stumble });
    await call('taskResult', { path: { task_id: stumbled.id }, query: { wait: 20 } });
    expect((await call('showTask', { path: { task_id: stumbled.id } })).body).toMatchObject({
      status: 'completed',
      attempts: [{ attempt: 1, error: { code: 'STUMBLED' } }],
    });

    const { body: held } = await call('submitTask', {
      body: { capability: 'mill', constraints: { requires_approval: true } },
    });
    expect((await call('taskResult', { path: { task_id: held.id } })).status).toBe(202);
    expect((await call('whyTask', { path: { task_id: held.id } })).body).toMatchObject({
      hint: `muster task approve ${held.id} --key "#approval"`,
      action: { do: 'approve', task: held.id },
    });
    const { body: refusable } = await call('submitTask', {
      body: { capability: 'mill', constraints: { requires_approval: true } },
    });
    const { body: first } = await call('listApprovals', { query: { limit: 1 } });
    expect(first.items).toMatchObject([{ task: held.id, capability: 'mill', approvals: [] }]);
    const rest = await call('listApprovals', { query: { cursor: first.next } });
    expect(rest.body.items).toMatchObject([{ task: refusable.id }]);
    const { body: inbox } = await call('listInbox', { query: { limit: 1 } });
    expect(inbox).toMatchObject({ total: 2, items: [{ id: held.id, name: 'mill', questions: [{ kind: 'start' }] }] });
    expect((await call('listInbox', { query: { cursor: inbox.next } })).body.items).toMatchObject([
      { id: refusable.id },
    ]);
    const { body: details } = await call('showTaskDetails', { path: { task_id: held.id } });
    expect(details).toMatchObject({ task: { id: held.id }, questions: inbox.items[0].questions });
    const refusal = { path: { task_id: refusable.id }, body: { reason: 'too dear' } };
    expect((await call('refuseTask', refusal)).body).toMatchObject({ refused: true, status: 'cancelled' });
    expect((await call('refuseTask', refusal)).body).toMatchObject({ refused: false });
    expect((await call('showTask', { path: { task_id: refusable.id } })).body).toMatchObject({
      reason: 'refused',
      error: { message: expect.stringMatching(/ refused it: too dear$/) },
    });
    const approval = { path: { task_id: held.id }, body: { note: 'it is cheap' } };
    expect((await call('approveTask', approval)).body.approved).toBe(true);
    const { body: noted } = await call('listJournal', { query: { object: held.id } });
    expect(noted.items).toMatchObject([{ action: 'task.approve', reason: 'it is cheap' }]);
    expect((await call('listDecisions')).body.items).toMatchObject([
      { task: held.id, outcome: 'approved', comment: 'it is cheap' },
      { task: refusable.id, outcome: 'refused', comment: 'too dear' },
    ]);
    expect((await call('listApprovals')).body.items).toEqual([]);
    await call('taskResult', { path: { task_id: held.id }, query: { wait: 20 } });

    const { body: slow } = await call('submitTask', { body: { capability: 'sleep' } });
    expect((await call('cancelTask', { path: { task_id: slow.id } })).body).toMatchObject({ cancelled: true });
    expect((await call('cancelTask', { path: { task_id: slow.id } })).body).toMatchObject({
      cancelled: false,
      state: 'cancelled',
    });
    const nothingLeft = { cancelled: false, state: 'cancelled', descendants: 0 };
    expect((await call('cancelTree', { path: { task_id: slow.id } })).body).toMatchObject(nothingLeft);

    const { body: parked } = await call('submitTask', { body: { capability: 'offered-by-nobody', priority: 10 } });
    const { body: ready } = await call('getReadyTasks', { query: { limit: 1 } });
    expect(ready.items).toMatchObject([{ id: parked.id, capability: 'offered-by-nobody', priority: 'P0' }]);
    const lowered = await call('setTaskPriority', { path: { task_id: parked.id }, body: { priority: 'low' } });
    expect(lowered.body).toEqual({ id: parked.id, priority: 'P3', previous: 'P0' });
    await call('cancelTask', { path: { task_id: parked.id } });
    const fixed = await call('setTaskPriority', { path: { task_id: parked.id }, body: { priority: 'P1' } });
    expect(fixed.body).toMatchObject({ code: 'PRIORITY_FIXED' });

    for (const [id, body, status] of [
      ['skipTask', { reason: 'a test' }, 'cancelled'],
      ['supplyResult', { reason: 'a test', result: 1 }, 'completed'],
    ] as const) {
      const { body: open } = await call('submitTask', { body: { capability: 'offered-by-nobody' } });
      expect((await call(id, { path: { task_id: open.id }, body })).body).toEqual({
        id: open.id,
        changed: true,
        status,
      });
      expect((await call(id, { path: { task_id: parked.id }, body })).body).toMatchObject({ code: 'OUTCOME_FIXED' });
    }

    const { body: later } = await call('submitTask', { body: { capability: 'misspelled', delay_ms: 3_600_000 } });
    const select = { run: later.id };
    expect((await call('moveTasks', { body: { select, to: 'offered-by-nobody' } })).body.changed).toBe(1);
    for (const id of ['runTasksNow', 'cancelTasks'])
      expect((await call(id, { body: { select } })).body.changed).toBe(1);

    const ids: string[] = [];
    for (let cursor: string | undefined; ;) {
      const { body } = await call('listTasks', { query: { limit: 2, ...(cursor === undefined ? {} : { cursor }) } });
      ids.push(...body.items.map(({ id }: { id: string }) => id));
      cursor = body.next;
      if (cursor === undefined) break;
    }
    expect(new Set(ids).size).toBe(ids.length);
    expect(ids).toEqual(expect.arrayContaining([made.id, held.id, slow.id]));
    const query = { agent: 'ann', text: 'STUMBLE', since: new Date(0).toISOString(), until: '2999-01-01T00:00Z' };
    expect((await call('listTasks', { query })).body.items).toMatchObject([{ id: stumbled.id }]);
    const { body: some } = await call('listTasks', { query: { state: ['cancelled', 'dead'], capability: 'sleep' } });
    expect(some.items.map(({ id }: { id: string }) => id)).toEqual([slow.id]);
  });

  it('streams', async () => {
    const path = { task_id: (await call('submitTask', { body: { capability: 'mill' } })).body.id };
    await call('taskResult', { path, query: { wait: 20 } });
    expect((await call('listChunks', { path })).body.items).toMatchObject([{ type: 'end' }]);
    const { token } = (await call('createStreamToken', { path, body: {} })).body;
    expect((await call('streamTask', { path, query: { token } })).status).toBe(200);
    expect((await call('listChunks', { path, query: { after: 'zzzzzzzzzz' } })).body.code).toBe('OUTPUT_GONE');
  });

  it('runs', async () => {
    const spec = {
      tasks: [
        { key: 'a', capability: 'mill' },
        { key: 'b', capability: 'sleep', after: ['a'] },
      ],
    };
    const { body: run } = await call('submitRun', { body: spec, headers: { 'idempotency-key': 'run-1' } });
    expect((await call('submitRun', { body: spec, headers: { 'idempotency-key': 'run-1' } })).body.id).toBe(run.id);
    await fleet.until('task.started', { task: `${run.id}.b` });
    expect((await call('showRun', { path: { run_id: run.id } })).body).toMatchObject({ total: 2, done: 1 });
    expect((await call('runResult', { path: { run_id: run.id } })).status).toBe(202);
    expect((await call('listRunTasks', { path: { run_id: run.id } })).body.items).toHaveLength(2);
    expect((await call('exportRun', { path: { run_id: run.id } })).text).toContain(`${run.id}.b`);
    const joined = await call('submitTask', { body: { capability: 'mill', key: 'c', after: [`${run.id}.a`] } });
    expect(joined.body.id).toBe(`${run.id}.c`);
    expect((await call('cancelRun', { path: { run_id: run.id } })).body.cancelled).toBeGreaterThan(0);
    expect((await call('runResult', { path: { run_id: run.id }, query: { wait: 20 } })).body.status).toBe('failed');
    expect((await call('showWaterfall', { path: { run_id: run.id } })).body.rows).toHaveLength(3);
    expect((await call('exportRun', { path: { run_id: run.id } })).text).toContain(`"run":"${run.id}"`);
    const summary = await call('showRunSummary', { path: { run_id: run.id } });
    expect(summary.body).toMatchObject({
      run: { id: run.id, status: 'failed' },
      capabilities: expect.arrayContaining([{ capability: 'sleep', tasks: 1, states: { cancelled: 1 } }]),
    });
    const { body: labelled } = await call('submitRun', {
      body: { labels: { team: 'core' }, tasks: [{ capability: 'mill' }] },
    });
    await call('runResult', { path: { run_id: labelled.id }, query: { wait: 20 } });
    const listed = await call('listRuns', { query: { status: 'completed', label: 'team=core' } });
    expect(listed.body.items).toMatchObject([{ id: labelled.id, total: 1, done: 1, labels: { team: 'core' } }]);
    const searched = await call('listExecutions', { query: { state: 'completed', label: 'team=core', since: '1h' } });
    expect(searched.body.items).toMatchObject([{ id: labelled.id, name: 'mill', run: { total: 1, done: 1 } }]);
    const { body: newest } = await call('listRuns', { query: { alone: 'false', limit: 1 } });
    expect(newest.items).toMatchObject([{ id: labelled.id, duration_ms: expect.any(Number) }]);
    const { body: before } = await call('listRuns', { query: { alone: 'false', limit: 1, cursor: newest.next } });
    expect(before.items).toMatchObject([{ id: run.id }]);
    const ofMill = { path: { run_id: run.id }, query: { capability: 'mill', limit: 1 } };
    const { body: first } = await call('showWaterfall', ofMill);
    expect(first.rows).toMatchObject([{ id: `${run.id}.a`, capability: 'mill', after: [], waiting_for: [] }]);
    const rest = await call('showWaterfall', { ...ofMill, query: { ...ofMill.query, cursor: first.next } });
    expect(rest.body.rows).toMatchObject([{ id: `${run.id}.c`, after: ['a'] }]);
  });

  it('requests, and a callback', async () => {
    const reply = await call('askAgent', { body: { target: 'mill', action: 'mill', parameters: 7 } });
    expect(reply.body).toMatchObject({ event_type: 'agent_response', status: 'success', result: { milled: 7 } });
    const hook = await callbacks();
    const { status, body } = await call('askAgent', {
      body: {
        target: 'any',
        action: 'mill',
        parameters: 8,
        strategy: 'round-robin',
        callback_url: `${hook.url}/hook?a=1`,
      },
    });
    expect(status).toBe(202);
    const posted = await hook.next();
    expect(posted.path).toBe('/hook?a=1');
    expect(posted.body).toMatchObject({
      event_type: 'agent_response',
      request_id: body.request_id,
      result: { milled: 8 },
    });
  });

  it('agents', async () => {
    const card = {
      agent_id: 'foreign',
      agent_name: 'Foreign',
      capabilities: [{ name: 'weave', parameters: { of: 'str' } }],
      tags: ['http'],
    };
    const { body: record } = await call('registerAgent', { body: card });
    expect(record).toMatchObject({ agent_id: 'foreign', kind: 'http', status: 'active' });
    expect((await call('beatAgent', { path: { agent_id: 'foreign' } })).body.next_within_ms).toBe(30_000);
    expect((await call('listAgents', { query: { tag: 'http' } })).body.items).toHaveLength(1);
    expect((await call('listAgents', { query: { limit: 1 } })).body).toMatchObject({
      items: [{ agent_id: 'ann' }],
      next: expect.any(String),
    });
    const { body: brief } = await call('listAgents', { query: { schemas: 'false', tag: 'http' } });
    expect(brief.items[0].capabilities).toMatchObject([{ name: 'weave', parameters: {} }]);
    expect((await call('showAgent', { path: { agent_id: 'foreign' } })).body.agent_name).toBe('Foreign');
    const found = await eventually(
      () => call('searchCapabilities', { query: { q: 'weave' } }),
      ({ body }) => body.items.length === 1,
    );
    expect(found.body.items[0]).toMatchObject({ agent: { agent_id: 'foreign' }, score: expect.any(Number) });
    expect((await call('searchCapabilities', { query: { capability: ['mill', 'weave'] } })).body.items).toEqual([]);
    expect((await call('showOffer', { path: { capability: 'weave' } })).body.agents).toBe(1);
    expect((await call('agentHealth', { path: { agent_id: 'foreign' } })).body.status).toBe('active');
    expect((await call('drainAgent', { path: { agent_id: 'foreign' } })).body.draining).toBe(true);
    expect((await call('undrainAgent', { path: { agent_id: 'foreign' } })).body.draining).toBe(false);
    expect((await call('removeAgent', { path: { agent_id: 'foreign' } })).status).toBe(204);
    expect((await call('showAgent', { path: { agent_id: 'foreign' } })).status).toBe(404);
  });

  it('an HTTP agent', async () => {
    const path = { agent_id: 'weaver' };
    const weave = { agent_id: 'weaver', agent_name: 'Weaver', capabilities: [{ name: 'weave' }], capacity: 9 };
    expect((await call('registerAgent', { body: weave })).body).toMatchObject({ kind: 'http' });
    const { body: first } = await call('submitRun', {
      body: {
        tasks: [
          { key: 'a', capability: 'mill', parameters: 1 },
          { key: 'b', capability: 'weave', after: ['a'] },
        ],
        budget: { usd: 5 },
      },
    });
    const claim = async () => {
      const { body } = await call('claimTasks', { path, body: { holding: [], wait_seconds: 20 } });
      const [{ id, token }] = body.tasks;
      return { path: { ...path, task_id: id }, token };
    };
    const held = await claim();
    expect(held.path.task_id).toBe(`${first.id}.b`);
    expect((await call('beatAgent', { path, body: { holding: [held.path.task_id] } })).body.lost).toEqual([]);
    const { body: results } = await call('dependencyResults', { path: held.path, query: { token: held.token } });
    expect(results).toEqual({ a: { milled: 1 } });
    const unknown = await call('dependencyResults', { path: held.path, query: { token: held.token, key: 'z' } });
    expect(unknown.body.code).toBe('NO_DEPENDENCY_RESULT');
    const say = (id: string, { path: to, token }: typeof held, more: object = {}) =>
      call(id, { path: to, body: { token, ...more } });
    expect((await say('reportProgress', held, { fraction: 0.5 })).status).toBe(204);
    const forge = { ...path, breaker: 'forge' };
    expect((await call('beginBreakerCall', { path: forge })).body).toEqual({});
    expect((await call('endBreakerCall', { path: forge, body: { result: 'succeeded' } })).status).toBe(204);
    expect((await say('reportOutage', held)).status).toBe(204);
    expect((await say('addLabels', held, { labels: { part: 'gear' } })).status).toBe(204);
    expect((await say('reportWarning', held, { warning: 'never awaited' })).status).toBe(204);
    expect((await say('writeOutput', held, { batch: 1, logs: [{ message: 'halfway' }] })).status).toBe(204);
    expect((await say('writeOutput', held, { batch: 2, chunks: ['x'.repeat(70_000)] })).status).toBe(413);
    expect((await call('listLogs', { path: { task_id: held.path.task_id } })).body.items).toMatchObject([
      { message: 'halfway' },
    ]);
    const ended = { path: { task_id: held.path.task_id }, query: { after: 'end' } };
    expect((await call('followLogs', ended)).status).toBe(204);
    expect((await say('extendAttempt', held, { seconds: 60 })).status).toBe(204);
    expect((await say('readRecentOutcomes', held, { capabilities: ['never'] })).body).toEqual({ outcomes: [] });
    expect((await say('markUntrusted', held, { source: 'web' })).status).toBe(204);
    const lock = { lock: 'env:loom' };
    expect((await say('takeLock', held, lock)).body.fencing_token).toEqual(expect.any(Number));
    expect((await say('takeLock', held, { ...lock, mode: 'shared' })).body.code).toBe('DEADLOCK');
    /**
     * What the agent sees when its lock is force-released: the lock is reported lost for a second, and can then be
     * reacquired.
     */
    const heardMeanwhile = async () => {
      const heard: unknown[] = [];
      let isFreed = false;
      const freeing = call('freeLock', { path: lock, body: { reason: 'a test' } }).finally(() => {
        isFreed = true;
      });
      for (; !isFreed; await delay(20)) heard.push((await say('takeLock', held, lock)).body.code);
      expect((await freeing).status).toBe(200);
      return heard;
    };
    await eventually(heardMeanwhile, (heard) => heard.includes('LOCK_LOST'));
    expect((await say('releaseLock', held, lock)).status).toBe(204);
    expect((await say('lendSlots', held, { lend: false })).body).toEqual({ done: true });
    expect((await say('reportSpending', held, { used: { usd: 1 } })).body).toEqual({ left: { usd: 4 } });
    expect((await say('reserveBudget', held, { key: 'a', amounts: { usd: 1 } })).body).toEqual({ granted: true });
    expect((await say('releaseReservation', held, { key: 'a' })).status).toBe(204);
    expect((await say('settleReservation', held, { key: 'a', used: { usd: 1 } })).body).toEqual({ left: { usd: 3 } });
    expect((await say('outlineSteps', held, {})).body.steps).toEqual([]);
    expect((await say('awaitGuard', held, { resident: true })).body).toEqual({});
    expect((await say('resumeCachedWorkflow', held, {})).body).toEqual({});
    const modelCall = { key: 'b', model: { provider: 'openai', name: 'gpt-4o' }, prompt: { sample: 'Hi', bytes: 2 } };
    const unpriced = { ...modelCall, model: { provider: 'openai', name: 'mystery' } };
    expect((await say('beginModelCall', held, unpriced)).body.code).toBe('PRICE_UNKNOWN');
    expect((await say('beginModelCall', held, modelCall)).body.granted).toBe(true);
    expect((await say('endModelCall', held, { ...modelCall, usage: { input: 9, output: 1 } })).body.cost.tokens).toBe(
      10,
    );
    const graph = { name: 'mill', version: '1' };
    const checkpoint = { namespace: '', id: '1', values: { a: 'wool' }, checkpoint: { text: 'spun', uses: ['a'] } };
    const stored = { checkpoint: { namespace: '', id: '1', text: 'spun', values: { a: 'wool' }, writes: [] } };
    expect((await say('openGraph', held, graph)).body).toEqual({ prefix: '', emitted: [] });
    expect((await say('openGraph', held, { ...graph, version: '2' })).body.code).toBe('GRAPH_CHANGED');
    expect((await say('saveGraph', held, checkpoint)).status).toBe(204);
    expect((await say('readGraph', held, {})).body).toEqual(stored);
    // A named thread is never that of a task.
    const thread = { thread: held.path.task_id };
    expect((await call('findCheckpoint', { body: thread })).body).toEqual({});
    expect((await call('saveCheckpoint', { body: { ...thread, ...checkpoint } })).status).toBe(204);
    expect((await call('findCheckpoint', { body: thread })).body).toEqual(stored);
    const rival = { ...thread, ...checkpoint, id: 'rival', checkpoint: { text: '', uses: [], follows: '' } };
    expect((await call('saveCheckpoint', { body: rival })).body.code).toBe('GRAPH_THREAD_CHANGED');
    expect((await call('deleteCheckpoints', { body: thread })).status).toBe(204);
    expect((await say('reportSpending', held, { used: { usd: 5 } })).body.code).toBe('BUDGET_SPENT');
    expect((await say('completeTask', held, { output: 'cloth' })).status).toBe(204);
    expect((await call('taskResult', { path: { task_id: held.path.task_id }, query: { wait: 20 } })).body.output).toBe(
      'cloth',
    );
    await call('submitTask', { body: { capability: 'weave' } });
    expect((await say('skipBranch', await claim(), { reason: 'no thread' })).status).toBe(204);
    await call('submitTask', { body: { capability: 'weave', budget: { usd: 1 }, on_budget_spent: 'ask' } });
    const asking = await claim();
    expect((await say('reserveBudget', asking, { key: 'a', amounts: { usd: 2 } })).body.code).toBe('SUSPENDED');
    const raised = await call('raiseBudget', { path: { root: asking.path.task_id }, body: { limits: { usd: 2 } } });
    expect(raised.body).toMatchObject({ status: 'available' });
    expect((await say('releaseTask', await claim())).status).toBe(204);
    const failing = await claim();
    const steps = [{ kind: 'sleep', name: '#rest', until: 0 }];
    expect((await say('takeTurn', failing, { turn: 1, steps, mode: 'wait' })).body.completions).toHaveLength(1);
    expect((await say('recordEffect', failing, { key: 'dye', output: 'red' })).body).toEqual({ output: 'red' });
    const error = { code: 'TORN', message: 'the thread is torn' };
    expect((await say('failTask', failing, { error, retryable: false })).status).toBe(204);
    expect((await say('completeTask', failing)).body.code).toBe('LEASE_LOST');
    const late = { results: [{ end: 'release', task_id: failing.path.task_id, token: 1 }] };
    expect((await call('endAttempts', { path, body: late })).body.refused).toMatchObject([{ code: 'LEASE_LOST' }]);
    const earlier = await call('removeAgent', { path, body: { instance: 'http:earlier-000000' } });
    expect(earlier.body.code).toBe('AGENT_REPLACED');
    await call('submitTask', { body: { capability: 'weave', parameters: { $undo: 'never' } } });
    const undoing = await say('continueUndo', await claim(), { workflow: 'never', versions: ['1'] });
    expect(undoing.body).toEqual({ ended: 'failed' });
    await call('submitTask', { body: { capability: 'weave' } });
    const handedOff = await say('handOffAttempt', await claim(), { capability: 'mill', reason: 'busy' });
    expect(handedOff.body).toEqual({ ended: 'suspended' });
    const replaced = await call('beatAgent', { path, body: { instance: 'http:earlier-000000' } });
    expect([replaced.status, replaced.body.code]).toEqual([409, 'AGENT_REPLACED']);
    expect((await call('removeAgent', { path })).status).toBe(204);
  });

  it('a resident handler that a guard stops', async () => {
    const agent = { agent_id: 'dyer' };
    const capabilities = [{ name: 'dye', untrusted: 'ask' }];
    await call('registerAgent', { body: { ...agent, agent_name: 'Dyer', capabilities } });
    await call('submitTask', { body: { capability: 'dye' } });
    const claimed = await call('claimTasks', { path: agent, body: { holding: [], wait_seconds: 20 } });
    const [{ id, token }] = claimed.body.tasks;
    const path = { ...agent, task_id: id };
    const body = { token, resident: true };
    const read = () => call('markUntrusted', { path, body: { ...body, source: 'web' } });
    expect((await read()).body.code).toBe('GUARD_ASKS');
    expect((await call('awaitGuard', { path, body })).body).toEqual({ resident: true });
    await fleet.client.approve(id);
    expect((await call('resumeCachedWorkflow', { path, body })).body.outcome).toBe('resumed');
    expect((await read()).status).toBe(204);
    expect((await call('completeTask', { path, body: { token } })).status).toBe(204);
    expect((await call('removeAgent', { path: agent })).status).toBe(204);
  });

  it('schedules', async () => {
    const spec = { name: 'nightly', cron: '0 3 * * *', task: { capability: 'mill' } };
    const path = { name: 'nightly' };
    expect((await call('addSchedule', { body: spec })).status).toBe(201);
    expect((await call('putSchedule', { path, body: { ...spec, cron: '0 4 * * *' } })).body.cron).toBe('0 4 * * *');
    expect((await call('listSchedules')).body.items).toHaveLength(1);
    expect((await call('showSchedule', { path, query: { next: 2 } })).body.next).toHaveLength(2);
    expect((await call('pauseSchedule', { path })).body.paused).toBe(true);
    expect((await call('resumeSchedule', { path })).body.paused).toBe(false);

    const cap = { name: 'tenant:flood' };
    const flood = { body: { capability: 'mill', tenant: 'flood', delay_ms: 3_600_000 } };
    const { body: delayed } = await call('submitTask', flood);
    expect((await call('setCap', { path: cap, body: { max: 1 } })).body).toEqual({ ...cap, max: 1, waiting: 1 });
    expect((await call('listCaps')).body.items).toMatchObject([cap]);
    expect((await call('removeCap', { path: cap })).body.existed).toBe(true);
    await fleet.client.cancel(delayed.id);
    const { body: made } = await call('runSchedule', { path });
    expect((await call('taskResult', { path: { task_id: made.id }, query: { wait: 20 } })).status).toBe(200);
    expect((await call('removeSchedule', { path })).status).toBe(204);
  });

  it('queues, breakers and limits', async () => {
    const why = { reason: 'new stones' };
    expect((await call('pauseQueue', { path: { capability: 'mill' }, body: why })).body).toEqual({
      capability: 'mill',
      paused: true,
      agents: 1,
    });
    const { body: queues } = await call('listQueues');
    expect(queues.items.find(({ capability: name }: { capability: string }) => name === 'mill')).toMatchObject({
      paused: true,
      pause: { ...why, by: fleet.client.identity, since: expect.any(String) },
      agents: 1,
    });
    expect((await call('resumeQueue', { path: { capability: 'mill' } })).body.paused).toBe(false);

    const path = { breaker: 'capability:mill' };
    expect((await call('openBreaker', { path, body: { reason: 'maintenance', for_seconds: 600 } })).body.state).toBe(
      'open',
    );
    expect((await call('showBreaker', { path })).body).toMatchObject({
      breaker: 'capability:mill',
      reason: 'maintenance',
    });
    expect((await call('listBreakers')).body.items).toHaveLength(1);
    expect((await call('closeBreaker', { path, body: { reason: 'over' } })).body.state).toBe('closed');
    expect((await call('listBreakers', { query: { all: 'true' } })).body.items).toHaveLength(1);

    const ofLimit = { key: 'model:large' };
    expect(
      (await call('setLimit', { path: ofLimit, body: { concurrency: 2, rate: '100/min' } })).body.concurrency,
    ).toBe(2);
    expect((await call('showLimit', { path: ofLimit })).body.rate).toBe('100/min');
    expect((await call('listLimits')).body.items).toHaveLength(1);
    expect((await call('pauseLimit', { path: ofLimit, body: { for_seconds: 60 } })).body.paused_ms).toBe(60_000);
    expect((await call('resumeLimit', { path: ofLimit })).body.paused_ms).toBe(0);
    expect((await call('clearLimit', { path: ofLimit })).status).toBe(204);
  });

  it('locks', async () => {
    const lock = 'file:docs/a b.md';
    for (const free of ['freeLock', 'freeLocksOf']) {
      const held = await fleet.client.locks.acquire(lock);
      const first = await call('listLocks', { query: { resource_type: 'file', agent: 'client', limit: 1 } });
      expect(first.body.items).toMatchObject([{ lock, resource_id: 'docs/a b.md', lock_mode: 'exclusive' }]);
      expect((await call('showLock', { path: { lock } })).body.holders).toMatchObject([{ token: held.token }]);
      const of = free === 'freeLock' ? { path: { lock } } : {};
      const body = { ...(free === 'freeLock' ? {} : { agent: 'client' }), reason: 'a test' };
      expect((await call(free, { ...of, body })).body).toEqual({ locks: [lock] });
      expect(held.signal.aborted).toBe(true);
    }
  });

  it('sessions', async () => {
    const path = { session_id: 'slow' };
    expect((await call('startSession', { path, body: { topic: 'Slow checkout' } })).body.state).toBe('open');
    expect((await call('joinSession', { path, body: { focus: 'errors' } })).body.participants).toHaveLength(1);
    expect((await call('listSessions')).body.items).toHaveLength(1);
    const context = { service: 'checkout' };
    expect((await call('updateSessionContext', { path, body: { version: 1, context } })).body).toEqual({ version: 2 });
    expect((await call('showSession', { path })).body).toMatchObject({ context, confidence: 0 });

    const question = 'errors by route';
    expect((await call('claimQuestion', { path, body: { question } })).body.granted).toBe(true);
    expect((await call('releaseQuestion', { path, body: { question } })).body.released).toBe(true);
    const found = { content: 'an index is missing', confidence: 0.5, evidence: [{ source: 'a guess' }] };
    expect((await call('postFinding', { path, body: { ...found, category: 'hypothesis' } })).body.id).toBe('1');
    const tested = { path: { ...path, finding_id: '1' }, body: { ...found, holds: true } };
    expect((await call('validateHypothesis', tested)).body.id).toBe('2');
    const { body: findings } = await call('listFindings', { path, query: { category: 'hypothesis' } });
    expect(findings).toMatchObject({ items: [{ id: '1', status: 'validated' }], next: '1' });

    const action = { type: 'modify', target: 'database' };
    for (const parameters of [{ index: 'a' }, { index: 'b' }])
      await call('proposeAction', { path, body: { ...action, parameters } });
    const [first, second] = ['1', '2'].map((action_id) => ({ path: { ...path, action_id } }));
    expect((await call('approveAction', first)).body.status).toBe('approved');
    expect((await call('finishAction', { ...first, body: { result: 'created' } })).body.status).toBe('completed');
    expect((await call('rejectAction', { ...second, body: { reason: 'not now' } })).body.status).toBe('rejected');
    expect((await call('listActions', { path, query: { limit: 1, cursor: '1' } })).body.next).toBe('2');
    expect((await call('completeSession', { path, body: { outcome: 'done', right: ['1'] } })).status).toBe(204);
  });

  it('votes', async () => {
    const me = fleet.client.identity;
    const { body: vote } = await call('openVote', { body: { question: 'Mill?', voters: [me, 'ann', 'bob'] } });
    const path = { vote_id: vote.id };
    expect((await call('waitingVotes')).body.items).toEqual([vote]);
    expect((await call('castBallot', { path, body: { choice: 'yes', reason: 'hungry' } })).status).toBe(204);
    expect((await call('waitingVotes')).body.items).toEqual([]);
    expect((await call('showVote', { path })).body).toEqual(vote);
    expect((await call('voteResult', { path, query: { wait: 0 } })).body).toEqual(vote);
    await fleet.client.instance.ports.votes.cast(vote.id, 'ann', { choice: 'yes' });
    const { body: over } = await call('voteResult', { path });
    expect(over).toMatchObject({ decision: 'approved', yes: 2, silent: 1, ballots: [{ voter: me }, { voter: 'ann' }] });
    expect((await call('listVotes', { query: { open: 'false', limit: 1 } })).body.items).toMatchObject([
      { id: vote.id },
    ]);
  });

  it('workflows', async () => {
    const count = workflow('count', async (_, flow) => {
      await flow.step('one', () => 1);
      return flow.event('go');
    });
    const counter = await fleet.join('counter', [count]);
    const { body: started } = await call('startWorkflow', { body: { type: 'count', input: {} } });
    const path = { workflow_id: started.workflow_id };
    await fleet.until('task.suspended', { task: started.workflow_id });
    expect((await call('pauseWorkflow', { path })).body.status).toBe('paused');
    expect((await call('resumeWorkflow', { path })).body).toMatchObject({ current_step: 'go', type: 'count' });
    expect((await call('restoreWorkflow', { path, body: { step: 'one' } })).body.steps).toBeGreaterThan(1);
    expect((await call('sendWorkflowEvent', { path, body: { event: 'go', data: 'ü' } })).body).toEqual({ sent: true });
    expect(await fleet.client.result(started.workflow_id)).toBe('ü');
    expect((await call('cancelWorkflow', { path })).body).toMatchObject({ cancelled: false, state: 'completed' });
    const { body: preview } = await call('previewWorkflowRewind', { path: { ...path, number: '1' } });
    expect(preview.fork.again).toContain('go');
    const { body: forked } = await call('forkWorkflow', { path, body: { step: 'go' } });
    expect(await fleet.client.result(forked.workflow_id)).toBe('ü');
    expect((await call('showWorkflow', { path: forked })).body.forked_from).toMatchObject({ ...path, step: 'go' });
    expect((await call('listWorkflowSteps', { path: forked })).body.items.at(-1).fork_of).toBe(path.workflow_id);
    expect((await call('showWorkflow', { path })).body.status).toBe('completed');
    expect((await call('listWorkflowSteps', { path, query: { limit: 1 } })).body).toMatchObject({
      items: [{ kind: 'step', name: 'one', output: 1, agent: 'counter' }],
      next: expect.any(String),
    });
    expect((await call('showWorkflowStep', { path: { ...path, number: '1' } })).body).toMatchObject({ output: 1 });
    const first = { task_id: path.workflow_id, number: '1' };
    expect((await call('showStepDetails', { path: first })).body).toMatchObject({ step: { output: 1 } });
    const own = { workflow_id: 'move-it' };
    const body = { type: 'migration', state: { table: 1 } };
    expect((await call('createWorkflow', { path: own, body })).body.state).toEqual({ table: 1 });
    expect((await call('checkpointWorkflow', { path: own, body: { name: 'begun' } })).body.steps).toBe(1);
    const update = { state: { table: 2 }, step: 'copy', status: 'completed' };
    expect((await call('updateWorkflow', { path: own, body: update })).body).toMatchObject({ status: 'completed' });
    expect((await call('listWorkflows', { query: { type: 'migration' } })).body.items).toMatchObject([own]);
    expect((await call('exportWorkflows', { query: { last: 1 } })).text).toContain('{"kind":"end","workflows":1}');
    await counter.stop();
  });

  it('conversations', async () => {
    const chat = workflow('chat', async (_, flow) => {
      const inbox = flow.inbox('said');
      return [await inbox.receive(), await inbox.receive()];
    });
    const chatter = await fleet.join('chatter', [chat]);
    const first = { type: 'chat', key: 'ann', inbox: 'said', data: 'hello' };
    const { body: path } = await call('postOrStartWorkflow', { body: first });
    expect((await call('postWorkflowMessage', { path, body: { inbox: 'said', data: 'bye' } })).body).toEqual({
      posted: true,
    });
    expect(await fleet.client.result(path.workflow_id)).toEqual(['hello', 'bye']);
    await chatter.stop();
  });

  it('autonomy and triggers', async () => {
    const rule = { path: { capability: 'mill' } };
    expect((await call('allowRisk', { ...rule, body: { risk: 0.5, trusts_submitters: true } })).body.threshold).toBe(
      0.5,
    );
    expect((await call('listRiskRules')).body.items).toHaveLength(1);
    const constraints = { requires_approval: true, risk: 0.1 };
    const { body: task } = await call('submitTask', { body: { capability: 'mill', constraints } });
    await fleet.until('task.approved', { task: task.id });
    const wrong = { path: { task_id: task.id }, body: { reason: 'a test' } };
    expect((await call('callApprovalWrong', wrong)).body.items).toHaveLength(1);
    expect((await call('forbidRisk', rule)).status).toBe(204);
    expect((await call('showAutonomy')).body.target).toBe(0.95);
    expect((await call('setRouting', { ...rule, body: { mode: 'off' } })).status).toBe(204);
    expect((await call('listRouting')).status).toBe(200);

    const path = { name: 'mills' };
    const spec = { ...path, when: { capability: 'mill' }, task: { capability: 'mill' } };
    expect((await call('setTrigger', { path, body: spec })).body).toMatchObject({ ...path, status: 'watching' });
    expect((await call('listTriggers')).body.items).toMatchObject([path]);
    expect((await call('showTrigger', { path })).body).toMatchObject(path);
    expect((await call('resumeTrigger', { path })).status).toBeLessThan(300);
    expect((await call('removeTrigger', { path })).status).toBe(204);
  });

  it('releases', async () => {
    const path = { release: 'r1' };
    expect((await call('promoteRelease', { path, body: { percent: 10 } })).body.status).toBe('standby');
    expect((await call('listReleases')).body.items).toMatchObject([{ name: 'r1', percent: 10 }]);
    expect((await call('rollBackRelease', { path, body: {} })).body.can_shut_down).toBe(true);
    expect((await call('showRelease', { path })).body.comparisons).toEqual([]);
    expect((await call('moveRelease', { path, body: {} })).body.moved).toEqual({});
    expect((await call('showRelease', { path: { release: 'r2' } })).body.code).toBe('RELEASE_NOT_FOUND');
    await call('promoteRelease', { path: { release: 'r2' }, body: { percent: 0 } });
    expect((await call('moveRelease', { path, body: { to: 'r2' } })).body.code).toBe('RELEASE_NOT_READY');
  });

  it('webhooks', async () => {
    const path = { name: 'hooked' };
    const spec = { ...path, when: GITHUB, task: { capability: 'mill', labels: { text: "${event.text ?? 'none'}" } } };
    const deliver = async (...signed: Parameters<typeof fromGitHub>) =>
      (await call('receiveWebhook', { path, ...(await fromGitHub(...signed)) })).status;
    await call('setTrigger', { path, body: spec });
    expect((await call('testTrigger', { path, body: { event: {} } })).body.action).toBe('start');
    expect([await deliver({}), await deliver({})]).toEqual([202, 200]);
    expect([await deliver({}, { secret: 'wrong' }), await deliver({ text: 'x'.repeat(300) })]).toEqual([401, 422]);
    expect((await call('showTrigger', { path })).body.deliveries).toHaveLength(4);
    await call('setTrigger', { path, body: { ...spec, when: { ...GITHUB, secret_env: 'MUSTER_SECRET_UNSET' } } });
    expect(await deliver({})).toBe(503);
    await call('removeTrigger', { path });
  });

  it('notifications', async () => {
    const path = { name: 'ops' };
    const body = { ...path, on: ['breaker.opened'], url_env: 'MUSTER_SECRET_UNSET', filters: { capabilities: ['no'] } };
    expect((await call('setNotificationRule', { path, body })).body).toMatchObject(body);
    expect((await call('listNotificationRules')).body.items).toMatchObject([path]);
    expect((await call('testNotificationRule', { path })).body.problem).toMatch(/MUSTER_SECRET_UNSET is not set/);
    expect((await call('removeNotificationRule', { path })).status).toBe(204);
  });

  it('patterns', async () => {
    const { items } = (await call('listPatterns')).body;
    const path = { pattern: items[0].pattern };
    expect((await call('showPattern', { path })).body).toEqual(items[0]);
    const { body } = await call('runPattern', { body: { pattern: { pattern: 'own', steps: { a: { value: 1 } } } } });
    expect(await fleet.client.task(body.workflow_id)).toMatchObject({ capability: 'run-pattern' });
    await fleet.client.cancel(body.workflow_id);
  });

  it('handoffs and budgets', async () => {
    const give = capability('give').handle((_, context) => context.handOff('take', { reason: 'busy', ask: true }));
    const giver = await fleet.join('giver', [give, capability('take').handle(() => 'taken')]);
    const ask = async () => {
      const { body: task } = await call('submitTask', { body: { capability: 'give', budget: { usd: 1 } } });
      await fleet.until('task.suspended', { task: task.id });
      const { items } = (await call('listHandoffs', { query: { task: task.id } })).body;
      return { task: task.id as string, path: { id: items[0].id as string } };
    };
    const declined = await ask();
    expect((await call('declineHandoff', { path: declined.path, body: { by: 'giver', reason: 'no' } })).status).toBe(
      204,
    );
    const accepted = await ask();
    expect((await call('acceptHandoff', { path: accepted.path, body: { by: 'giver' } })).status).toBe(204);
    expect((await call('taskResult', { path: { task_id: accepted.task }, query: { wait: 20 } })).body.output).toBe(
      'taken',
    );
    expect((await call('showBudget', { path: { root: accepted.task } })).body).toMatchObject({ limits: { usd: 1 } });
    expect((await call('showCosts', { query: { root: accepted.task } })).body).toMatchObject({ root: accepted.task });
    await giver.stop();
  });

  it('threads and messages', async () => {
    const me = fleet.client.identity;
    const { body: thread } = await call('openThread', { body: { subject: 'The mill', with: ['ann'], task: 'r.a' } });
    const path = { id: thread.id };
    const sent = await call('sendMessage', { body: { thread: thread.id, text: 'Is it on?', metadata: { a: [1] } } });
    expect(sent.body).toMatchObject({ from: me, text: 'Is it on?', metadata: { a: [1] }, read_by: [] });
    const { number } = (await fleet.client.instance.ports.threads.send(thread.id, {
      from: 'ann',
      to: me,
      type: 'answer',
      text: 'Yes.',
    })) as { number: number };
    const answer = { id: `${thread.id}.${number}` };
    expect((await call('unreadMessages')).body.items).toMatchObject([answer]);
    expect((await call('readMessage', { path: answer })).status).toBe(204);
    const { body: page } = await call('listMessages', { path, query: { limit: 1 } });
    expect(page.items).toEqual([sent.body]);
    const { body: rest } = await call('listMessages', { path, query: { limit: 1, cursor: page.next } });
    expect(rest).toMatchObject({ items: [{ ...answer, read_by: [{ by: me }] }] });
    expect((await call('closeThread', { path })).body).toMatchObject({ status: 'closed', sent: 2 });
    expect((await call('showThread', { path })).body).toMatchObject({ id: thread.id, status: 'closed' });
    const { body: found } = await call('listThreads', { query: { agent: 'ann', task: 'r.a', status: 'closed' } });
    expect(found.items).toMatchObject([{ id: thread.id }]);
  });

  it('conversations: list, show, delete', async () => {
    await addAnswered(fleet.client.instance.ports.conversations, named('c1', { tenant: 'acme' }), 't1');
    const path = { id: 'c1' };
    expect((await call('listConversations', { query: { owner: 'ann' } })).body.items).toMatchObject([path]);
    expect((await call('showConversation', { path, query: { before: 2 } })).body.items).toMatchObject([{ task: 't1' }]);
    await call('deleteConversation', { path });
    expect((await call('listConversations')).body.items).toEqual([]);
  });

  it('dead letters: read, edit, replay, discard, export, import, rebuild', async () => {
    const [first, second] = [await aDeath(), await aDeath()];
    expect((await call('listDeadLetters', { query: { limit: 1, capability: 'burn' } })).body).toMatchObject({
      items: [{ id: second }],
      next: expect.any(String),
    });
    expect((await call('groupDeadLetters', { query: { capability: 'burn' } })).body.items).toMatchObject([
      { count: 2, code: 'BURNED' },
    ]);
    expect((await call('countDeadLetters', { query: { capability: 'burn' } })).body.letters).toBe(2);
    expect((await call('showDeadLetter', { path: { letter_id: first } })).body).toMatchObject({
      id: first,
      body: expect.any(String),
    });
    const ofTask = first.replace(/:1$/, '');
    expect((await call('showDeadLetter', { path: { letter_id: ofTask } })).body.id).toBe(first);
    const edited = await call('editDeadLetter', { path: { letter_id: first }, body: { input: { of: 'wood' } } });
    expect(edited.body).toMatchObject({ changed: true });
    const plan = await call('planReplay', { body: { select: { ids: [first] } } });
    expect(plan.body.letters).toMatchObject([{ letter: first, deed: 'redrive' }]);
    const replayed = await call('replayDeadLetters', {
      body: { select: { ids: [first] }, to: { capability: 'mill' }, canary: 1, rate: 100 },
    });
    expect(replayed.body).toMatchObject({ selected: 1, redriven: 1, canary: { completed: 1 } });
    const third = await aDeath();
    const later = await call('replayDeadLetters', {
      body: { select: { ids: [third] }, to: { capability: 'mill' }, background: true },
    });
    expect([later.status, later.headers.get('location')]).toEqual([202, `/api/v1/replays/${later.body.id}`]);
    const ofReplay = { path: { replay_id: later.body.id } };
    const over = await eventually(
      () => call('showReplay', ofReplay),
      ({ body }) => body.state === 'ended',
      { withinMs: 20_000 },
    );
    expect(over.body).toMatchObject({ selected: 1, redriven: 1, refused: 0 });
    expect((await call('stopReplay', ofReplay)).body.stopping).toBe(false);
    const exported = await call('exportDeadLetters', { query: { capability: 'burn' } });
    expect(exported.text.trim().split('\n')).toHaveLength(1);
    expect(
      (await call('discardDeadLetters', { body: { select: { ids: [second] }, reason: 'a test' } })).body.discarded,
    ).toEqual([second]);
    expect((await call('importDeadLetters', { body: exported.text })).body).toEqual({
      imported: 1,
      known: 0,
      refused: [],
      bad: [],
    });
    expect((await call('importDeadLetters', { body: `no letter\n${exported.text}` })).body).toEqual({
      imported: 0,
      known: 1,
      refused: [],
      bad: [{ line: 1, code: 'INVALID_INPUT', why: expect.stringContaining('Line 1 of the import') }],
    });
    expect(Object.keys((await call('rebuildIndex', { body: {} })).body).length).toBeGreaterThan(0);
  });

  it('live events', async () => {
    expect((await call('streamEvents')).text).toMatch(/^retry: \d+\n/);
  });

  it('journal and audit', async () => {
    const { body } = await call('listJournal', { query: { limit: 200 } });
    const acts = body.items.map(({ action }: { action: string }) => action);
    for (const act of [
      'task.cancel',
      'task.priority',
      'queue.pause',
      'breaker.open',
      'letter.discard',
      'limit.set',
      'lock.free',
      'schedule.add',
      'agent.drain',
    ])
      expect(acts).toContain(act);
    await call('pauseQueue', { path: { capability: 'nobody' } });
    const later = await call('listJournal', { query: { cursor: body.next } });
    expect(later.body.items).toMatchObject([{ action: 'queue.pause', object: 'nobody', outcome: 'done' }]);
    const query = { action: 'queue.*', object: 'nobody', of: 'operators', since: new Date(0).toISOString() };
    const { items } = (await call('listJournal', { query })).body;
    expect(items.at(-1)).toMatchObject({ action: 'queue.pause', object: 'nobody' });
    expect((await call('listJournal', { query: { ...query, of: 'agents' } })).body.items).toEqual([]);
    await call('resumeQueue', { path: { capability: 'nobody' } });
    expect((await call('audit')).body.drift).toBe(0);
    expect((await call('repairAudit', { body: {} })).body.conserved).toBe(true);
    const forecast = await call('purge', { body: { before: '1h', dry_run: true } });
    expect(forecast.body).toMatchObject({ dry_run: true, deleted: { tasks: 0 } });
    const erasure = await call('erase', { body: { labels: { customer: 'nobody' }, dry_run: true } });
    expect(erasure.body).toMatchObject({ dry_run: true, counts: { tasks: 0 } });
    const { id } = (
      await call('submitTask', { body: { capability: 'mill', constraints: { requires_approval: true } } })
    ).body;
    expect((await call('erase', { body: { id } })).body.code).toBe('NOT_ERASABLE');
    await call('cancelTask', { path: { task_id: id }, body: {} });
  });
});

/** Where responses are posted. */
async function callbacks(answer: (nth: number) => number | undefined = () => 204) {
  // biome-ignore lint/suspicious/noExplicitAny: what was posted, as the test expects it.
  const posted: { path: string; headers: Record<string, unknown>; text: string; body: any }[] = [];
  const server = createServer((request, response) => {
    let text = '';
    request.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
    });
    request.on('end', () => {
      posted.push({ path: request.url!, headers: request.headers, text, body: JSON.parse(text) });
      const status = answer(posted.length);
      if (status !== undefined) response.writeHead(status, { location: '/elsewhere' }).end();
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  opened.push({
    stop: async () => {
      server.closeAllConnections();
      server.close();
    },
  });
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    posted,
    next: async () =>
      (
        await eventually(
          () => posted,
          (all) => all.length > 0,
          { withinMs: 20_000 },
        )
      ).shift()!,
  };
}

describe('every error', () => {
  const PATH: Readonly<Record<string, string>> = {
    number: '1',
    task_id: 'never',
    run_id: 'never',
    root: 'never',
    agent_id: 'never',
    name: 'never',
    capability: 'never',
    breaker: 'never',
    lock: 'env:never',
    key: 'never',
    letter_id: 'never:1',
    replay_id: 'never',
    session_id: 'never',
    workflow_id: 'never',
    pattern: 'never',
    finding_id: '1',
    action_id: '1',
  };
  const codesOf = ({ operation }: Documented['operations'][number]): string[] =>
    Object.values(operation.responses).flatMap(({ 'x-codes': codes = [] }) => codes);
  const naming = (code: string) => document.operations.filter((known) => codesOf(known).includes(code));
  /** A webhook's trigger and signature are checked first. test/modules/automation/triggers/webhooks.full.test.ts covers its body. */
  const parsing = (code: string) => naming(code).filter(({ id }) => id !== 'receiveWebhook');
  const meets = async (url: string, id: string, code: string, given: Given = {}) => {
    const answer = await document.call(url, id, { path: PATH, ...given });
    expect({ id, code: answer.body?.code, detail: answer.body?.detail }).toEqual({
      id,
      code,
      detail: expect.any(String),
    });
    return answer;
  };

  it('an invalid path, query or body, on every route that has one', async () => {
    for (const known of naming('INVALID_INPUT')) {
      const { id, operation } = known;
      const inPath = operation.parameters.find((parameter) => parameter.in === 'path');
      // A source id may have any printable character.
      const invalid = id === 'taskResult' ? 'a\u0001' : '../x';
      if (inPath !== undefined)
        await meets(main.api.url, id, 'INVALID_INPUT', { path: { ...PATH, [inPath.name]: invalid } });
      // These routes ignore unknown parameters, which load balancers and existing clients may add.
      const lenient: Record<string, string> = { isReady: 'needs', showTask: 'max_bytes', showDeadLetter: 'max_bytes' };
      const query = { [lenient[id] ?? 'no_such_parameter']: -1 };
      // So do those of A2A, and they report an unknown version in JSON-RPC.
      if (operation.parameters.some((parameter) => parameter.in === 'query' && parameter.name !== 'A2A-Version'))
        await meets(main.api.url, id, 'INVALID_INPUT', { query });
      if (operation.requestBody !== undefined && !['uploadArtifact', 'receiveWebhook'].includes(id))
        await meets(main.api.url, id, 'INVALID_INPUT', {
          body: known.id === 'importDeadLetters' ? 'no letter' : { no_such_field: 1 },
        });
    }
  });

  it('a query that is too long, on every route that has one', async () => {
    for (const { id } of naming('HEADERS_TOO_LARGE'))
      await meets(main.api.url, id, 'HEADERS_TOO_LARGE', { query: { long: 'x'.repeat(17_000) } });
  });

  it('a body that has the wrong type, is unreadable or is too large, on every route that has one', async () => {
    for (const { id } of parsing('UNSUPPORTED_MEDIA_TYPE'))
      await meets(main.api.url, id, 'UNSUPPORTED_MEDIA_TYPE', {
        body: 'a=1',
        headers: { 'content-type': 'text/plain' },
      });
    for (const { id } of parsing('UNREADABLE_REQUEST'))
      await meets(main.api.url, id, 'UNREADABLE_REQUEST', { body: '{"a":' });
    const { url } = await another({ MUSTER_MAX_PAYLOAD: 10_000 });
    const lists: readonly string[] = ['takeTurn', 'continueUndo'];
    for (const { id } of parsing('PAYLOAD_TOO_LARGE'))
      await meets(url, id, 'PAYLOAD_TOO_LARGE', {
        body: JSON.stringify('x'.repeat(400_000 + (lists.includes(id) ? 16 * 2 ** 20 : 0))),
        ...(id === 'uploadArtifact' && { headers: { 'content-type': 'application/json' } }),
      });
  });

  it('an unauthenticated or unauthorized caller, on every protected route', async () => {
    const { url } = await another({}, false);
    const headers = await keyed('a viewer', 'viewer');
    for (const { id, operation } of naming('UNAUTHENTICATED')) {
      await meets(url, id, 'UNAUTHENTICATED');
      if (operation['x-role'] === 'viewer') continue;
      const body = operation.requestBody === undefined ? {} : { body: VALID[id] ?? {} };
      await meets(url, id, 'FORBIDDEN', { headers, ...body });
    }
    const isAnonymous = document.operations.filter(
      ({ id, operation }) =>
        operation['x-role'] === undefined && !/^(receiveWebhook|showA2aCard)$|OauthMetadata$/.test(id),
    );
    for (const { id } of isAnonymous.filter((known) => !('101' in known.operation.responses)))
      expect((await document.call(url, id)).status).toBe(200);
  });

  /** Valid bodies, because authorization is checked after validation. */
  const VALID: Readonly<Record<string, unknown>> = {
    requestHandoff: { task: 'never', token: 1, capability: 'mill', reason: 'busy' },
    submitTask: { capability: 'mill' },
    submitRun: { tasks: [{ capability: 'mill' }] },
    askAgent: { target: 'any', action: 'mill' },
    registerAgent: { agent_id: 'never', agent_name: 'Never', capabilities: [] },
    claimTasks: { holding: [] },
    endAttempts: { results: [] },
    reportProgress: { token: 1, fraction: 1 },
    reportOutage: { token: 1 },
    endBreakerCall: { result: 'succeeded' },
    addLabels: { token: 1, labels: { part: 'gear' } },
    reportWarning: { token: 1, warning: 'never awaited' },
    writeOutput: { token: 1, batch: 1 },
    extendAttempt: { token: 1, seconds: 1 },
    markUntrusted: { token: 1, source: 'web' },
    readRecentOutcomes: { token: 1 },
    completeTask: { token: 1 },
    skipBranch: { token: 1, reason: 'x' },
    failTask: { token: 1, error: { code: 'X', message: 'x' } },
    releaseTask: { token: 1 },
    takeLock: { token: 1, lock: 'env:test' },
    releaseLock: { token: 1, lock: 'env:test' },
    takeTurn: { token: 1, turn: 1 },
    continueUndo: { token: 1, workflow: 'never', versions: ['1'] },
    recordEffect: { token: 1, key: 'a' },
    handOffAttempt: { token: 1, capability: 'mill', reason: 'busy' },
    reportSpending: { token: 1, used: { usd: 1 } },
    reserveBudget: { token: 1, key: 'a', amounts: { usd: 1 } },
    settleReservation: { token: 1, key: 'a', used: { usd: 1 } },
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
    openGraph: { token: 1, name: 'mill', version: '1' },
    saveGraph: { token: 1, namespace: '', id: '1' },
    readGraph: { token: 1 },
    saveCheckpoint: { thread: 'a', task: 'never', namespace: '', id: '1' },
    findCheckpoint: { thread: 'a', task: 'never' },
    deleteCheckpoints: { thread: 'a', task: 'never' },
    raiseBudget: { limits: { usd: 1 } },
    refuseTask: { reason: 'a test' },
    skipTask: { reason: 'a test' },
    supplyResult: { result: 1, reason: 'a test' },
    setTaskPriority: { priority: 'P1' },
    cancelTasks: { select: { capability: 'never' } },
    moveTasks: { select: { capability: 'never' }, to: 'mill' },
    runTasksNow: { select: { capability: 'never' } },
    addSchedule: { name: 'never', every_ms: 60_000, task: { capability: 'mill' } },
    putSchedule: { name: 'never', every_ms: 60_000, task: { capability: 'mill' } },
    openBreaker: { reason: 'a test' },
    closeBreaker: { reason: 'a test' },
    setLimit: { concurrency: 1 },
    pauseLimit: { for_seconds: 1 },
    freeLock: { reason: 'a test' },
    freeLocksOf: { agent: 'never', reason: 'a test' },
    updateSessionContext: { version: 1, context: {} },
    claimQuestion: { question: 'why' },
    releaseQuestion: { question: 'why' },
    postFinding: { category: 'observation', content: 'x', confidence: 1 },
    validateHypothesis: { content: 'x', confidence: 1, evidence: [{ source: 'x' }], holds: true },
    proposeAction: { type: 'query', target: 'x' },
    rejectAction: { reason: 'a test' },
    completeSession: { outcome: 'x' },
    startWorkflow: { type: 'mill' },
    runPattern: { pattern: 'never' },
    setTrigger: { name: 'never', when: { topic: 'mill' }, pattern: 'never', task: {} },
    testTrigger: { event: {} },
    setNotificationRule: { name: 'never', on: ['task.dead'], url_env: 'MUSTER_SECRET_UNSET' },
    allowRisk: { risk: 0.5 },
    callApprovalWrong: { reason: 'a test' },
    setRouting: { mode: 'off' },
    createWorkflow: { type: 'mill' },
    updateWorkflow: { state: { a: 1 } },
    checkpointWorkflow: { name: 'a' },
    restoreWorkflow: { step: 'a' },
    forkWorkflow: { step: 'a' },
    sendWorkflowEvent: { event: 'a' },
    postWorkflowMessage: { inbox: 'a' },
    postOrStartWorkflow: { type: 'mill', key: 'a', inbox: 'a' },
    replayDeadLetters: { select: { all: true } },
    editDeadLetter: { input: 1 },
    discardDeadLetters: { select: { all: true }, reason: 'a test' },
    importDeadLetters: '',
  };

  it('missing resources', async () => {
    for (const [code, except] of [
      [
        'TASK_NOT_FOUND',
        'submitTask submitRun startWorkflow runPattern askAgent gatherReplies publishEvent showCosts showHistory audit repairAudit'.split(
          ' ',
        ),
      ],
      ['AGENT_NOT_FOUND', []],
      ['SCHEDULE_NOT_FOUND', []],
      ['LIMIT_NOT_FOUND', []],
      ['BREAKER_NOT_FOUND', []],
      ['LOCK_NOT_FOUND', []],
      ['LETTER_NOT_FOUND', []],
      ['REPLAY_NOT_FOUND', []],
      ['SESSION_NOT_FOUND', []],
      ['WORKFLOW_NOT_FOUND', []],
      ['PATTERN_NOT_FOUND', []],
      ['TRIGGER_NOT_FOUND', []],
      ['NOTIFICATION_RULE_NOT_FOUND', []],
      ['RISK_RULE_NOT_FOUND', []],
      ['NOT_APPROVED_BY_RULE', []],
    ] as const)
      for (const { id } of naming(code))
        if (!(except as readonly string[]).includes(id))
          await meets(main.api.url, id, code, {
            body: VALID[id],
            ...(['dependencyResults', 'uploadArtifact'].includes(id) ? { query: { token: 1 } } : {}),
          });
    await meets(main.api.url, 'submitTask', 'TASK_NOT_FOUND', { body: { capability: 'mill', after: ['never.a'] } });
    const pattern = { pattern: 'own', steps: { a: { value: 1 } } };
    for (const [id, body] of Object.entries({
      submitRun: VALID.submitRun,
      startWorkflow: { type: 'count', input: {} },
      runPattern: { pattern },
      askAgent: { target: 'any', action: 'mill' },
      gatherReplies: { targets: 'all', action: 'mill' },
    }))
      await meets(main.api.url, id, 'TASK_NOT_FOUND', { body: { ...(body as object), parent: 'never' } });
    await meets(main.api.url, 'showCosts', 'TASK_NOT_FOUND', { query: { root: 'never' } });
    await meets(main.api.url, 'showHistory', 'TASK_NOT_FOUND', { query: { id: 'never' } });
    await meets(main.api.url, 'audit', 'TASK_NOT_FOUND', { query: { run: 'never' } });
    await meets(main.api.url, 'repairAudit', 'TASK_NOT_FOUND', { body: { run: 'never' } });
  });

  it('artifacts, and each way in which their store fails', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'muster-document-'));
    opened.push({ stop: async () => rmSync(folder, { recursive: true }) });
    const { url } = await another({ MUSTER_BLOBS: pathToFileURL(folder).href, MUSTER_MAX_ARTIFACT: 1024 });
    const card = { agent_id: 'printer', agent_name: 'Printer', capabilities: [{ name: 'print' }] };
    await call('registerAgent', { body: card });
    await call('submitTask', { body: { capability: 'print' } });
    const claim = { path: { agent_id: 'printer' }, body: { holding: [], wait_seconds: 30 } };
    const [{ id, token }] = (await call('claimTasks', claim)).body.tasks;
    const path = { agent_id: 'printer', task_id: id, name: 'a.txt' };
    const upload = { path, query: { token }, body: 'abc' };
    await meets(main.api.url, 'uploadArtifact', 'NO_BLOB_STORE', upload);
    await meets(url, 'uploadArtifact', 'ARTIFACT_TOO_LARGE', { ...upload, body: 'x'.repeat(1025) });
    await meets(url, 'downloadArtifact', 'ARTIFACT_NOT_FOUND', { path });
    const { body: artifact } = await document.call(url, 'uploadArtifact', upload);
    await call('completeTask', { path, body: { token } });
    expect((await call('listArtifacts', { path })).body.artifacts).toEqual([artifact]);
    expect((await call('downloadArtifact', { path })).text).toBe('abc');
    const file = join(folder, fleet.prefix, artifact.blob);
    writeFileSync(file, 'abd');
    await meets(url, 'downloadArtifact', 'BLOB_CORRUPT', { path });
    rmSync(file);
    await meets(url, 'downloadArtifact', 'BLOB_MISSING', { path });
    rmSync(join(folder, fleet.prefix), { recursive: true });
    await meets(url, 'downloadArtifact', 'BLOB_STORE_MISMATCH', { path });
    await fleet.redis.del(keysFor(fleet.prefix).blobLocation);
  });

  it('conflicts with existing state', async () => {
    const headers = { 'idempotency-key': 'k-1' };
    await call('submitTask', { headers, body: { capability: 'mill' } });
    await meets(main.api.url, 'submitTask', 'IDEMPOTENCY_CONFLICT', {
      headers,
      body: { capability: 'mill', parameters: 1 },
    });
    await call('submitRun', { headers: { 'idempotency-key': 'k-2' }, body: { tasks: [{ capability: 'mill' }] } });
    await meets(main.api.url, 'submitRun', 'IDEMPOTENCY_CONFLICT', {
      headers: { 'idempotency-key': 'k-2' },
      body: { tasks: [{ capability: 'burn' }] },
    });
    const runs = (tasks: object[]) => ({ body: { tasks } });
    await meets(
      main.api.url,
      'submitRun',
      'CYCLIC_RUN',
      runs([
        { key: 'a', capability: 'mill', after: ['b'] },
        { key: 'b', capability: 'mill', after: ['a'] },
      ]),
    );
    await meets(
      main.api.url,
      'submitRun',
      'UNKNOWN_DEPENDENCY',
      runs([{ key: 'a', capability: 'mill', after: ['b'] }]),
    );
    await meets(
      main.api.url,
      'submitRun',
      'DUPLICATE_TASK',
      runs([
        { key: 'a', capability: 'mill' },
        { key: 'a', capability: 'mill' },
      ]),
    );
    const { body: run } = await call('submitRun', runs([{ key: 'a', capability: 'mill' }]));
    await meets(main.api.url, 'submitTask', 'DUPLICATE_TASK', {
      body: { capability: 'mill', key: 'a', after: [`${run.id}.a`] },
    });
    await meets(main.api.url, 'submitTask', 'UNKNOWN_DEPENDENCY', {
      body: { capability: 'mill', after: [`${run.id}.z`] },
    });
    const spec = VALID.addSchedule;
    await call('addSchedule', { body: spec });
    await meets(main.api.url, 'addSchedule', 'SCHEDULE_EXISTS', { body: spec });
    await call('removeSchedule', { path: { name: 'never' } });
  });

  it('missing session items and rejected session changes', async () => {
    const path = { session_id: 'full', finding_id: '1', action_id: '1' };
    const refuses = (id: string, code: string, body: unknown = VALID[id]) =>
      meets(main.api.url, id, code, { path, body });
    await call('startSession', { path, body: {} });
    await refuses('startSession', 'SESSION_EXISTS', { topic: 'Another' });
    await refuses('updateSessionContext', 'SESSION_CHANGED', { version: 7, context: {} });
    await refuses('validateHypothesis', 'FINDING_NOT_FOUND');
    await refuses('approveAction', 'ACTION_NOT_FOUND');
    await call('proposeAction', { path, body: VALID.proposeAction });
    await refuses('approveAction', 'ACTION_DECIDED');
    await fleet.redis.hset(keysFor(fleet.prefix).session('full'), SESSION.findings.stored, SESSION_LIMITS.findings);
    await refuses('postFinding', 'SESSION_FULL');
    await call('completeSession', { path, body: VALID.completeSession });
    await refuses('postFinding', 'SESSION_COMPLETED');
  });

  it('missing workflow items and rejected workflow changes', async () => {
    const path = { workflow_id: 'own' };
    const refuses = (id: string, code: string, body: unknown = VALID[id]) =>
      meets(main.api.url, id, code, { path, body });
    await call('createWorkflow', { path, body: VALID.createWorkflow });
    await refuses('createWorkflow', 'WORKFLOW_EXISTS');
    await refuses('restoreWorkflow', 'STEP_NOT_FOUND');
    await refuses('forkWorkflow', 'CANNOT_FORK');
    await refuses('updateWorkflow', 'WORKFLOW_STATE_CHANGED', { state: {}, version: 7 });
    await fleet.redis.hset(keysFor(fleet.prefix).workflow('own'), WORKFLOW.bytes.stored, MAX_BYTES);
    await refuses('checkpointWorkflow', 'WORKFLOW_FULL');
    await fleet.redis.hset(keysFor(fleet.prefix).workflow('own'), WORKFLOW.status.stored, 'completed');
    await refuses('pauseWorkflow', 'WORKFLOW_ENDED', undefined);
  });

  it('handoffs that have ended, are for another agent, or are too many', async () => {
    const { url } = main.api;
    const path = { agent_id: 'carrier' };
    const capabilities = [{ name: 'carry' }];
    await call('registerAgent', { body: { ...path, agent_name: 'Carrier', capabilities } });
    await call('submitTask', { body: { capability: 'carry' } });
    const request = async () => {
      const { body } = await call('claimTasks', { path, body: { holding: [], wait_seconds: 20 } });
      const [{ id: task, token }] = body.tasks;
      return { task, token, from: 'carrier', capability: 'carry', reason: 'too heavy' };
    };
    const asked = await call('requestHandoff', { body: await request() });
    const answer = { path: { id: asked.body.id as string }, body: { by: 'carrier' } };
    await meets(url, 'acceptHandoff', 'NOT_ASKED', { ...answer, body: { by: 'nobody' } });
    expect((await call('acceptHandoff', answer)).status).toBe(204);
    for (const id of ['acceptHandoff', 'declineHandoff']) await meets(url, id, 'HANDOFF_OVER', answer);
    await meets(url, 'acceptHandoff', 'HANDOFF_NOT_FOUND', { path: { id: 'never:1' }, body: {} });
    const strict = await another({ MUSTER_MAX_HOPS: 1 });
    await meets(strict.url, 'requestHandoff', 'TOO_MANY_HANDOFFS', { body: await request() });
    await call('removeAgent', { path });
  });

  it('rejected ballots and messages', async () => {
    const { url } = main.api;
    const never = { path: { vote_id: 'never', id: 'never' } };
    const yes = { choice: 'yes' };
    for (const id of ['showVote', 'voteResult']) await meets(url, id, 'VOTE_NOT_FOUND', never);
    await meets(url, 'castBallot', 'VOTE_NOT_FOUND', { ...never, body: yes });
    const open = async (voters: readonly string[]) => ({
      vote_id: (await call('openVote', { body: { question: 'Mill?', voters } })).body.id as string,
    });
    await meets(url, 'castBallot', 'NOT_A_VOTER', { path: await open(['ann']), body: yes });
    const path = await open([fleet.client.identity, 'ann', 'bob']);
    await call('castBallot', { path, body: yes });
    await meets(url, 'castBallot', 'BALLOT_CAST', { path, body: { choice: 'no' } });
    const late = await open([fleet.client.identity, 'ann']);
    await fleet.client.instance.ports.votes.cast(late.vote_id, 'ann', { choice: 'no' });
    await meets(url, 'castBallot', 'VOTE_OVER', { path: late, body: yes });

    for (const id of ['showConversation', 'deleteConversation']) await meets(url, id, 'CONVERSATION_NOT_FOUND', never);
    for (const id of ['showThread', 'closeThread', 'listMessages']) await meets(url, id, 'THREAD_NOT_FOUND', never);
    const { body: thread } = await call('openThread', { body: { subject: 'The mill', with: ['ann'] } });
    const message = { thread: thread.id, text: 'Is it on?' };
    const { body: sent } = await call('sendMessage', { body: message });
    await meets(url, 'sendMessage', 'THREAD_NOT_FOUND', { body: { ...message, thread: 'never' } });
    await meets(url, 'sendMessage', 'NOT_IN_THREAD', { body: { ...message, to: 'bob' } });
    await meets(url, 'readMessage', 'NOT_A_RECIPIENT', { path: { id: sent.id } });
    await meets(url, 'readMessage', 'MESSAGE_NOT_FOUND', { path: { id: 'never.1' } });
    await call('closeThread', { path: { id: thread.id } });
    await meets(url, 'sendMessage', 'THREAD_CLOSED', { body: message });
    const crowd = Array.from({ length: 99 }, (_, n) => `agent-${n}`);
    const { body: full } = await call('openThread', { body: { subject: 'Everybody', with: crowd } });
    const { url: other } = await another({ MUSTER_ACTOR: 'one-more' });
    await meets(other, 'sendMessage', 'THREAD_FULL', { body: { ...message, thread: full.id } });
  });

  it('a run that another process is submitting', async () => {
    const victim = await fleet.spawnClient({ crash: { at: 'script submit-run', when: 'after', how: 'kill' } });
    const spec = {
      id: `${fleet.prefix}-open`,
      tasks: Array.from({ length: 501 }, (_, i) => ({ key: `t${i}`, capability: 'mill' })),
    };
    victim.send(spec);
    await victim.gone;
    await meets(main.api.url, 'submitRun', 'SUBMISSION_IN_PROGRESS', { body: spec });
    await meets(main.api.url, 'submitTask', 'SUBMISSION_IN_PROGRESS', {
      body: { capability: 'mill', after: [`${spec.id}.t0`] },
    });
  });

  it('a full order key or backlog', async () => {
    const task = { capability: 'nobody', order_key: 'full' };
    const tasks = Array.from({ length: 500 }, () => task);
    const full = await world();
    const { api } = await serving(full.client);
    opened.push({ stop: () => api.stop().then(() => full.close()) });
    for (let n = 0; n < MAX_PER_ORDER_KEY / tasks.length; n++) await full.client.run({ tasks });
    await full.client.schedules.add({ name: 'full', cron: '@yearly', task });
    await meets(api.url, 'submitTask', 'ORDER_KEY_FULL', { body: task });
    await meets(api.url, 'submitRun', 'ORDER_KEY_FULL', { body: { tasks: [task] } });
    await meets(api.url, 'runSchedule', 'ORDER_KEY_FULL', { path: { name: 'full' } });

    const plain = { capability: 'nobody' };
    await full.client.instance.ports.tasks.setCap('capability:nobody', 1);
    await full.client.schedules.add({ name: 'capped', cron: '@yearly', task: plain });
    await meets(api.url, 'submitTask', 'BACKLOG_FULL', { body: plain });
    await meets(api.url, 'submitRun', 'BACKLOG_FULL', { body: { tasks: [plain] } });
    await meets(api.url, 'runSchedule', 'BACKLOG_FULL', { path: { name: 'capped' } });
  });

  it('agents that fail, time out or do not exist', async () => {
    await meets(main.api.url, 'askAgent', 'REQUEST_FAILED', { body: { target: 'ann', action: 'burn' } });
    await meets(main.api.url, 'askAgent', 'REQUEST_TIMEOUT', {
      body: { target: 'ann', action: 'sleep', timeout_seconds: 0.2 },
    });
    await meets(main.api.url, 'askAgent', 'NO_AGENT_AVAILABLE', { body: { target: 'nobody', action: 'mill' } });
    const headers = { 'muster-chain': chainOf({}, { source: 'web' }) };
    await meets(main.api.url, 'askAgent', 'UNTRUSTED_REFUSED', { headers, body: { target: 'ann', action: 'burn' } });
    const breaker = { breaker: 'capability:burn' };
    await call('openBreaker', { path: breaker, body: { reason: 'a test' } });
    await meets(main.api.url, 'askAgent', 'CIRCUIT_OPEN', { body: { target: 'ann', action: 'burn' } });
    await call('closeBreaker', { path: breaker, body: { reason: 'a test' } });
  });

  it('a dead letter whose message another consumer holds', async () => {
    const channel = await (await fleet.amqp()).createConfirmChannel();
    channel.publish(exchangeName(fleet.prefix, 'result'), '', Buffer.from('no report'), { type: 'task.completed' });
    const { letter, queue } = await fleet.until('letter.kept', { reason: 'malformed' });
    const path = { letter_id: letter };
    await meets(main.api.url, 'editDeadLetter', 'LETTER_CHANGED', { path, body: { input: 1, edits_read: 7 } });
    // The rejected edit requeued the message, which the broker does asynchronously.
    await eventually(
      () => channel.get(queue),
      (got) => got !== false,
    );
    await meets(main.api.url, 'showDeadLetter', 'LETTER_BUSY', { path });
    await meets(main.api.url, 'editDeadLetter', 'LETTER_BUSY', { path, body: { input: 1 } });
    await channel.close();
  });

  it('too many requests, and too many failed logins', async () => {
    const { url } = await another({ MUSTER_API_RATE: 1 });
    await document.call(url, 'listLimits');
    const { headers } = await meets(url, 'listLimits', 'RATE_LIMITED');
    expect(Number(headers.get('retry-after'))).toBeGreaterThan(0);
    const guarded = await another({}, false);
    const headersOf = { authorization: 'Bearer muster_nobody' };
    const seen = await eventually(
      () => document.call(guarded.url, 'listTasks', { headers: headersOf }),
      ({ body }) => body.code === 'TOO_MANY_FAILURES',
    );
    expect(seen.status).toBe(429);
  });

  it('an agent whose queues were deleted has them redeclared, and receives its tasks', async () => {
    const path = { agent_id: 'bereft' };
    await call('registerAgent', {
      body: { agent_id: 'bereft', agent_name: 'Bereft', capabilities: [{ name: 'knit' }] },
    });
    const stranger = await another({});
    const bound = await another({ MUSTER_TOPOLOGY: 'check' });
    // The agent is registered here, but its queues were never declared there.
    for (const url of [main.api.url, stranger.url]) {
      const claim = (wait_seconds: number) =>
        document.call(url, 'claimTasks', { path, body: { holding: [], wait_seconds } });
      expect((await claim(0)).body.tasks).toEqual([]);
      await deleteQueues('knit');
      await meets(bound.url, 'claimTasks', 'TOPOLOGY_MISSING', { path, body: { holding: [], wait_seconds: 0 } });
      expect((await claim(0)).body.tasks).toEqual([]);
      const { body: made } = await call('submitTask', { body: { capability: 'knit' } });
      const [held] = (await claim(20)).body.tasks;
      expect(held).toMatchObject({ id: made.id, attempt: 1 });
      const told = { path: { ...path, task_id: held.id }, body: { token: held.token } };
      expect((await call('completeTask', told)).status).toBe(204);
    }
    await call('removeAgent', { path });
  });

  async function deleteQueues(capability: string): Promise<void> {
    const channel = await (await fleet.amqp()).createChannel();
    for (const priority of [0, 1, 2, 3] as const) await channel.deleteQueue(fleet.queueOf(capability, priority));
    await channel.close();
  }

  it('an agent that polls again before its previous poll returns', async () => {
    const path = { agent_id: 'hasty' };
    await call('registerAgent', {
      body: { agent_id: 'hasty', agent_name: 'Hasty', capabilities: [{ name: 'hurry' }] },
    });
    const claim = () => call('claimTasks', { path, body: { holding: [], wait_seconds: 5 } });
    const claims = [claim(), claim()];
    expect((await Promise.race(claims)).body.code).toBe('CLAIM_REPLACED');
    await call('removeAgent', { path });
    await Promise.all(claims);
  });

  it('live events without a stored feed, and a plain request to the WebSocket route', async () => {
    const { url } = await another({ MUSTER_FEED_LENGTH: 0 });
    await meets(url, 'streamEvents', 'NOT_SUPPORTED');
    await meets(url, 'socketOfEvents', 'UPGRADE_REQUIRED');
  });

  it('an unavailable token issuer', async () => {
    const { url } = await another(
      { MUSTER_OIDC_ISSUER: 'http://127.0.0.1:1', MUSTER_OIDC_AUDIENCE: 'muster', MUSTER_INSECURE: 'allow' },
      false,
    );
    const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
    const token = `${part({ alg: 'RS256', kid: 'k' })}.${part({ iss: 'http://127.0.0.1:1', aud: 'muster', sub: 'x', exp: 4e9 })}.c2ln`;
    await meets(url, 'listTasks', 'ISSUER_UNAVAILABLE', { headers: { authorization: `Bearer ${token}` } });
  });

  it('a broker that refuses an event, and one that does not confirm it', async () => {
    const proxy = await TcpProxy.start(fleet.amqpUrl);
    opened.push({ stop: () => proxy.stop() });
    const { url, client } = await another({ AMQP_URL: proxy.url });
    const queue = `${fleet.prefix}.full`;
    await client.instance.ports.bus.declare({
      exchanges: [],
      queues: [{ name: queue, kind: 'instance', arguments: { 'x-max-length': 0, 'x-overflow': 'reject-publish' } }],
      bindings: [{ exchange: `${fleet.prefix}.event`, queue, routingKey: 'event.refused' }],
    });
    await meets(url, 'publishEvent', 'PUBLISH_NACKED', { path: { topic: 'refused' }, body: { data: 1 } });
    proxy.freeze();
    await meets(url, 'publishEvent', 'CONFIRM_TIMEOUT', { path: { topic: 'lost' }, body: { data: 1 } });
    proxy.thaw();
  });

  it('a blocked and then unavailable broker', async () => {
    const proxy = await TcpProxy.start(fleet.amqpUrl);
    opened.push({ stop: () => proxy.stop() });
    const { url, client } = await another({ AMQP_URL: proxy.url });
    proxy.inject(blockedFrame('low on memory'));
    await eventually(
      () => client.instance.ports.bus.state,
      (state) => state === 'blocked',
    );
    await meets(url, 'submitTask', 'THROTTLED', { body: { capability: 'mill' } });
    await meets(url, 'submitRun', 'THROTTLED', { body: VALID.submitRun });
    proxy.refuse(true);
    proxy.cut();
    await eventually(
      () => client.instance.ports.bus.state,
      (state) => state === 'connecting',
    );
    expect((await document.call(url, 'isReady')).status).toBe(503);
    expect((await document.call(url, 'isAlive')).status).toBe(200);
    await meets(url, 'submitTask', 'BROKER_UNAVAILABLE', { body: { capability: 'mill' } });
    await meets(url, 'submitRun', 'BROKER_UNAVAILABLE', { body: VALID.submitRun });
    const { body } = await document.call(url, 'showOverview');
    expect(body.needs[0]).toMatchObject({ kind: 'server_away', title: 'RabbitMQ cannot be reached' });
    proxy.refuse(false);
    await eventually(
      () => client.instance.ports.bus.state,
      (state) => state === 'ready',
      { withinMs: 20_000 },
    );
    expect((await document.call(url, 'isReady')).status).toBe(200);
  });

  it('an unavailable store', async () => {
    const proxy = await TcpProxy.start(String(fleet.settings.REDIS_URL));
    opened.push({ stop: () => proxy.stop() });
    const { url } = await another({ REDIS_URL: proxy.url });
    proxy.refuse(true);
    proxy.cut();
    await Promise.all([
      meets(url, 'showTask', 'STORE_UNAVAILABLE'),
      meets(url, 'submitTask', 'STORE_UNAVAILABLE', { body: { capability: 'mill' } }),
      meets(url, 'listDeadLetters', 'STORE_UNAVAILABLE'),
      meets(url, 'pauseQueue', 'STORE_UNAVAILABLE'),
      document
        .call(url, 'isReady')
        .then(({ status, body }) => expect([status, body.missing[0].what]).toEqual([503, 'store'])),
      document.call(url, 'isAlive').then(({ status }) => expect(status).toBe(200)),
    ]);
    proxy.refuse(false);
    await eventually(
      () => document.call(url, 'isReady'),
      ({ status }) => status === 200,
      { withinMs: 20_000 },
    );
  });

  it('a stalled upload', async () => {
    const manual = await ManualWorld.open();
    const http = await serving(manual.client);
    const known = document.operations.find(({ id }) => id === 'importDeadLetters')!;
    const headers = { 'content-type': 'application/x-ndjson' };
    const upload = request(`${http.api.url}${known.path}`, { method: 'POST', headers });
    upload.on('error', () => undefined);
    upload.write('{"letter":');
    const response = await manual.until(once(upload, 'response').then(([answer]) => answer as IncomingMessage));
    let text = '';
    for await (const part of response) text += part;
    const sent = new Headers({ 'content-type': response.headers['content-type']! });
    expect(document.check(known, response.statusCode!, sent, text).body.code).toBe('REQUEST_TOO_SLOW');
    upload.destroy();
    await manual.until(http.stop());
    await manual.close();
  });

  it('too many pending callbacks, per caller and in total', async () => {
    const { url } = await another({ MUSTER_DRAIN_MS: 0, MUSTER_API_RATE: 0 });
    const hook = await callbacks(() => undefined);
    const body = { target: 'nobody', action: 'mill', callback_url: hook.url };
    /** How many are accepted before one is rejected, and the reason. */
    const fill = async (headers: Record<string, string> = {}): Promise<[number, string]> => {
      for (let taken = 0; ;) {
        // Send one at a time once the next should be rejected.
        const some = await Promise.all(
          Array.from({ length: taken < 200 ? 50 : 1 }, () => document.call(url, 'askAgent', { body, headers })),
        );
        taken += some.filter(({ status }) => status === 202).length;
        const refused = some.find(({ status }) => status === 503)?.body;
        if (refused !== undefined) return [taken, `${refused.code}: ${refused.detail}`];
      }
    };
    const ofOne = [200, expect.stringMatching(/^OVERLOADED: More than 200 requests with a callback from this caller/)];
    expect(await fill()).toEqual(ofOne);
    for (const label of ['a', 'b', 'c', 'd']) expect(await fill(await keyed(label))).toEqual(ofOne);
    expect(await fill(await keyed('e'))).toEqual([0, expect.stringMatching(/^OVERLOADED: More than 1000 requests/)]);
  }, 120_000);

  it('a process that is stopping', async () => {
    const { url, client } = await another({});
    const { body } = await call('submitTask', { body: { capability: 'sleep' } });
    const waiting = meets(url, 'taskResult', 'CLOSED', { path: { task_id: body.id }, query: { wait: 20 } });
    const { body: run } = await call('submitRun', { body: { tasks: [{ key: 'a', capability: 'sleep' }] } });
    const waitingRun = meets(url, 'runResult', 'CLOSED', { path: { run_id: run.id }, query: { wait: 20 } });
    await eventually(
      async () => (await fetch(`${url}/metrics`)).status,
      (status) => status === 200,
    );
    await client.close();
    await Promise.all([waiting, waitingRun]);
    await call('cancelTask', { path: { task_id: body.id } });
    await call('cancelRun', { path: { run_id: run.id } });
  });
});

it('a decision that could mean several questions', async () => {
  const asks = workflow('asks', (_, flow) => Promise.all([flow.approval('first'), flow.approval('second')]));
  await fleet.join('asker', [asks]);
  const { id } = await fleet.client.submit(asks, {});
  await fleet.until('task.suspended', { task: id });
  expect((await call('approveTask', { path: { task_id: id }, body: {} })).body.code).toBe('APPROVAL_AMBIGUOUS');
});

it('a source id that two tasks have', async () => {
  for (const tenant of ['north', 'south']) await fleet.client.submit('mill', {}, { tenant, idempotencyKey: 'twice' });
  expect((await call('taskResult', { path: { task_id: 'twice' } })).body.code).toBe('ID_AMBIGUOUS');
});

it('a checkpoint after PostgreSQL has lost the previous one', async () => {
  const { url, client } = await another({ MUSTER_POSTGRES_URL: await postgresUrl() });
  const body = { thread: 'lagging', namespace: '', id: '1', checkpoint: { text: 'spun', uses: [] } };
  await document.call(url, 'saveCheckpoint', { body });
  const { query, schema } = client.instance.ports.postgres!;
  await query(`DELETE FROM ${schema}.graph_checkpoints`);
  expect((await document.call(url, 'saveCheckpoint', { body })).body.code).toBe('COMMITS_LOST');
});

it('called every operation successfully, and saw every error code', () => {
  // A WebSocket has no response to validate. test/interfaces/api/events.full.test.ts covers it.
  const answering = document.operations.filter(({ operation }) => !('101' in operation.responses));
  const called = answering.filter(
    ({ id }) => ![...document.seen].some((seen) => new RegExp(`^${id} 2\\d\\d$`).test(seen)),
  );
  expect(called.map(({ id }) => id)).toEqual([]);
  const unmet = [...document.codes()].filter(([code, ids]) => !ids.some((id) => document.seen.has(`${id} ${code}`)));
  expect(unmet.map(([code]) => code)).toEqual([]);
});

/** AMQP 0-9-1: connection.blocked, as a broker sends it when an alarm goes off. */
function blockedFrame(reason: string): Buffer {
  const text = Buffer.from(reason);
  const payload = Buffer.concat([Buffer.from([0, 10, 0, 60, text.length]), text]);
  const head = Buffer.alloc(7);
  head.writeUInt8(1, 0);
  head.writeUInt32BE(payload.length, 3);
  return Buffer.concat([head, payload, Buffer.from([0xce])]);
}
