// Scoped credentials neither see nor change other work, through any route, and can do all that their own work needs.

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { WebSocket } from 'ws';
import { keysFor } from '../../src/app/catalog.js';
import { ApiKeys, type KeyRequest } from '../../src/core/access/api-keys.js';
import type { Principal } from '../../src/core/access/contract.js';
import { openAccess } from '../../src/core/access/open.js';
import { RedisKeyStore } from '../../src/core/access/redis-store.js';
import { capability, workflow } from '../../src/index.js';
import { originOf } from '../../src/interfaces/api/actor.js';
import { ROUTES } from '../../src/interfaces/api/routes.js';
import { openMcpAccess } from '../../src/interfaces/mcp/access.js';
import { Chance } from '../../src/interfaces/testing/index.js';
import { Guest } from '../../src/modules/tenancy/exposure/guest.js';
import { environmentOf, muster } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { caseCount } from '../support/seeds.js';
import { type World, world } from '../support/world.js';
import { requestFor } from './generated-requests.js';

const MARKER = 'marker-of-acme';
const KEYS = {
  fleet: { role: 'admin' },
  acme: { role: 'operator', scope: { tenants: ['acme'], capabilities: ['*'] } },
  bits: { role: 'admin', scope: { tenants: ['bits'], capabilities: ['*'] } },
  backend: { role: 'agent', scope: { tenants: ['bits'], capabilities: ['*'] } },
  both: { role: 'operator', scope: { tenants: ['acme', 'bits'], capabilities: ['*'] } },
  team: { role: 'admin', scope: { capabilities: ['echo', 'delegate'] } },
  eve: { role: 'agent', agent: 'eve', capabilities: ['page'], scope: { capabilities: ['page', 'echo'] } },
  unscoped: { role: 'agent', agent: 'eve', capabilities: ['page'] },
  partner: { role: 'guest', scope: { tenants: ['bits'], capabilities: ['echo'] } },
} satisfies Record<string, Omit<KeyRequest, 'label'>>;
type Who = keyof typeof KEYS;

const blobs = mkdtempSync(join(tmpdir(), 'muster-scopes-'));
let fleet: World;
let http: Caller;
let desk: ApiKeys;
const keys = {} as Record<Who, string>;
const headersOf = (who: Who) => ({ authorization: `Bearer ${keys[who]}` });
const ask = (who: Who, what: string, body?: unknown) => http.ask(what, { headers: headersOf(who), body });
const submit = async (who: Who, body: object) => (await ask(who, 'POST /api/v1/tasks', body)).body;
const reaches = (id: string, status: string) =>
  eventually(
    () => fleet.client.task(id),
    (task) => task?.status === status,
  );

const offers = [
  capability('echo', { expose: ['mcp', 'a2a'] }).handle((input) => input),
  capability('secret', { expose: ['mcp'] }).handle(async (input, context) => {
    const { text = '' } = input as { text?: string };
    context.log.info(text);
    await context.emit(text);
    await context.progress(0.5, text);
    await context.spend({ usd: 1 });
    await context.artifact('file.txt', text);
    return text;
  }),
  capability('broken').handle((input) => Promise.reject(new Error(JSON.stringify(input)))),
  workflow('order', async (input, flow) => {
    const { text = '' } = input as { text?: string };
    await flow.step('note', () => text);
    await flow.context.subtask(`look up ${text}`, 'secret', { text });
    return flow.context.approval('pay', { question: `Pay ${text}?` });
  }),
  workflow('delegate', async (input, flow) => {
    const { tenant } = input as { tenant?: string };
    await flow.context.emit('begun');
    await flow.event('go');
    await flow.context.subtask('child', 'secret', { text: tenant === undefined ? 'own' : MARKER }, { tenant });
    return null;
  }),
  workflow('undone', async (_, flow) => {
    await flow.step('book', () => 1, { undo: () => undefined });
    throw Object.assign(new Error('no'), { retryable: false });
  }),
  workflow('chat', (_, flow) => flow.event('end')),
];

