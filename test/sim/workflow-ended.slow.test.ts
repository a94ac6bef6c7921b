// Managers announce the end of a workflow if no agent is left to do so.
import { agent, workflow } from 'muster';
import { ManualWorld } from 'muster/testing';

const wait = workflow('wait', async (_, flow) => {
  await flow.event('never');
});

it('promptly announces a cancelled workflow, with its duration', async () => {
  const world = await ManualWorld.open();
  const shop = await agent('shop', wait).start(world.client);
  const told: unknown[] = [];
  await world.until(
    world.client.subscribe('workflow.ended', (event) => {
      told.push(event);
    }),
  );
  const task = await world.client.submit(wait, {});
  await world.advance(600_000);
  expect(told).toEqual([]);
  await world.until(world.client.cancel(task.id));
  // A tenth of its age.
  await world.advance(62_000);
  expect(told).toMatchObject([{ workflow: task.id, status: 'failed' }]);
  const seconds = (told[0] as { duration_ms: number }).duration_ms / 1000;
  expect(Math.round(seconds)).toBe(600);
  await world.until(shop.stop());
  await world.close();
});
