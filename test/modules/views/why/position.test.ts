// The tasks that `why` counts as ahead of a queued task.
import { workflow } from '../../../../src/index.js';
import { offer, stopAgents, useManualWorld, why, world } from '../../../core/worker/manual-workflows.js';

useManualWorld();

async function submit(count: number, input: { naps: boolean }): Promise<string[]> {
  const tasks = Array.from({ length: count }, () => world.client.submit('nap', input));
  return (await world.until(Promise.all(tasks))).map(({ id }) => id);
}

it('puts started tasks before new ones that became ready earlier', async () => {
  const napping = workflow('nap', async ({ naps }: { naps: boolean }, flow) => {
    if (naps) await flow.sleep('rest', 10_000);
  });
  await offer(napping);
  const started = await submit(3, { naps: true });
  await world.advance(3000);
  await stopAgents();
  const fresh = await submit(5, { naps: false });
  await world.advance(9000);
  const ahead = [];
  for (const id of [...started, ...fresh]) ahead.push((await why(id)).facts.ahead_total);
  expect(ahead).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
});
