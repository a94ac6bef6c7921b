// What the budget of a tenant does to its tasks, in SDK agents and in HTTP agents.
import { connect } from '../../../../src/app/client/connect.js';
import { storeReader } from '../../../../src/app/stores.js';
import type { Client } from '../../../../src/index.js';
import { removeTenant } from '../../../../src/modules/tenancy/tenants/remove.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import { theApproval, whyOf } from '../../../core/policies/budgets/fleet.js';
import { eventually } from '../../../support/eventually.js';
import { type Scripted, startScripted, TRANSPORTS } from '../../../support/scripted-agents.js';

const tenant = 'acme';
const USD = { usd: 1 };

describe.each(TRANSPORTS)('an agent %s', (transport) => {
  let client: Client;
  let ran: string[];
  let stop: () => Promise<void>;
  beforeEach(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    ran = [];
  });
  afterEach(async () => {
    await stop();
    await client.close();
  });

  const start = async (...offers: Scripted[]) => {
    stop = await startScripted(transport, client, offers);
  };
  const pay: Scripted = { name: 'pay', run: async (script) => ran.push('start') && script.pay(USD) };
  const outcome = async (options = {}) => client.outcome(await client.submit('pay', {}, { tenant, ...options }));
  const suspended = (id: string) =>
    eventually(
      () => client.task(id),
      (task) => task?.status === 'suspended',
    );
  const needs = async () => {
    const { needs } = overviewOf(await new FleetReader().read(storeReader(client.instance)));
    return needs.filter(({ kind }) => kind === 'tenant_spent');
  };

  it('starts no task of a paused tenant that has neither a concurrency nor a rate', async () => {
    await start(pay);
    await client.tenants.create({ name: tenant });
    await client.limits.pause(`tenant:${tenant}`, 3_600_000);
    const task = await client.submit('pay', {}, { tenant });
    expect(await client.task(task)).toMatchObject({ status: 'limited' });
    await client.limits.resume(`tenant:${tenant}`);
    expect(await client.outcome(task)).toMatchObject({ status: 'completed' });
  });

  it('warns that the pause of a tenant that was never created stops none of its tasks', async () => {
    await start(pay);
    const warned: unknown[] = [];
    client.instance.emitter.on((record) => void (record.event === 'limit.without_tenant' && warned.push(record.limit)));
    await client.limits.pause(`tenant:${tenant}`, 3_600_000);
    expect(warned).toEqual([`tenant:${tenant}`]);
  });

  it('stops a spent tenant before its handlers, explains that, and continues after a raise', async () => {
    await start(pay);
    // Usage counts even before the tenant is created.
    await outcome();
    const { resets_at } = await client.tenants.create({ name: tenant, budget: { usd: 2, tokens: 9 }, per: 'day' });
    expect(await outcome()).toMatchObject({ status: 'completed' });
    const [first, second] = [await outcome(), await outcome({ budget: { usd: 100 } })];
    expect(ran).toHaveLength(2);
    const command = 'muster tenant set acme --budget usd=AMOUNT';
    const message = `The budget of the tenant 'acme' is spent: its tasks have used 2 of 2 usd today. It resets at ${resets_at}. To continue, run '${command}'.`;
    for (const { error } of [first, second]) expect(error).toMatchObject({ code: 'BUDGET_SPENT', message });
    expect(await whyOf(client, second.id)).toMatchObject({ hint: command });
    expect(await needs()).toMatchObject([{ tenant, until: resets_at, command }]);
    expect(await client.tenants.get(tenant)).toMatchObject({ status: 'spent', remaining: { usd: 0, tokens: 9 } });
    await client.tenants.create({ name: 'bits' });
    for (const other of ['bits', undefined]) expect((await outcome({ tenant: other })).status).toBe('completed');

    await client.budgets.raise(second.id, { usd: 200 }, { replay: true });
    expect((await client.outcome(second.id)).error).toMatchObject({ message });
    await client.tenants.set(tenant, { budget: { usd: 3 } });
    expect(await needs()).toEqual([]);
    expect([(await outcome()).status, (await outcome()).status]).toEqual(['completed', 'dead']);
  });

  it('leaves nothing reserved in one budget if the other refuses', async () => {
    const seen: unknown[] = [];
    await start({
      name: 'pay',
      async run(script) {
        await script.pay({ usd: 2 }).catch(() => ran.push('refused'));
        const { budgets } = client.instance.ports;
        for (const id of [script.id, '#tenant:acme']) seen.push((await budgets.find(id))?.reserved);
      },
    });
    await client.tenants.create({ name: tenant, budget: { usd: 5 } });
    await outcome({ budget: USD });
    await client.tenants.set(tenant, { budget: USD });
    await outcome({ budget: { usd: 5 } });
    expect([ran, seen]).toEqual([Array(2).fill('refused'), Array(4).fill({})]);
    expect(await client.tenants.get(tenant)).toMatchObject({ status: 'short', spent: {} });
  });

  it('applies a new budget to a handler that is running', async () => {
    await start({
      name: 'pay',
      async run(script) {
        await script.spend(USD);
        await client.tenants.create({ name: tenant, budget: { usd: 2 } });
        for (;;) ran.push(String(await script.pay(USD).then(() => 'paid')));
      },
    });
    expect((await outcome()).error?.code).toBe('BUDGET_SPENT');
    expect(ran).toEqual(['paid']);
  });

  it.each([
    ['raised', () => client.tenants.set(tenant, { budget: { usd: 9 } })],
    ['removed', () => client.tenants.set(tenant, { budget: {} })],
    ['removed with its tenant', () => removeTenant(client.instance, tenant)],
  ])('lets tasks wait until the budget is %s, and repeats no step', async (_, change) => {
    await start(pay, {
      name: 'steps',
      isWorkflow: true,
      async run(script) {
        for (const name of '1234') await script.steps({ [name]: (usage) => ran.push(name) && usage.spend(USD) });
      },
    });
    const { resets_at } = await client.tenants.create({ name: tenant, budget: { usd: 2 }, on_budget_spent: 'wait' });
    const running = await client.submit('steps', {}, { tenant });
    await suspended(running.id);
    const queued = await client.submit('pay', {}, { tenant });
    await suspended(queued.id);
    expect(ran.join('')).toBe('12');
    const { sentence } = await whyOf(client, queued.id);
    expect(sentence).toContain(`the tenant 'acme' has spent 2 of 2 usd. It resumes at ${resets_at}`);
    expect(await client.approvals()).toEqual([]);
    await change();
    await Promise.all([client.result(running), client.result(queued)]);
    expect(ran.filter((name) => name !== 'start').join('')).toBe('1234');
  });

  it("does not let an approval for a tree exceed the tenant's budget", async () => {
    await start({
      name: 'pay',
      async run(script) {
        for (const name of '12345') await script.once(name, async (usage) => usage.pay(USD).then(() => ran.push(name)));
      },
    });
    await client.tenants.create({ name: tenant, budget: { usd: 3 } });
    const task = await client.submit('pay', {}, { tenant, budget: USD, onBudgetSpent: 'ask' });
    await client.approve((await suspended((await theApproval(client)).task))!.id, { data: { usd: 100 } });
    expect((await client.outcome(task)).error?.message).toContain("the tenant 'acme'");
    expect(ran.join('')).toBe('123');
  });

  it('refuses the tasks of a tenant that differs from a created one only in case', async () => {
    await start(pay);
    await client.tenants.create({ name: 'Acme.eu', budget: USD });
    for (const name of ['acme.eu', 'ACME.EU'])
      expect((await outcome({ tenant: name })).error).toMatchObject({
        code: 'INVALID_INPUT',
        message: expect.stringContaining("the tenant 'Acme.eu'"),
      });
    expect(ran).toEqual([]);
    await client.tenants.create({ name: 'acme-eu' });
    for (const name of ['Acme.eu', 'acme-eu']) expect((await outcome({ tenant: name })).status).toBe('completed');
    await expect(client.tenants.create({ name: 'acme.EU' })).rejects.toThrow('only in case');
  });

  it('keeps the caps that a change does not name', async () => {
    await start(pay);
    await client.tenants.create({ name: tenant, budget: USD });
    expect((await client.tenants.set(tenant, { budget: { tokens: 9 } })).budget).toEqual({ usd: 1, tokens: 9 });
    expect([(await outcome()).status, (await outcome()).status]).toEqual(['completed', 'dead']);
    expect((await client.tenants.set(tenant, { budget: { usd: 'none' } })).budget).toEqual({ tokens: 9 });
    expect((await outcome()).status).toBe('completed');
  });

  it('fails a task whose usage spells a limited unit in another way', async () => {
    await start({ name: 'pay', run: (script) => script.pay({ credit: 1, gpu_seconds: 1 }) });
    expect((await outcome({ budget: { cpu_seconds: 5 } })).status).toBe('completed');
    await client.tenants.create({ name: tenant, budget: { credits: 5 } });
    expect((await outcome()).error?.message).toContain("it is in 'credit', but the budget limits 'credits'");
  });

  it('does not exempt a task that only looks like compensation', async () => {
    await start(pay);
    await client.tenants.create({ name: tenant, budget: USD });
    const { id } = await outcome();
    const run = await client.run({ tasks: [{ key: 'undo-1', capability: 'pay', parameters: { $undo: id }, tenant }] });
    expect((await client.outcome(`${run.id}.undo-1`)).error?.code).toBe('BUDGET_SPENT');
  });
});
