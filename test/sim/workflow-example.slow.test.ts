// ManualWorld with a workflow that waits for an event.
import { agent, workflow } from 'muster';
import { ManualWorld } from 'muster/testing';

const order = workflow('order', async (_, flow) => {
  const paid = await flow.event<{ card: string }>('paid', { expiresMs: 600_000 });
  return paid === undefined ? 'cancelled' : `shipped, paid by ${paid.card}`;
});

it('cancels an order that nobody pays within ten minutes', async () => {
  const world = await ManualWorld.open();
  const shop = await agent('shop', order).start(world.client);
  const [forgotten, paid] = [await world.client.submit(order, {}), await world.client.submit(order, {})];
  await world.until(world.client.workflows.send(paid, 'paid', { card: 'visa' }));
  expect(await world.until(world.client.result(paid))).toBe('shipped, paid by visa');
  expect(await world.until(world.client.result(forgotten))).toBe('cancelled'); // ten minutes later, in no time
  await world.until(shop.stop());
  await world.close();
});