beforeAll(async () => {
  fleet = await world({ settings: { MUSTER_API_RATE: 0, MUSTER_BLOBS: pathToFileURL(blobs).href } });
  await Promise.all([fleet.manager(), fleet.join('ann', offers, { concurrency: 10 })]);
  const { config, ports } = fleet.client.instance;
  const store = new RedisKeyStore(fleet.redis, keysFor(fleet.prefix));
  desk = new ApiKeys({ ...ports, store, actor: 'tester' });
  for (const who of Object.keys(KEYS) as Who[]) keys[who] = (await desk.create({ label: who, ...KEYS[who] })).key;
  http = await serving(fleet.client, { authenticator: openAccess(config, store, ports.clock, false) });
});
afterAll(async () => {
  await http.stop();
  await fleet.close();
  rmSync(blobs, { recursive: true });
});

/** The text of an event stream, up to the first occurrence of `end`. */
async function readUntil(response: Response, end: string): Promise<string> {
  let text = '';
  for await (const part of response.body!.pipeThrough(new TextDecoderStream())) {
    text += part;
    if (text.includes(end)) break;
  }
  return text;
}
const open = (who: Who, path: string) => fetch(`${http.api.url}${path}`, { headers: headersOf(who) });

describe("another tenant's work", () => {
  const text = MARKER;
  const own = { tenant: 'acme', labels: { note: MARKER } };
  /** The ids of acme's tasks, runs and dead letters, and of one task and one run of bits. */
  let foreign: string[];
  let mine: string[];

  /** Everything that an administrator sees of acme's work, without the ages. */
  async function snapshot() {
    const paths = foreign.flatMap((id) =>
      id.includes(':')
        ? [`dead-letters/${id}`]
        : [
            `tasks/${id}`,
            `tasks/${id}/chunks`,
            `runs/${id}`,
            `workflows/${id}`,
            `workflows/${id}/steps`,
            `tasks?parent=${id}`,
            // The tenants of a run share its budget, so the subtasks of their own tasks change it.
            ...(id.endsWith('.theirs') ? [] : [`budgets/${id}`]),
          ],
    );
    paths.push('tasks?tenant=acme', 'dead-letters?tenant=acme', 'costs?tenant=acme');
    const answers = await Promise.all(paths.map((path) => ask('fleet', `GET /api/v1/${path}`)));
    return answers.map(({ status, body }) => (status === 200 ? body : status));
  }

  beforeAll(async () => {
    const { client } = fleet;
    const done = await client.submit('secret', { text }, own);
    const dead = await client.submit('broken', { text }, { ...own, retry: { max_attempts: 1 } });
    const waiting = await client.submit('order', { text }, { ...own, budget: { usd: 5 } });
    const decided = await client.submit('order', { text }, own);
    const queued = await client.submit('nobody', { text }, { ...own, unique: { key: 'x' }, orderKey: 'x' });
    const held = await client.submit('nobody', { text }, { ...own, requiresApproval: true });
    const mixed = await client.run({
      tasks: [
        { key: 'theirs', capability: 'secret', parameters: { text }, tenant: 'acme', step: MARKER },
        { key: 'mine', capability: 'echo', tenant: 'bits' },
      ],
    });
    const next = await client.submit('echo', {}, { tenant: 'bits', orderKey: 'x' });
    await Promise.all([client.outcome(done), client.outcome(dead), client.runOutcome(mixed.id)]);
    const asking = await eventually(
      () => client.approvals(),
      (all) => all.length === 3,
    );
    await client.approve(decided, { note: MARKER });
    await client.outcome(decided);
    const [letter] = await eventually(
      async () => (await ask('fleet', 'GET /api/v1/dead-letters')).body.items,
      (items) => items.length === 1,
    );
    const children = (await client.tasks({ root: waiting.id })).map(({ id }) => id);
    const roots = [done, dead, decided, queued, held].map(({ id }) => id);
    foreign = [...roots, ...children, `${mixed.id}.theirs`, letter.id];
    mine = [next.id, mixed.id, `${mixed.id}.mine`];
    expect(asking.map(({ task }) => task)).toContain(waiting.id);
    await Promise.all([reaches(queued.id, 'dispatched'), reaches(waiting.id, 'suspended')]);
  });

  it('is neither shown nor changed by generated requests to every route', async () => {
    const before = await snapshot();
    const chance = new Chance(7);
    const ids = [...foreign, ...mine];
    const POOLS: Record<string, string[]> = {
      tenant: ['acme', 'bits'],
      capability: ['secret', 'broken', 'nobody', 'echo'],
      action: ['secret'],
      type: ['order', 'chat'],
      name: ['file.txt', 'page'],
      key: ['pay', 'x'],
      label: ['note'],
      // A caller reads back the names that it has chosen, so they must not be foreign ids.
      step: ['note'],
      to: ['nobody'],
      order_key: ['x'],
      requires: ['gpu'],
      never_retry: ['DECLINED'],
      retry_on: ['BUSY'],
      text: ['marker'],
      agent_id: ['ann', 'eve'],
    };
    const REQUESTS_PER_ROUTE = 16;
    const leaks: string[] = [];
    const unreached: string[] = [];
    // Each scope has its own checkpoint threads, and reads back the generated ids that it has saved there.
    let saved = '';
    // An agent reads back its own card in the same way.
    let registered = '';
    // The last test of this block reads the events.
    for (const route of ROUTES.filter(({ role, tag }) => role !== 'anyone' && tag !== 'events')) {
      const statuses = new Set<number>();
      const isReached = (): boolean => [...statuses].some((status) => status !== 422);
      for (let i = 0; i < (route.scope === undefined ? 1 : REQUESTS_PER_ROUTE); i++) {
        if (i >= caseCount(REQUESTS_PER_ROUTE) && isReached()) break;
        const { what, body } = requestFor(route, chance, (field) => POOLS[field] ?? ids);
        const sent = `${decodeURIComponent(what)} ${JSON.stringify(body)}`;
        if (route.path.startsWith('/api/v1/checkpoints/') && route.id !== 'findCheckpoint') saved += sent;
        if (route.id === 'registerAgent') registered += sent;
        // The stream of an unfinished task does not end.
        if (route.path.endsWith('/stream') && sent.includes(mine[0]!)) continue;
        for (const who of ['bits', 'team', 'eve', 'unscoped'] as const) {
          // This key shares threads with all agents, and may wait for messages.
          if (who === 'unscoped' && route.scope === undefined && route.method !== 'GET') continue;
          const { status, text } = await ask(who, what, body);
          if (who !== 'unscoped') statuses.add(status);
          const known = sent + ({ findCheckpoint: saved, listAgents: registered }[route.id] ?? '');
          const shown = [MARKER, ...foreign].filter((one) => text.includes(one) && !known.includes(one.split(':')[0]!));
          if (shown.length > 0 || status === 500) {
            const from = Math.max(0, text.indexOf(shown[0] ?? '') - 200);
            leaks.push(`${who}: ${sent}: ${status} ${text.slice(from, from + 300)}`);
          }
        }
      }
      if (route.scope === undefined) expect([route.id, ...statuses]).toEqual([route.id, 403]);
      else if (!isReached()) unreached.push(route.id);
    }
    expect(leaks).toEqual([]);
    // Their bodies are protocols of their own. The tests of guests are below.
    expect(unreached.filter((id) => !['callMcp', 'callA2a'].includes(id))).toEqual([]);
    expect(await snapshot()).toEqual(before);
  }, 300_000);

  it('is shown to its own tenant', async () => {
    const [done, dead, decided] = foreign;
    const ofTask = ['', '/result', '/details', '/chunks', '/stream', '/execution', '/artifacts/file.txt'];
    const paths = [
      ...ofTask.map((part) => `tasks/${done}${part}`),
      ...['tasks', 'runs', 'executions', 'approvals', 'approvals/inbox', 'approvals/decisions', 'dead-letters'],
      ...[`dead-letters/${dead}`, `tasks/${decided}/tree`, 'costs?by=label:note'],
    ];
    const hidden: string[] = [];
    for (const path of paths) if (!(await ask('acme', `GET /api/v1/${path}`)).text.includes(MARKER)) hidden.push(path);
    expect(hidden).toEqual([]);
    // A tenant sees its steps without their results.
    const { text } = await ask('acme', `GET /api/v1/workflows/${decided}/steps`);
    expect([text.includes('"note"'), text.includes(MARKER)]).toEqual([true, false]);
  });

  it('cannot be told from work that does not exist', async () => {
    for (const path of ['tasks/ID', 'tasks/ID/result', 'runs/ID', 'workflows/ID', 'dead-letters/ID', 'budgets/ID']) {
      const answers = [foreign[1]!, 'missing'].map(async (id) => {
        const { status, body } = await ask('bits', `GET /api/v1/${path.replace('ID', id)}`);
        return [status, body.code, body.detail.replaceAll(id, 'ID')];
      });
      const [other, missing] = await Promise.all(answers);
      expect([other![0], other]).toEqual([404, missing]);
    }
  });

  it('is not in the live events', async () => {
    const { id } = await submit('bits', { capability: 'echo' });
    const socket = new WebSocket(`${http.api.url.replace('http', 'ws')}/api/v1/events/ws?after=0`, {
      headers: headersOf('team'),
    });
    let received = '';
    socket.on('message', (data) => {
      received += data;
      if (received.includes(id)) socket.close();
    });
    await once(socket, 'close');
    const streamed = await readUntil(await open('bits', '/api/v1/events?after=0'), id);
    for (const text of [received, streamed])
      expect([MARKER, ...foreign].filter((one) => text.includes(one))).toEqual([]);
    expect(await readUntil(await open('acme', '/api/v1/events?after=0'), MARKER)).toContain(foreign[0]);
  });
});

