// Tasks that wait for an agent delay no other task. Runs on virtual time.
import { capability } from 'muster';
import { delay, offer, result, useManualWorld, world } from '../worker/manual-workflows.js';

useManualWorld();

/** More than a process publishes concurrently. */
const BACKLOG = 1100;

it.each([{ route: 'least-connections' }, { assigned_to: 'absent' }] as const)(
  'starts other tasks immediately during a backlog with %j',
  async (placement) => {
    await offer(capability('page').handle(() => world.clock.now()));
    const tasks = Array.from({ length: BACKLOG }, () => ({ capability: 'render', ...placement }));
    await world.until(world.client.run({ tasks }));
    for (const route of ['least-connections', 'queue'] as const) {
      await world.advance(250);
      const since = world.clock.now();
      const { id } = await world.until(world.client.submit('page', {}, { route }));
      expect(((await result(id)) as number) - since).toBeLessThan(100);
    }
  },
);

it('dispatches a waiting task once its agent is there', async () => {
  const { id } = await world.client.submit('page', {}, { route: 'least-connections' });
  const since = world.clock.now();
  await world.advance(400);
  await offer(capability('page').handle(() => world.clock.now()));
  expect(((await result(id)) as number) - since).toBeLessThan(1000);
});

it.each(['least-connections', 'queue'] as const)(
  'does not starve a least-connections task behind more urgent tasks with the route %s',
  async (route) => {
    let started = 0;
    await offer(
      capability('page').handle(async () => {
        const ahead = started++;
        await delay(1000);
        return ahead;
      }),
    );
    await world.until(world.client.run({ tasks: Array.from({ length: 300 }, () => ({ capability: 'page', route })) }));
    const { id } = await world.until(world.client.submit('page', {}, { route: 'least-connections', priority: 'P3' }));
    expect(await result(id)).toBeLessThanOrEqual(90);
  },
);
