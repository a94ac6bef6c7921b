// Tenants on real servers: onboarding, their limits, and their budgets through the loss of Redis.
import { keysFor } from '../../../../src/app/catalog.js';
import { agent, capability, workflow } from '../../../../src/index.js';
import { removeTenant } from '../../../../src/modules/tenancy/tenants/remove.js';
import { KINDS, openFleet } from '../../../core/policies/budgets/fleet.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { deleteKeys } from '../../../support/delete-keys.js';
import { eventually } from '../../../support/eventually.js';
import { serving } from '../../../support/http.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { type World, world } from '../../../support/world.js';
import { pay, payAll, tenant } from './payments.js';

jest.setTimeout(60_000);

describe('on one Redis', () => {
  let w: World;
  beforeEach(async () => {
    w = await world();
  });
  afterEach(() => w.close());

  it('the commands create a tenant once, change it, and show it without its secret', async () => {
    const env = environmentOf(w);
    const create = ['tenant', 'create', tenant, '--budget', 'usd=3', '--per', 'day', '--concurrency', '4'];
    const key = (await muster(create, env)).out.trim();
    const [stored] = await w.client.instance.ports.apiKeys.list();
    expect(key).toContain(stored!.id);
    expect(stored).toMatchObject({ role: 'agent', scope: { tenants: [tenant] } });
    expect(await muster(create, env)).toMatchObject({ code: 0, out: '', err: expect.stringContaining('exists') });
    expect((await muster([...create, '--rate', '5/s'], env)).err).toContain('muster tenant set acme');

    await w.join('ann', pay);
    expect(await payAll(w, 5)).toHaveLength(2);
    await w.until('tenant.budget_spent', { tenant });
    expect((await muster(['status'], env)).out).toContain('The tenant acme has spent 2 of 3 usd today');
    const shown = (await muster(['tenant', 'show', tenant], env)).out;
    expect(shown).toMatch(/status +short[\s\S]*remaining +1 usd[\s\S]*concurrency 4/);
    expect(shown).not.toContain(key);
    await json(['tenant', 'set', tenant, '--budget', 'usd=9', '--concurrency', 'none', '--rate', '5/s'], env);
    const [listed] = (await json(['tenant', 'list'], env)).document;
    expect(listed).toMatchObject({
      status: 'available',
      per: 'day',
      remaining: { usd: 7 },
      keys: [{ id: stored!.id }],
    });
    expect([listed.limit.concurrency, listed.limit.rate]).toEqual([undefined, '5/s']);
    const budgetAfter = async (unit: string) =>
      (await json(['tenant', 'set', tenant, '--budget', unit], env)).document.budget;
    expect(await budgetAfter('tokens=5')).toEqual({ usd: 9, tokens: 5 });
    expect(await budgetAfter('tokens=none')).toEqual({ usd: 9 });
    expect((await muster(['submit', 'pay', '--tenant', 'ACME'], env)).err).toContain('only in case');

    expect(await removeTenant(w.client.instance, tenant)).toBe(true);
    // API keys are kept, and so is their index.
    const left = await w.redis.keys(`${w.keyPrefix}:budget:*tenant[:s]*`);
    expect(left.filter((key) => !key.endsWith(':tenants:keys'))).toEqual([]);
    expect((await w.client.limits.get('tenant:acme'))?.rate).toBeUndefined();
  });

  it('of concurrent calls, one creates the tenant, and only its key is valid', async () => {
    const all = await Promise.all([1, 2, 3].map(() => w.client.tenants.create({ name: tenant, rate: '60/60s' })));
    const [key, ...others] = all.flatMap((each) => each.key ?? []);
    const valid = (await w.client.tenants.create({ name: tenant, rate: '60/min' })).keys.filter(
      ({ state }) => state === 'valid',
    );
    expect([others, valid.map(({ id }) => key!.includes(id))]).toEqual([[], [true]]);
  });

  it.each([
    { name: 'a b' },
    { name: 'x'.repeat(57), concurrency: 1 },
    { name: tenant, budget: { usd: -1 } },
    { name: tenant, burst: 5 },
    { name: tenant, role: 'admin' },
    { name: tenant, per: 'week' },
  ])('refuses %j, and stores nothing', async (given) => {
    await expect(w.client.tenants.create(given as never)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    expect([await w.client.tenants.list(), await w.client.instance.ports.apiKeys.list()]).toEqual([[], []]);
  });

  it('the limit of a tenant holds back its tasks however they were submitted, and no others', async () => {
    const { client } = w;
    const http = await serving(client);
    const task = { capability: 'work', tenant };
    const queued = await client.submit('work', {}, { tenant });
    await client.tenants.create({ name: tenant, concurrency: 0 });
    await w.manager();
    await w.join('ann', [
      capability('work').handle(() => null),
      capability('parent').handle(async (_, context) => (await context.client.submit('work', {}, { tenant })).id),
    ]);
    await client.submit('work', {}, { tenant, limits: ['other'] });
    await client.run({ tasks: [task] });
    await http.ask('POST /api/v1/tasks', { body: task }).finally(() => http.stop());
    await client.result(await client.submit('parent', {}, { tenant: 'bits' }));
    await client.schedules.add({ name: 'tick', every_ms: 1000, task });
    await w.until('schedule.fired');
    await client.schedules.remove('tick');
    const body = Buffer.from(JSON.stringify(task));
    (await (await w.amqp()).createChannel()).publish(`${w.prefix}.task`, 'task.work.p2', body, {
      messageId: 'published',
    });
    for (const other of ['bits', undefined]) await client.result(await client.submit('work', {}, { tenant: other }));
    const ofTenant = async () => (await client.tasks({ capability: 'work' })).filter((one) => one.tenant === tenant);
    const all = await eventually(
      ofTenant,
      (some) => some.length >= 7 && some.every(({ status }) => status === 'limited'),
    );
    expect(all.map(({ id }) => id)).toContain(queued.id);
    await client.tenants.set(tenant, { concurrency: 'none' });
    for (const { id } of all) await client.result(id);
  });
});

it.each(KINDS)('parents that wait for their subtasks share one slot with them, %s', async (kind) => {
  const fleet = await openFleet(kind);
  try {
    const { client } = fleet;
    let [running, most] = [0, 0];
    await client.tenants.create({ name: tenant, concurrency: 1 });
    const leaf = capability('leaf').handle(async () => {
      most = Math.max(most, ++running);
      await new Promise(setImmediate);
      running -= 1;
    });
    const waits = capability('waits').handle(async (_, { client }) => {
      await Promise.all([1, 2].map(async () => client.result(await client.submit('leaf', {}))));
    });
    const top = workflow('top', (_, flow) => Promise.all([flow.task('a', 'waits', {}), flow.task('b', 'leaf', {})]));
    await fleet.join([leaf, waits, top], { concurrency: 8 });
    const roots = ['top', 'top', 'waits', 'waits', 'leaf'].map((name) => client.submit(name, {}, { tenant }));
    for (const root of roots) await client.result(await root);
    expect(most).toBe(1);
  } finally {
    await fleet.close();
  }
});

describeWithPostgres('with PostgreSQL', () => {
  let w: World;
  beforeEach(async () => {
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
  });
  afterEach(() => w.close());

  it.each(['all data', 'the latest writes'])('a tenant keeps its usage if Redis loses %s', async (lost) => {
    await w.client.tenants.create({ name: tenant, budget: { usd: 6 }, concurrency: 3 });
    const ann = await w.join('ann', pay);
    expect(await payAll(w, 3)).toHaveLength(3);
    await ann.stop();
    const key = keysFor(w.keyPrefix).budget('#tenant:acme');
    const behind = (await w.redis.hkeys(key)).flatMap((field) => (field.startsWith('used:') ? [field, 1] : []));
    if (lost === 'all data') await deleteKeys(w.redis, `${w.keyPrefix}:`);
    else await w.redis.hset(key, ...behind, 'checked', 'the failed primary');
    await w.join('bob', pay);
    expect(await payAll(w, 5)).toHaveLength(2);
    expect(await w.client.tenants.get(tenant)).toMatchObject({ spent: { usd: 5 }, limit: { concurrency: 3 } });
  });

  it('a budget applies while PostgreSQL is unavailable', async () => {
    // Nothing listens on this port.
    const settings = { MUSTER_POSTGRES_URL: 'postgres://muster@127.0.0.1:1/muster' };
    const client = await w.connect('operator', settings);
    await client.tenants.create({ name: tenant, budget: { usd: 4 } });
    const ann = await agent('ann', pay).start(client);
    expect(await payAll({ client }, 5).finally(() => ann.stop())).toHaveLength(3);
  });
});
