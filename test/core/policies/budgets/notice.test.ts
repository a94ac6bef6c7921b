// A request for more budget appears in the stream of the root, although a descendant asks.
import { agent, capability } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';

it.each([
  ['approve', 'raised'],
  ['refuse', 'refused'],
] as const)('shows the question, and the answer after %s', async (answer, state) => {
  const world = await ManualWorld.open();
  const { client } = world;
  const pay = capability('pay').handle(async (_, context) => (await context.reserve({ usd: 2 })).settle());
  const order = capability('order').handle((_, context) => context.subtask('pay', 'pay', {}));
  const ann = await world.until(agent('ann', [pay, order]).start(client));
  const root = await world.until(client.submit('order', {}, { budget: { usd: 1 }, onBudgetSpent: 'ask' }));
  const states: string[] = [];
  const read = async (): Promise<void> => {
    for await (const entry of client.stream(root)) {
      if (entry.type !== 'chunk') continue;
      const { type, data } = entry.data as { type: string; data: { state: string; task: string; key: string } };
      states.push(`${type} ${data.state}`);
      if (data.state !== 'waiting') continue;
      if (answer === 'approve') await client.approve(data.task, { key: data.key });
      else await client.refuse(data.task, { key: data.key, reason: 'Too expensive' });
    }
  };
  await world.until(read(), 600_000);
  expect(states).toEqual(['data-budget waiting', `data-budget ${state}`]);
  await world.until(ann.stop());
  await world.close();
});