describe('a submission', () => {
  it("belongs to the key's tenant, which a key for several must name", async () => {
    const tenantOf = async ({ id }: { id: string }) => (await fleet.client.task(id))?.tenant;
    expect(await tenantOf(await submit('backend', { capability: 'echo' }))).toBe('bits');
    expect(await tenantOf(await submit('both', { capability: 'echo', tenant: 'acme' }))).toBe('acme');
    const { body } = await ask('both', 'POST /api/v1/workflows', { type: 'chat', tenant: 'bits' });
    expect(await tenantOf({ id: body.workflow_id })).toBe('bits');
    expect((await submit('both', { capability: 'echo' })).detail).toContain("set 'tenant' to one of them");
  });

  it.each<[Who, object, string]>([
    ['bits', { tenant: 'acme' }, "for 'bits', and not for 'acme'"],
    ['bits', { id: 'order-1' }, 'send an idempotency key instead'],
    ['bits', { locks: ['env:bits/a', 'env:acme/b'] }, "share the lock 'env:acme/b'"],
    ['bits', { limits: ['customer:acme=1000'] }, "omit 'limits'"],
    ['bits', { parameters: { $undo: 'other' } }, 'is reserved'],
    ['bits', { capability: 'run-pattern' }, "must list 'run-pattern'"],
    ['bits', { order_key: 'k'.repeat(256) }, "with the prefix 'bits/'"],
    ['team', { capability: 'secret' }, "and not for 'secret'"],
  ])('of %s with %j is refused, alone and in a run', async (who, fields, why) => {
    const { id, ...task } = { capability: 'echo', id: undefined, ...fields };
    expect((await submit(who, { id, ...task })).detail).toContain(why);
    expect((await ask(who, 'POST /api/v1/runs', { id, tasks: [task] })).body.detail).toContain(why);
  });

  it("shares its unique key, order key and conversation only with the tenant's other submissions", async () => {
    const task = { capability: 'nobody', unique: { key: 'k' }, order_key: 'k' };
    const [first, other, again] = [
      await submit('acme', task),
      await submit('bits', task),
      await submit('backend', task),
    ];
    expect([other.id === first.id, again.id]).toEqual([false, other.id]);
    expect(await fleet.client.task(other.id)).toMatchObject({ order_key: 'bits/k' });

    const post = async (who: Who) => {
      const headers = { ...headersOf(who), 'idempotency-key': 'm1' };
      const body = { type: 'chat', key: 'chat-1', inbox: 'in' };
      return (await http.ask('POST /api/v1/conversations', { headers, body })).body.workflow_id;
    };
    const [ofAcme, ofBits] = [await post('acme'), await post('bits')];
    expect([ofBits === ofAcme, await post('bits')]).toEqual([false, ofBits]);
  });
});

