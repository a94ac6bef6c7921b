// The periods of a tenant's budget, and its exception for compensation, on virtual time.

import { sleep } from '../../../../src/base/time/clock.js';
import { agent, capability, workflow } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';

const tenant = 'acme';
let w: ManualWorld;
let stop: () => Promise<void>;
let paidAt: string[];

beforeEach(async () => {
  w = await ManualWorld.open();
  paidAt = [];
  const pay = capability('pay', { breaker: false }).handle(async (input, context) => {
    const reservation = await context.reserve({ usd: 1 });
    await sleep(w.clock, (input as { ms?: number }).ms ?? 0);
    await reservation.settle();
    paidAt.push(new Date(w.clock.now()).toISOString());
  });
  const book = workflow('book', async (_, flow) => {
    const pay = async ({ reserve } = flow.context) => void (await (await reserve({ usd: 1 })).settle());
    await flow.step('first', () => pay(), { undo: (_, context) => pay(context) });
    await flow.step('second', () => pay());
  });
  const ann = await w.until(agent('ann', [pay, book], { concurrency: 4 }).start(w.client));
  stop = () => ann.stop();
});
afterEach(async () => {
  await w.until(stop());
  await w.close();
});

const outcome = (input = {}, name = 'pay') =>
  w.client.submit(name, input, { tenant }).then((task) => w.client.outcome(task));

it.each(['day', 'month'] as const)('waiting tasks use the budget of each %s when it begins', async (per) => {
  const { resets_at } = await w.client.tenants.create({
    name: tenant,
    budget: { usd: 2 },
    per,
    on_budget_spent: 'wait',
  });
  await w.until(Promise.all(Array.from({ length: 5 }, () => outcome())));
  const periods = paidAt.map((time) => time.slice(0, per === 'day' ? 10 : 7));
  expect([...new Set(periods)].map((one) => periods.filter((each) => each === one).length)).toEqual([2, 2, 1]);
  expect(Date.parse(paidAt[2]!) - Date.parse(resets_at)).toBeLessThan(5000);
  expect(await w.client.tenants.get(tenant)).toMatchObject({ status: 'available', spent: { usd: 1 } });
});

it('a reservation that spans the end of a period counts against the new one', async () => {
  const { resets_at } = await w.client.tenants.create({ name: tenant, budget: { usd: 1 }, per: 'day' });
  await w.advance(Date.parse(resets_at) - w.clock.now() - 10_000);
  const spanning = outcome({ ms: 20_000 });
  await w.advance(15_000);
  expect(await w.client.tenants.get(tenant)).toMatchObject({ reserved: { usd: 1 }, remaining: { usd: 0 } });
  const ends = await w.until(Promise.all([spanning, outcome()]));
  expect(ends.map(({ status }) => status)).toEqual(['completed', 'dead']);
});

it('a change from days to months counts the earlier days', async () => {
  await w.advance(Date.parse((await w.client.tenants.create({ name: 'other' })).resets_at) - w.clock.now());
  await w.client.tenants.create({ name: tenant, budget: { usd: 2 }, per: 'day' });
  for (let day = 0; day < 3; day++) {
    expect((await w.until(outcome())).status).toBe('completed');
    await w.advance(86_400_000);
  }
  expect(await w.client.tenants.set(tenant, { per: 'month' })).toMatchObject({ status: 'spent', spent: { usd: 3 } });
});

it.each(['day', 'month'] as const)('lost usage is restored from exactly the charges of the current %s', async (per) => {
  const { resets_at } = await w.client.tenants.create({ name: 'other', per: 'month' });
  await w.client.tenants.create({ name: tenant, budget: { usd: 10 }, per });
  const restored = [];
  // At noon on the last day of one month, and on the first three days of the next.
  for (const days of [-0.5, 0.5, 1.5, 2.5]) {
    await w.advance(Date.parse(resets_at) + days * 86_400_000 - w.clock.now());
    await w.until(Promise.all([outcome(), w.client.result(await w.client.submit('pay', {}, { tenant: 'other' }))]));
    await w.client.instance.ports.budgets.forgetTenant(tenant);
    restored.push((await w.client.tenants.get(tenant)).spent.usd);
  }
  expect(restored).toEqual(per === 'day' ? [1, 1, 1, 1] : [1, 1, 2, 3]);
});

it('compensation runs although the budget is spent', async () => {
  await w.client.tenants.create({ name: tenant, budget: { usd: 1 } });
  const { id, error } = await w.until(outcome({}, 'book'));
  expect(error?.code).toBe('BUDGET_SPENT');
  await w.until(w.client.result(`${id}.undo-1`));
  expect((await w.client.tenants.get(tenant)).spent).toEqual({ usd: 2 });
});
