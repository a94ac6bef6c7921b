// With PostgreSQL, budgets and costs survive the loss of Redis, and leave Redis with their tasks.
import { capability, workflow } from 'muster';
import { keysFor } from '../../../src/app/catalog.js';
import { RedisBudgetStore } from '../../../src/core/policies/budgets/redis-store.js';
import { deleteKeys } from '../../support/delete-keys.js';
import { eventually } from '../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { type World, world } from '../../support/world.js';
import { aCharge } from '../policies/costs/store.suite.js';

jest.setTimeout(60_000);

describeWithPostgres('with PostgreSQL', () => {
  let w: World;
  afterEach(() => w.close());

  it.each(['all data', 'the latest writes'])(
    'a workflow keeps its spending and its raise if Redis loses %s',
    async (lost) => {
      w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
      let paid = 0;
      const research = workflow('research', async (_, flow) => {
        for (let n = 1; n <= 20; n++) {
          await flow.step(`call ${n}`, async () => {
            const held = await flow.context.reserve({ usd: 1 });
            paid += 1;
            await held.settle();
          });
          if (n === 3) await flow.approval('continue');
        }
      });
      const ann = await w.join('ann', research);
      const task = await w.client.submit('research', {}, { budget: { usd: 4 }, tenant: 'acme' });
      await w.until('task.suspended', { task: task.id });
      await w.client.budgets.raise(task, { usd: 6 }, { by: 'bea' });
      await ann.stop();

      if (lost === 'all data') await deleteKeys(w.redis, `${w.keyPrefix}:`);
      else await w.redis.hset(keysFor(w.keyPrefix).budget(task.id), { 'most:usd': 4, 'spent:usd': 1, round: 0 });
      await w.manager();
      await eventually(
        () => w.client.budgets.get(task),
        ({ spent, limits }) => spent.usd === 3 && limits.usd === 6,
      );
      await w.join('bob', research);
      await eventually(
        () => w.client.approve(task, { by: 'al' }),
        (isApproved) => isApproved,
      );
      expect(await w.client.outcome(task)).toMatchObject({ status: 'dead' });
      expect(paid).toBe(6);
      for (const scope of [{}, { root: task }])
        expect((await w.client.costs({ by: 'tenant', ...scope })).items).toEqual([{ key: 'acme', cost: { usd: 6 } }]);
      const decisions = await w.client.instance.ports.journal.read({ limit: 9, filter: { tenant: 'acme' } });
      expect(decisions.map(({ actor }) => actor)).toEqual(['bea', 'al']);
    },
  );

  it('the budget and costs of a tree leave Redis with its last task, and remain readable', async () => {
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl(), MUSTER_RETENTION_MS: 1000 } });
    const { client } = w;
    await w.join('ann', [
      capability('pay').handle((_, context) => context.spend({ usd: 1 })),
      capability('start').handle(async (_, context) => {
        await context.spend({ usd: 2 });
        return (await context.client.submit('pay', {}, { detached: true, requiresApproval: true })).id;
      }),
    ]);
    const [root, upgraded] = [await client.submit('start', {}, { budget: { usd: 9 } }), await client.submit('pay', {})];
    await new RedisBudgetStore(w.redis, keysFor(w.keyPrefix)).spend(aCharge({ root: upgraded.id, task: upgraded.id }));
    const child = (await client.result(root)) as string;
    await client.result(upgraded);
    const { tasks } = client.instance.ports;
    const expired = (ids: string[]) =>
      eventually(
        () => tasks.expire(100).then(() => tasks.missing(ids)),
        (missing) => missing.length === ids.length,
      );
    const keysOf = (id: string) => w.redis.keys(`${w.keyPrefix}:budget:*{${id}}`);

    await expired([root.id, upgraded.id]);
    expect(await keysOf(root.id)).not.toEqual([]);
    await client.approve(child);
    await expired([child]);
    expect(await keysOf(root.id)).toEqual([]);
    expect((await client.costs({ root })).total).toEqual({ usd: 3 });
    expect(await client.budgets.get(root)).toMatchObject({ limits: { usd: 9 }, spent: { usd: 3 } });
    expect((await client.costs({ root: upgraded })).total).toEqual({ usd: 2 });
  });
});
