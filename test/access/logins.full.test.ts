// Subscriptions, schedules, names and commands with the logins of `muster access apply`, and with outdated ones.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectAs } from '../../src/app/client/connect.js';
import { storeReader } from '../../src/app/stores.js';
import { Postgres } from '../../src/base/postgres/client.js';
import { type Client, capability, connect, deliveryOf, NonRetryableError, workflow } from '../../src/index.js';
import { openMcpAccess } from '../../src/interfaces/mcp/access.js';
import { McpAgent } from '../../src/interfaces/mcp/agent.js';
import { DeadLetters } from '../../src/modules/dead-letters/dead-letters.js';
import { explain } from '../../src/modules/views/why/read.js';
import { environmentOf, json, muster } from '../interfaces/cli/terminal.js';
import { DeployedWorld } from '../support/deployed-world.js';
import { eventually } from '../support/eventually.js';
import { describeWithPostgres, postgresSettings } from '../support/postgres.js';
import { sampleOf } from '../support/seeds.js';
import { sharedManagementUrl } from '../support/shared-servers.js';

const GRANTS = { subscriptions: ['billing', 'ordered'], schedules: ['nightly', 'shop-*'] };
let w: DeployedWorld;
let client: Client;
beforeAll(async () => {
  w = await DeployedWorld.open({ settings: { ...(await postgresSettings()) } });
  await w.logins.apply({
    agents: [
      { id: 'web', pool: true, capabilities: ['review'], ...GRANTS },
      { id: 'ops/cy', capabilities: ['review'] },
    ],
    users: [{ name: 'shop', role: 'publisher', postgres: true, instances: ['storefront'], ...GRANTS }],
  });
  client = await w.connect();
});
afterAll(() => w.close(/^agent\.(outdated|patient):/));

describe.each(['pool.web', 'shop'])('the grants of %s', (login) => {
  it.each([
    ['billing', 2],
    ['ordered', 1],
  ])(
    'the subscription %s retries an event, gives up, and gets it back from an operator',
    async (durable, concurrency) => {
      const attempts: number[] = [];
      const subscriber = await w.connect(login);
      const errors: unknown[] = [];
      subscriber.instance.emitter.on((record) => void (record.event === 'loop.failed' && errors.push(record.error)));
      const topic = `${login}.${durable}`;
      const subscribed = await subscriber.subscribe(
        topic,
        (event) => {
          attempts.push(deliveryOf(event).attempt);
          if (attempts.length === 1) throw new Error('not yet');
          if (attempts.length === 2) throw new NonRetryableError('a bug');
        },
        { durable, concurrency, replace: true },
      );
      await client.publish(topic, {});
      const letters = await DeadLetters.of((await w.connect('operator')).instance, 'test');
      await eventually(
        () => letters.replay({ filter: { subscription: durable } }),
        ({ redriven }) => redriven > 0,
      );
      await eventually(() => attempts.length === 3, Boolean);
      await subscribed.cancel();
      expect({ attempts, errors }).toEqual({ attempts: [1, 2, 1], errors: ['not yet', 'a bug'] });
    },
  );

  it.each([1, 2])('refuses the subscription of another login, with a concurrency of %d', async (concurrency) => {
    const subscribe = (by: Client) => by.subscribe('order.paid', () => undefined, { durable: 'foreign', concurrency });
    await (await subscribe(w.admin.client)).cancel();
    await expect(subscribe(await w.connect(login))).rejects.toThrow(/add the name to 'subscriptions'/);
  });

  it('reaches only its own schedules', async () => {
    const { schedules } = await w.connect(login);
    for (const name of ['nightly', 'nightly-2', 'shop-a', 'shopping'])
      await w.admin.client.schedules.add(
        { name, every_ms: 3_600_000, task: { capability: 'review' } },
        { replace: true },
      );
    expect((await schedules.list()).map(({ name }) => name)).toEqual(['nightly', 'shop-a']);
    await expect(schedules.remove('nightly-2')).rejects.toThrow(/add the name to 'schedules'/);
  });
});

it('a granted schedule can belong to a tenant', async () => {
  const plan = capability('plan').handle(async (_, { client: { schedules } }) => {
    const { name } = await schedules.add({ name: 'digest', every_ms: 3_600_000, task: { capability: 'plan' } });
    await schedules.remove(name);
    return name;
  });
  await w.join('planner', [plan], { schedules: ['digest'] });
  expect(await client.result(await client.submit('plan', {}, { tenant: 'acme' }))).toMatch(/^digest-\w{16}$/);
});