describe('an idempotency key', () => {
  const headers = (who: Who, key: string) => ({ ...headersOf(who), 'idempotency-key': key });
  const submitWith = async (who: Who, key: string, fields = {}) =>
    (await http.ask('POST /api/v1/tasks', { headers: headers(who, key), body: { capability: 'echo', ...fields } })).body
      .id;

  it("names one task for all of a tenant's credentials and the SDK, and another for other tenants", async () => {
    const { id } = await fleet.client.submit('echo', {}, { tenant: 'bits', idempotencyKey: 'order-7' });
    for (const who of ['bits', 'backend', 'both'] as const)
      expect(await submitWith(who, 'order-7', { tenant: 'bits', parameters: {} })).toBe(id);
    expect(await fleet.client.task(await submitWith('acme', 'order-7'))).toMatchObject({ tenant: 'acme' });
  });

  it("never gives a tenant an operator's task", async () => {
    const { id } = await fleet.client.submit('echo', {}, { idempotencyKey: 'order-8' });
    expect(await fleet.client.task(await submitWith('bits', 'order-8'))).toMatchObject({ tenant: 'bits' });
    expect(await fleet.client.task(id)).not.toHaveProperty('tenant');
  });

  it('finds the task that release 0.6.0 stored for these credentials', async () => {
    const principal: Principal = { id: 'ann', kind: 'token', roles: ['operator'] };
    const { sharesTaskKeys, ...earlier } = originOf({ principal, traceparent: '' });
    const submitAs = (origin: ReturnType<typeof originOf>) =>
      fleet.client.onBehalfOf(origin).submit('echo', {}, { idempotencyKey: 'order-9' });
    const { id } = await submitAs(earlier);
    expect((await submitAs({ ...earlier, sharesTaskKeys })).id).toBe(id);
  });
});

