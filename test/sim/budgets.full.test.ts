// 1,000 concurrent tasks reserve before they spend, while agents are killed and calls to the store are lost. Invariants:
// spent plus reserved never exceeds the limit, and no reservation is left to block the rest of the budget.

import type { Client } from '../../src/app/client/client.js';
import type { OnBudgetSpent } from '../../src/core/policies/budgets/contract.js';
import type { StoredBudget } from '../../src/core/policies/budgets/store.js';
import { tenantBudget } from '../../src/core/policies/budgets/tenant.js';
import { capability } from '../../src/core/worker/capability.js';
import { drawFaults } from '../../src/interfaces/testing/simulation/faults.js';
import type { Self } from '../../src/interfaces/testing/simulation/fleet.js';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import { type Operation, simulate } from '../../src/interfaces/testing/simulation/simulate.js';

const SEEDS = Number(process.env.MUSTER_SIM_SEEDS ?? 2);
const AGENTS = ['agent-1', 'agent-2', 'agent-3', 'agent-4'];
const TASKS = 1000;
const LIMIT = 300;

/** With `tenant`, the limit is that tenant's, and the tree has no budget. */
async function play(seed: number, on_budget_spent: OnBudgetSpent, more: readonly Operation[] = [], tenant?: string) {
  const chance = Chance.of(seed, 'budgets');
  const seen = { overshoot: 0, budget: undefined as StoredBudget | undefined };
  const started = new Set<string>();
  const observe = async ({ instance }: Client): Promise<void> => {
    const budget = (await instance.ports.budgets.find(tenant ? tenantBudget(tenant) : 'run'))!;
    const { spent, reserved, limits } = budget;
    seen.overshoot = Math.max(seen.overshoot, spent.usd! + (reserved.usd ?? 0) - limits.usd!);
    if (spent.usd! >= (seen.budget?.spent.usd ?? 0)) seen.budget = budget;
  };
  const offers = (self: Self) => [
    capability('pay').handle(async (_, context) => {
      started.add(context.id);
      const reservation = await context.reserve({ usd: 2 }).catch(async (error) => {
        // The last charge may be the reservation of a lost agent, which no handler settles.
        if (error.code === 'BUDGET_SPENT' && seen.budget?.spent.usd !== LIMIT - 1) await observe(context.client);
        throw error;
      });
      await self.sleep(chance.from(500, 3000));
      await reservation.settle({ usd: 1 });
      await observe(context.client);
    }),
  ];
  const tasks = Array.from({ length: TASKS }, (_, n) => ({ key: `t${n}`, capability: 'pay', tenant }));
  const budget = { usd: LIMIT };
  const perform = async (client: Client) => {
    if (tenant !== undefined) await client.tenants.create({ name: tenant, budget });
    return (await client.run({ id: 'run', ...(tenant === undefined && { budget, on_budget_spent }), tasks })).tasks;
  };
  const kinds = ['kill', 'vanish', 'lose_answers', 'lose_calls'] as const;
  const faults = drawFaults(chance, { count: 4, untilMs: 6000, kinds, targets: AGENTS });
  const { violations } = await simulate({
    seed,
    agents: AGENTS.map((id) => ({ id, offers, options: { concurrency: TASKS / AGENTS.length } })),
    operations: [{ id: 'run', at: 500, client: 1, text: 'submits the run', perform }, ...more],
    faults: [
      { at: 1500, do: 'kill', who: 'agent-1', ms: 1000 },
      ...faults.map((one) => ({ ...one, at: one.at + 1000 })),
    ],
    latency: { share: 1, mostMs: 20 },
    drainMs: 300_000,
  });
  expect(violations).toEqual([]);
  expect(started.size).toBeGreaterThan(TASKS * 0.7);
  expect(seen.overshoot).toBe(0);
  return { spent: seen.budget!.spent.usd! };
}

const seeds = Array.from({ length: SEEDS }, (_, n) => n + 1);

it.each(seeds)('uses the budget up, and never exceeds it (seed %i)', async (seed) => {
  // The last dollar does not cover a reservation.
  expect((await play(seed, 'fail')).spent).toBe(LIMIT - 1);
});

it.each(seeds.slice(0, Math.ceil(SEEDS / 2)))(
  "uses a tenant's budget up, and never exceeds it (seed %i)",
  async (seed) => {
    expect((await play(seed, 'fail', [], 'acme')).spent).toBe(LIMIT - 1);
  },
);

it.each(seeds)('finishes all tasks through approvals, of which at most one is open (seed %i)', async (seed) => {
  const open: number[] = [];
  const approve = async (client: Client): Promise<string[]> => {
    const approvals = await client.approvals();
    open.push(approvals.length);
    for (const { task } of approvals) await client.approve(task);
    return [];
  };
  const checks = Array.from({ length: 40 }, (_, n) => ({
    id: `check-${n}`,
    at: 3000 * (n + 1),
    client: 1,
    text: 'approves',
    perform: approve,
  }));
  expect((await play(seed, 'ask', checks)).spent).toBeGreaterThanOrEqual(TASKS);
  expect(Math.max(...open)).toBe(1);
});