describe('the journal', () => {
  const entriesOf = async (name: string) =>
    (await w.admin.client.instance.ports.journal.read({ limit: 1000 })).filter(({ object }) => object === name);

  it.each(['pool.web', 'shop', 'operator'])('has each change that %s makes to a schedule, once', async (login) => {
    const { schedules, identity } = await w.connect(login);
    const name = `shop-of-${login.replace('.', '-')}`;
    const spec = { name, every_ms: 3_600_000, task: { capability: 'echo' } };
    await schedules.add(spec);
    for (const _ of ['first', 'repeated']) {
      await schedules.add({ ...spec, every_ms: 7_200_000 }, { replace: true });
      await schedules.run(name, { idempotencyKey: 'once' });
    }
    for (const method of ['pause', 'resume', 'remove'] as const) await schedules[method](name);
    const entries = await eventually(
      () => entriesOf(name),
      (all) => all.at(-1)?.action === 'schedule.remove',
    );
    const verbs = ['add', 'put', 'run', 'pause', 'resume', 'remove'];
    expect(entries).toMatchObject(verbs.map((verb) => ({ actor: identity, action: `schedule.${verb}` })));
    expect(entries[1]!.details).toMatchObject({ before: { every_ms: 3_600_000 }, after: { every_ms: 7_200_000 } });
  });

  it('has each change to a tenant once, from the SDK or a command', async () => {
    const { tenants } = await w.connect('operator');
    await tenants.create({ name: 'globex', budget: { usd: 5 } });
    await tenants.set('globex', { budget: { usd: 500 } });
    await muster(['tenant', 'set', 'globex', '--concurrency', '3'], w.logins.as('operator'));
    expect(await entriesOf('globex')).toMatchObject([
      { action: 'tenant.create' },
      { action: 'tenant.set', details: { before: { budget: { usd: 5 } }, after: { budget: { usd: 500 } } } },
      { action: 'tenant.set', details: { after: { concurrency: 3 } } },
    ]);
  });
});

it.each(['pool.web', 'shop'])("%s publishes topics with the word 'task'", async (login) => {
  const topics = ['x.task.a.b', 'task.a.b', 'x.task.a.p4', 'x.task.a.p1.b'];
  const received: string[] = [];
  const subscribed = await client.subscribe('#.task.a.#', ({ event }) => void received.push(event));
  const publisher = await w.connect(login);
  for (const topic of topics) await publisher.publish(topic, {});
  await eventually(() => received.length === topics.length, Boolean);
  await subscribed.cancel();
  expect(received).toEqual(topics);
});

describe("MCP over HTTP with an agent's login", () => {
  const refusal = { code: 'FORBIDDEN', message: expect.stringContaining('role operator or manager') };

  it('does not start without OIDC', async () => {
    const own = await w.connect('pool.web');
    await expect(openMcpAccess(own, 'web-1', false)).rejects.toMatchObject(refusal);
  });

  it('with OIDC, refuses API keys and callers without credentials', async () => {
    const { key } = await w.admin.client.tenants.create({ name: 'initech', budget: { usd: 1 } });
    const oidc = { MUSTER_OIDC_ISSUER: 'http://127.0.0.1:1', MUSTER_OIDC_AUDIENCE: 'muster' };
    const access = await openMcpAccess(
      await w.admin.connect('web-1', { ...w.logins.as('pool.web'), ...oidc }),
      'web-1',
      false,
    );
    const admit = (headers: Record<string, string>) => access.admit({ headers, address: '127.0.0.1' });
    const outcomes = await Promise.allSettled([admit({}), admit({ authorization: `Bearer ${key}` })]);
    access.close();
    expect(outcomes).toMatchObject([{ reason: { code: 'UNAUTHENTICATED' } }, { reason: refusal }]);
  });
});

describe('names', () => {
  beforeAll(() => w.join('echo', [capability('echo').handle((input) => input)]));

  it.each(['agent.ops/cy', 'pool.web', 'shop', 'publisher', 'operator', 'manager'])('%s needs none', async (login) => {
    for (const usual of ['client', 'chat']) {
      const own = await connectAs(usual, { settings: w.logins.as(login), signals: false });
      expect(await own.request('echo', 'echo', { usual }).finally(() => own.close())).toEqual({ usual });
    }
  });

  it('a name outside the roster is named as the cause', async () => {
    await expect(connect({ settings: w.logins.as('shop'), name: 'other' })).rejects.toThrow(/'other'.*'instances'/);
  });
});

it.each([
  ['agent.ops/cy', 'ops/cy'],
  ['pool.web', 'web-1'],
])('a model fails and completes a task over MCP as %s', async (login, id) => {
  const model = new McpAgent(await w.connect(login), id);
  const task = await client.submit('review', {}, { retry: { base_ms: 100 } });
  const claim = async () => (await model.claim(['review'], 60_000, new AbortController().signal))!.task.token;
  await model.fail(task.id, await claim(), 'not yet');
  await model.complete(task.id, await claim(), 'fine');
  await model.stop();
  expect(await client.result(task)).toBe('fine');
});

it('a step whose call needs another role runs once', async () => {
  let runs = 0;
  const raise = workflow('raise', (_, flow) =>
    flow.step('raise', () => {
      runs += 1;
      return flow.context.client.tenants.set('acme', { budget: { usd: 500 } });
    }),
  );
  await w.join('greedy', [raise]);
  await expect(client.result(await client.submit('raise', {}))).rejects.toThrow(/role operator or manager/);
  expect(runs).toBe(1);
});