describe('one subject with a token for each of two tenants', () => {
  it('has separate idempotency keys and guest tasks', async () => {
    const principalOf = (tenant: string): Principal => ({
      id: 'ann',
      kind: 'token',
      roles: ['agent'],
      scope: { tenants: [tenant], any_capability: true },
    });
    const submitAs = (tenant: string) =>
      fleet.client
        .onBehalfOf(originOf({ principal: principalOf(tenant), traceparent: '' }))
        .submit('echo', {}, { idempotencyKey: 'k' });
    const [first, other, again] = [await submitAs('acme'), await submitAs('bits'), await submitAs('bits')];
    expect([other.id === first.id, again.id]).toEqual([false, other.id]);

    const [ofAcme, ofBits] = ['acme', 'bits'].map(
      (tenant) => new Guest(fleet.client.instance, 'a2a', { principal: principalOf(tenant), traceparent: '' }),
    ) as [Guest, Guest];
    const id = await ofAcme.submit('echo', {}, { idempotencyKey: 'k' });
    expect(await ofBits.submit('echo', {}, { idempotencyKey: 'k' })).not.toBe(id);
    await expect(ofBits.task(id)).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
  });
});

describe('a tree', () => {
  it("includes the compensation of a tenant's workflow", async () => {
    const { id } = await submit('bits', { capability: 'undone', retry: { max_attempts: 1 } });
    await fleet.client.outcome(id);
    const tasks = await eventually(
      () => fleet.client.tasks({ root: id }),
      (all) => all.length === 2,
    );
    expect(tasks.map(({ tenant }) => tenant)).toEqual(['bits', 'bits']);
    expect((await ask('bits', `GET /api/v1/tasks/${id}/execution`)).status).toBe(200);
  });

  it("takes events from any of its tenant's keys, not only the one that began it", async () => {
    const { id } = await fleet.client.submit('chat', {}, { tenant: 'bits' });
    await ask('backend', `POST /api/v1/workflows/${id}/events`, { event: 'end', data: 7 });
    expect((await ask('backend', `GET /api/v1/tasks/${id}/result?wait=20`)).body.output).toBe(7);
  });

  it('is forked only within its scope, and for its tenant', async () => {
    const { id } = await fleet.client.submit('chat', {}, { tenant: 'bits' });
    await reaches(id, 'suspended');
    const fork = (who: Who) => ask(who, `POST /api/v1/workflows/${id}/forks`, { step: 0 });
    for (const who of ['acme', 'team'] as const) expect((await fork(who)).status).toBe(404);
    expect((await fork('backend')).status).toBe(403);
    const { workflow_id: forked } = (await fork('bits')).body;
    expect((await ask('bits', `GET /api/v1/tasks/${forked}`)).body).toMatchObject({ tenant: 'bits' });
    const { id: parent } = await fleet.client.submit('delegate', {});
    const { id: child } = await fleet.client.submit('chat', {}, { parent });
    await reaches(child, 'suspended');
    expect((await ask('team', `GET /api/v1/workflows/${child}`)).status).toBe(200);
    expect((await ask('team', `POST /api/v1/workflows/${child}/forks`, { step: 0 })).status).toBe(403);
  });

  it('is open to the scope of the capability that began it', async () => {
    const { id } = await submit('team', { capability: 'delegate' });
    await ask('team', `POST /api/v1/workflows/${id}/events`, { event: 'go' });
    await fleet.client.outcome(id);
    const { items } = (await ask('team', `GET /api/v1/tasks?root=${id}`)).body;
    expect(items.map(({ capability }: { capability: string }) => capability).sort()).toEqual(['delegate', 'secret']);
    expect((await ask('team', `GET /api/v1/tasks/${id}/chunks?tree=true`)).text).toContain('own');
  });

  it("ends its streams, and is refused, once another tenant's task has joined it", async () => {
    const { id } = await submit('bits', { capability: 'delegate', parameters: { tenant: 'acme' } });
    const { token } = (await ask('bits', `POST /api/v1/tasks/${id}/stream-token`, { tree: true })).body;
    const streams = await Promise.all([
      open('bits', `/api/v1/tasks/${id}/stream?tree=true`),
      fetch(`${http.api.url}/api/v1/tasks/${id}/stream?tree=true&token=${token}`),
    ]);
    await ask('bits', `POST /api/v1/workflows/${id}/events`, { event: 'go' });
    for (const stream of streams) {
      const text = await stream.text();
      expect([stream.status, text.includes(MARKER), text.includes('FORBIDDEN')]).toEqual([200, false, true]);
    }
    expect((await ask('bits', `GET /api/v1/tasks/${id}/execution`)).body.detail).toContain('outside the scope');
    for (const path of ['cancel', 'tree/cancel'])
      expect((await ask('bits', `POST /api/v1/tasks/${id}/${path}`)).status).toBe(403);
    expect((await ask('bits', `GET /api/v1/tasks/${id}/details`)).status).toBe(200);
  });
});

