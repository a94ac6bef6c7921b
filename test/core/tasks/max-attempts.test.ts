// Invariant: a view of one task shows the number of attempts that applies, also before the first failure.
import { storeReader } from '../../../src/app/stores.js';
import { agent, capability } from '../../../src/index.js';
import { showTask } from '../../../src/interfaces/operations/tasks.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';

it.each([
  ['its capability', undefined, 7],
  ['its own policy, which equals the default', { max_attempts: 3 }, 3],
])('a task shows the max_attempts of %s', async (_, retry, expected) => {
  const world = await ManualWorld.open();
  const { client } = world;
  const job = capability('job', { retry: { max_attempts: 7 } }).handle(
    async (_, context) => (await context.client.task(context.id))!.max_attempts,
  );
  const ann = await world.until(agent('ann', job).start(client));
  const { id } = await world.until(client.submit('job', {}, { retry, delayMs: 1000 }));
  const waiting = await showTask.run(storeReader(client.instance), { task_id: id });
  const running = await world.until(client.result(id));
  await world.until(ann.stop());
  await world.close();
  expect([waiting.max_attempts, running]).toEqual([expected, expected]);
});