describe('with outdated rules', () => {
  const change = (...rules: string[]) =>
    w.admin.redis.call('ACL', 'SETUSER', `${w.admin.prefix}.agent.outdated`, ...rules);
  const report = workflow('report', (input, flow) =>
    flow.step('read', async () => input !== 'lookup' || (await flow.context.client.threads.list()).length === 0),
  );
  beforeAll(() => w.join('outdated', [report]));

  it('a step waits visibly until the roster is applied', async () => {
    const [line] = w.logins.redisLines().filter((each) => each.includes('.agent.outdated '));
    const threads = `~${w.admin.keyPrefix}:thread`;
    await change(
      ...line!
        .split(' ')
        .slice(2)
        .filter((rule) => !rule.startsWith(threads)),
    );
    const task = await client.submit('report', 'lookup');
    await eventually(
      () => explain(storeReader(w.admin.client.instance), task.id),
      ({ sentence }) => /step 'read' has waited.*muster access apply/.test(sentence),
    );
    await w.logins.apply({ agents: [{ id: 'outdated', capabilities: ['report'] }] });
    expect(await client.result(task)).toBe(true);
  });
});

describeWithPostgres('a change of the password', () => {
  it('spares only the connection that is kept open', async () => {
    await w.logins.apply({ users: [{ name: 'rotated', role: 'operator' }] });
    const { prefix } = w.admin;
    const open = (name: string, idleMs: number) =>
      new Postgres({ url: w.logins.as('rotated').MUSTER_POSTGRES_URL!, name, prefix, idleMs });
    const kept = open('kept', 3000);
    const idle = open(prefix, 4000);
    const { query } = w.admin.client.instance.ports.postgres!;
    const release = kept.keepOpen();
    await kept.query('SELECT 1');
    await idle.query('SELECT 1');
    await query(`ALTER ROLE "${prefix}.rotated" PASSWORD 'another'`);
    const untilConnections = (count: number) =>
      eventually(
        () => query('SELECT FROM pg_stat_activity WHERE usename = $1', [`${prefix}.rotated`]),
        ({ length }) => length <= count,
      );
    await untilConnections(1);
    await expect(idle.query('SELECT 1')).rejects.toMatchObject({ code: 'STORE_REFUSED' });
    expect(await kept.query('SELECT 1')).toHaveLength(1);
    release();
    await untilConnections(0);
    await Promise.all([kept.close(), idle.close()]);
  });
});

describe('commands', () => {
  it("doctor lists what an agent's login cannot check", async () => {
    await w.logins.apply({ agents: [{ id: 'patient', capabilities: ['review'] }] });
    const { document } = await json(['doctor'], w.logins.as('agent.patient'));
    expect(JSON.stringify(document)).not.toMatch(/unreachable|is unavailable/);
    expect(document.unchecked).toContainEqual(expect.objectContaining({ next: expect.stringContaining('operator') }));
  });

  it('a journaled command is refused before it takes effect', async () => {
    const { err } = await muster(['limit', 'set', 'provider', '--concurrency', '1'], w.logins.as('publisher'));
    expect(err).toContain('role operator or manager');
    expect(await client.limits.get('provider')).toBeUndefined();
  });

  it('topology apply names the role that can declare a missing queue', async () => {
    const { err } = await muster(['topology', 'apply', '--capability', 'unplanned'], w.logins.as('operator'));
    expect(err).toContain('role provisioner or manager');
  });

  it('topology apply declares queues with MUSTER_TOPOLOGY=check', async () => {
    const environment = { ...w.logins.as('manager'), MUSTER_TOPOLOGY: 'check' };
    const { document } = await json(['topology', 'apply', '--capability', 'planned'], environment);
    expect(document.made).toContain(w.admin.queueOf('planned'));
  });

  it.each(sampleOf(['generated', 'given']))('concurrent runs of access apply agree on %s passwords', async (kind) => {
    const folder = mkdtempSync(join(tmpdir(), 'muster-apply-'));
    const [roster, secrets] = [join(folder, 'roster.json'), join(folder, 'secrets.json')];
    const agents = [1, 2, 3].map((n) => ({ id: `${kind}${n}`, capabilities: ['review'] }));
    const users = agents.map(({ id }) => `${w.admin.prefix}.agent.${id}`);
    writeFileSync(roster, JSON.stringify({ agents, users: [] }));
    if (kind === 'given')
      writeFileSync(secrets, JSON.stringify(Object.fromEntries(users.map((user) => [user, 'given']))));
    const environment = { ...environmentOf(w.admin), MUSTER_MANAGEMENT_URL: sharedManagementUrl() };
    const servers = 'MUSTER_POSTGRES_URL' in environment ? ['--redis', '--postgres'] : ['--redis'];
    const apply = () => json(['access', 'apply', '--agents', roster, '--secrets', secrets, ...servers], environment);
    const results = await Promise.all([apply(), apply()]);
    expect(results.filter(({ code }) => code !== 0)).toEqual([]);
    expect(await apply()).toMatchObject({ code: 0, document: { changes: [] } });
    expect(Object.keys(JSON.parse(readFileSync(secrets, 'utf8')))).toEqual(users);
    rmSync(folder, { recursive: true });
  });
});