describe('agents and guests', () => {
  it('an agent works on its capability for every tenant, and submits only what its scope lists', async () => {
    const card = { agent_id: 'eve', agent_name: 'Eve', capabilities: [{ name: 'page' }] };
    expect((await ask('eve', 'POST /register', card)).status).toBeLessThan(300);
    const { id } = await fleet.client.submit('page', {}, { tenant: 'acme' });
    const [{ token }] = (await ask('eve', 'POST /agents/eve/claim', { holding: [], wait_seconds: 10 })).body.tasks;
    expect((await submit('eve', { capability: 'secret', parent: id })).code).toBe('FORBIDDEN');
    const learn = async (capability: string) =>
      (await ask('eve', `POST /agents/eve/tasks/${id}/outcomes`, { token, capabilities: [capability] })).status;
    expect([await learn('page'), await learn('secret')]).toEqual([200, 403]);
    const child = await submit('eve', { capability: 'echo', parent: id });
    expect((await ask('eve', `GET /api/v1/tasks/${child.id}`)).body.tenant).toBe('acme');
    const checkpoint = { namespace: '', id: '1', checkpoint: { text: MARKER, uses: [] } };
    expect((await ask('eve', `POST /agents/eve/tasks/${id}/graph/save`, { token, ...checkpoint })).status).toBe(204);
    const find = async (who: Who, body: object) => {
      const found = (await ask(who, 'POST /api/v1/checkpoints/find', { thread: 'chat', ...body })).body;
      return found.code ?? found.checkpoint?.text;
    };
    await ask('eve', 'POST /api/v1/checkpoints/save', { thread: 'chat', task: id, ...checkpoint });
    await ask('acme', 'POST /api/v1/checkpoints/save', { thread: 'chat', ...checkpoint });
    expect([await find('eve', { task: id }), await find('fleet', { tenant: 'acme' })]).toEqual([MARKER, MARKER]);
    expect([
      await find('eve', {}),
      await find('team', { tenant: 'acme' }),
      await find('backend', {}),
      await find('backend', { thread: id }),
      await find('backend', { tenant: 'acme' }),
      await find('backend', { task: id }),
    ]).toEqual([undefined, undefined, undefined, undefined, 'FORBIDDEN', 'TASK_NOT_FOUND']);
    for (const who of ['bits', 'team'] as const)
      expect((await ask(who, `POST /agents/eve/tasks/${id}/complete`, { token, output: 0 })).status).toBe(403);
    expect((await ask('eve', `POST /agents/eve/tasks/${id}/complete`, { token, output: 1 })).status).toBe(204);
    expect(await fleet.client.result(id)).toBe(1);
  });

  it("a guest is offered only its scope's tools, and its tasks belong to its tenant", async () => {
    const headers = { ...headersOf('partner'), accept: 'application/json, text/event-stream' };
    const rpc = async (method: string, params: object) =>
      (await http.ask('POST /mcp', { headers, body: { jsonrpc: '2.0', id: 1, method, params } })).text;
    const tools = await rpc('tools/list', {});
    expect([tools.includes('"echo"'), tools.includes('"secret"')]).toEqual([true, false]);
    expect(await rpc('tools/call', { name: 'secret', arguments: {} })).toContain('secret');
    await rpc('tools/call', { name: 'echo', arguments: {} });
    const started = await fleet.client.tasks({ labels: { 'muster.protocol': 'mcp' } });
    expect(started.map(({ capability, tenant }) => [capability, tenant])).toEqual([['echo', 'bits']]);
  });

  it("the MCP server of an agent refuses scoped credentials, since its tools are the fleet's", async () => {
    const access = await openMcpAccess(fleet.client, 'eve', false);
    const admitted = access.admit({ headers: headersOf('eve'), address: '127.0.0.1' }).finally(access.close);
    await expect(admitted).rejects.toMatchObject({ code: 'FORBIDDEN' });
  });
});

describe('keys', () => {
  it('get their scope from the command line', async () => {
    const run = (line: string) => muster(line.split(' '), environmentOf(fleet));
    const made = await run('access keys create --role viewer --label shop --tenant acme --only echo');
    const me = await http.ask('GET /api/v1/me', { headers: { authorization: `Bearer ${made.out.trim()}` } });
    expect(me.body.scope).toEqual({ tenants: ['acme'], capabilities: ['echo'] });
  });

  it.each<[Partial<KeyRequest>, string]>([
    [{ scope: { tenants: [] } }, 'an empty list allows nothing'],
    [{ scope: { tenants: ['a b'] } }, 'is not a valid limit key or tenant'],
    [{ role: 'agent', agent: 'a', capabilities: ['x'], scope: { capabilities: ['y'] } }, "but lacks 'x'"],
  ])('are refused with %j', (request, why) =>
    expect(desk.create({ role: 'viewer', label: 'x', ...request })).rejects.toThrow(why),
  );
});
