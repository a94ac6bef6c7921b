// Tenants in the CLI, and their budgets through the loss of Redis.
import { keysFor } from '../../../../src/app/catalog.js';
import { agent } from '../../../../src/index.js';
import { removeTenant } from '../../../../src/modules/tenancy/tenants/remove.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { deleteKeys } from '../../../support/delete-keys.js';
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
    // The index of API keys remains, and so does the time from which tenants must be created.
    const left = await w.redis.keys(`${w.keyPrefix}:budget:*tenant[:s]*`);
    expect(left.filter((key) => !/:tenants:(keys|required)$/.test(key))).toEqual([]);
    expect((await w.client.limits.get('tenant:acme'))?.rate).toBeUndefined();
  });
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
