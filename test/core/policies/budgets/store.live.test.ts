// Random commands on the budget store, on Redis and on the embedded server. Both must agree, and keep the store's invariants.

import { type Amounts, exact } from '../../../../src/core/policies/budgets/contract.js';
import { RedisBudgetStore } from '../../../../src/core/policies/budgets/redis-store.js';
import type { BudgetStore, StoredBudget } from '../../../../src/core/policies/budgets/store.js';
import { totalOf } from '../../../../src/core/policies/costs/rules.js';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { newStores } from '../../../support/embedded.js';
import { type LiveTasks, liveTasks } from '../../../support/live-tasks.js';
import { testSeeds } from '../../../support/seeds.js';

let live: LiveTasks;
beforeAll(async () => {
  live = await liveTasks();
});
afterAll(() => live.close());

type Command = (store: BudgetStore) => Promise<unknown>;

function draw(chance: Chance, root: string, { round, limits }: StoredBudget): Command {
  const amounts: Amounts = { usd: chance.one([0, 0.1, 0.2, 0.7, 1]), ...(chance.hit(0.4) && { constructor: 300 }) };
  const id = `r${chance.from(1, 12)}`;
  const [task, other] = [chance.one(['a', 'b']), chance.one(['a', 'b', undefined])];
  const asked = round - (chance.hit(0.2) ? 1 : 0);
  const charge = { root, task: root, capability: 'c', id: `c${chance.from(1, 60)}`, at: 0, used: amounts };
  const raised = { usd: limits.usd! + chance.one([-1, 0, 0.3, 2]), constructor: round * 1000, other: 1 };
  const offers = chance.hit(0.5) ? [{ question: `${id}?`, limits: raised, wanted: amounts, since: 1 }] : undefined;
  const reserve: Command = (store) => store.reserve(root, { id, task, token: 2 ** 50, holder: 'h', amounts });
  return chance.one<Command>([
    reserve,
    reserve,
    reserve,
    reserve,
    (store) => store.spend(charge, id),
    (store) => store.release(root, [id, 'r1']),
    (store) => store.raise(root, raised),
    (store) => store.raise(root, raised, asked),
    (store) => store.open(root, { usd: 99 }, 'ask'),
    chance.hit(0.2) ? (store) => store.open(root, { usd: 3, constructor: 1000 }, 'ask', asked) : reserve,
    chance.hit(0.3) ? (store) => store.refuse(root, asked, 'no') : reserve,
    (store) => store.ask(root, { task, round: asked, replaces: other, offers }),
  ]);
}

it.each(testSeeds(6))('agree on random commands, and never reserve beyond a limit (seed %i)', async (seed) => {
  const [redis, memory] = [new RedisBudgetStore(live.redis, live.keys), newStores().budgets];
  const chance = Chance.of(seed, 'budget');
  const root = `root-${seed}`;
  const fits = new Set<unknown>();
  for (const store of [redis, memory]) await store.open(root, { usd: 2, constructor: 1000 }, seed % 2 ? 'ask' : 'fail');
  for (let step = 0; step < 300; step++) {
    const before = (await memory.find(root))!;
    const command = draw(chance, root, before);
    const answer = await command(redis);
    expect(JSON.parse(JSON.stringify([answer]))).toEqual(JSON.parse(JSON.stringify([await command(memory)])));
    fits.add(answer);
    const budget = (await redis.find(root))!;
    expect(new Map(Object.entries(budget.reserved))).toEqual(
      new Map(Object.entries((await memory.find(root))!.reserved)),
    );
    const reserved = budget.reserved.usd ?? 0;
    const open = await redis.reservations(root, 100);
    expect(reserved).toBeCloseTo(totalOf(open.map(({ amounts }) => ({ used: amounts }))).usd ?? 0, 10);
    if (reserved > (before.reserved.usd ?? 0))
      expect(exact(reserved + (budget.spent.usd ?? 0))).toBeLessThanOrEqual(budget.limits.usd!);
  }
  expect(fits).toContain('granted');
});

it('keeps the reservations at least as long as the budget that counts them', async () => {
  const store = new RedisBudgetStore(live.redis, live.keys);
  await store.open('kept', { usd: 1 });
  const reservation = { id: 'r', task: 'kept', token: 1, holder: 'h', amounts: { usd: 1 } };
  expect(await store.reserve('kept', reservation)).toBe('granted');
  expect(await store.reserve('kept', { ...reservation, id: 'other' })).toBe('blocked');
  expect(await store.reserve('kept', { ...reservation, id: 'other', amounts: { usd: 1.5 } })).toBe('spent');
  const key = live.keys.budgetReservations('kept');
  expect(await live.redis.pttl(key)).toBeGreaterThan(await live.redis.pttl(live.keys.budget('kept')));
  await store.release('kept', ['r']);
  expect(await live.redis.exists(key)).toBe(0);
});
