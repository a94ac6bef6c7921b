// Random commands on the budget of a tenant, in Redis and in memory, while days and months pass. Both must agree.

import type { Stores } from '../../../../src/app/stores.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { exact } from '../../../../src/core/policies/budgets/contract.js';
import { RedisBudgetStore } from '../../../../src/core/policies/budgets/redis-store.js';
import { periodOf, tenantBudget } from '../../../../src/core/policies/budgets/tenant.js';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { RedisTenantStore } from '../../../../src/modules/tenancy/tenants/redis-store.js';
import { embeddedRedis } from '../../../support/embedded.js';
import { type LiveTasks, liveTasks } from '../../../support/live-tasks.js';
import { testSeeds } from '../../../support/seeds.js';

let live: LiveTasks;
beforeEach(async () => {
  live = await liveTasks();
});
afterEach(() => live.close());

type Command = (stores: Pick<Stores, 'budgets' | 'tenants'>) => Promise<unknown>;

const tenant = 'eu:Acme';
const id = tenantBudget(tenant);

function draw(chance: Chance, step: number, at: number): Command {
  const amounts = { usd: chance.one([0.1, 0.2, 0.7, 1]), ...(chance.hit(0.4) && { constructor: 300 }) };
  const held = `r${chance.from(1, 6)}`;
  const charge = { root: 'r', task: 't', capability: 'c', tenant, id: `${at}-${chance.from(1, 9)}`, at, used: amounts };
  const per = chance.one(['day', 'month'] as const);
  const budget = { usd: chance.one([1, 3, 8]), ...(chance.hit(0.5) && { constructor: 2000 }) };
  const record = { name: tenant, budget, per, on_budget_spent: 'fail', created_at: '', created_by: '' } as const;
  const reserve: Command = ({ budgets }) =>
    budgets.reserve(id, { id: held, task: 't', token: 1, holder: 'h', amounts });
  const spend: Command = ({ budgets }) => budgets.spendOfTenant(charge, held);
  return chance.one<Command>([
    ...[reserve, reserve, reserve, reserve, spend, spend],
    ({ budgets }) => budgets.release(id, [held]),
    async ({ budgets, tenants }) => [
      await tenants.swap(tenant, await tenants.find(tenant), step % 9 === 0 ? undefined : record),
      await budgets.renewTenant(tenant),
    ],
    async ({ budgets }) => {
      const { round, tenant: period } = (await budgets.find(id))!;
      return [await budgets.stopTenant(tenant, round - (step % 2), period!.resetsAt), await budgets.stoppedTenants(9)];
    },
    ({ budgets }) => budgets.restoreTenant(tenant, periodOf(per, at), amounts, `process ${step}`),
    chance.hit(0.1) ? ({ budgets }) => budgets.forgetTenant(tenant) : reserve,
  ]);
}

it.each(testSeeds(3))('agree on random commands, and never reserve beyond a limit (seed %i)', async (seed) => {
  const clock = new ManualClock();
  const embedded = embeddedRedis();
  const memory = {
    budgets: new RedisBudgetStore(embedded, live.keys, { clock }),
    tenants: new RedisTenantStore(embedded, live.keys),
  };
  const budgets = new RedisBudgetStore(live.redis, live.keys, { clock });
  const redis = { budgets, tenants: new RedisTenantStore(live.redis, live.keys) };
  const chance = Chance.of(seed, 'tenant');
  const plain = (value: unknown) => JSON.parse(JSON.stringify([value]));
  const fits = new Set<unknown>();
  for (let step = 1; step <= 400; step++) {
    if (chance.hit(0.05)) clock.advance(chance.one([1, 1, 20]) * 86_400_000);
    const before = (await budgets.find(id))!;
    const command = draw(chance, step, clock.now());
    const answer = await command(redis);
    expect(plain(answer)).toEqual(plain(await command(memory)));
    fits.add(answer);
    const after = (await budgets.find(id))!;
    expect(plain(after)).toEqual(plain(await memory.budgets.find(id)));
    const { spent, reserved, limits } = after;
    if ((reserved.usd ?? 0) > (before.reserved.usd ?? 0))
      expect(exact(reserved.usd! + (spent.usd ?? 0))).toBeLessThanOrEqual(limits.usd ?? Number.POSITIVE_INFINITY);
  }
  expect([...fits]).toEqual(expect.arrayContaining(['granted', 'blocked', 'spent']));
  // Two days and two months, of two units each, and what restoreTenant() has added since the last charge.
  const fields = await live.redis.hkeys(live.keys.budget(id));
  expect(fields.filter((field) => field.startsWith('used:')).length).toBeLessThanOrEqual(12);
});
