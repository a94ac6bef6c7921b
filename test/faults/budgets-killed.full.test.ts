// 1,000 concurrent tasks in several processes reserve before they spend, and an agent is killed with open reservations.
import { eventually } from '../support/eventually.js';
import { type World, world } from '../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w.close());

it('uses the budget up without exceeding it, including what the dead agent had reserved', async () => {
  const { client } = w;
  const LIMIT = 300;
  await w.manager();
  const doomed = await w.spawnAgent('doomed', { options: { concurrency: 100 } });
  await Promise.all(['a', 'b', 'c'].map((id) => w.spawnAgent(id, { can: ['pay'], options: { concurrency: 300 } })));
  const held = Array.from({ length: 100 }, (_, n) => ({
    key: `held${n}`,
    capability: 'work',
    parameters: { pays: 1, untilStopped: true },
  }));
  const run = await client.run({ budget: { usd: LIMIT }, tasks: held });
  const reserved = () => w.seen('task.progressed', { note: 'reserved' }).length;
  await eventually(reserved, (count) => count === 100);

  const others = Array.from({ length: 900 }, (_, n) => ({
    key: `t${n}`,
    capability: 'pay',
    parameters: { pays: 1, ms: 300 },
  }));
  const origin = {
    traceparent: (await client.task(run.tasks[0]!))!.traceparent!,
    root: run.id,
    hops: 1,
    budgeted: true,
  };
  const rest = await client.onBehalfOf(origin).run({ tasks: others });
  let most = 0;
  const untilSpent = (usd: number) =>
    eventually(
      () => client.instance.ports.budgets.find(run.id),
      (budget) => {
        most = Math.max(most, (budget!.spent.usd ?? 0) + (budget!.reserved.usd ?? 0));
        return (budget!.spent.usd ?? 0) >= usd;
      },
      { everyMs: 5 },
    );
  await untilSpent(200);
  await eventually(
    () => w.seen('task.started').length,
    (count) => count === 1000,
  );
  await doomed.kill();
  await untilSpent(LIMIT);
  expect(await client.runOutcome(rest)).toMatchObject({ status: 'failed' });
  // The dead agent's reservations are charged as estimates, so no other task gets them.
  expect(await client.runState(rest.id)).toMatchObject({ done: 900, failed: 700 });
  expect([most, reserved()]).toEqual([LIMIT, 300]);
  const budget = await client.budgets.get(run);
  expect([budget.spent, budget.reserved]).toEqual([{ usd: LIMIT }, {}]);
});
