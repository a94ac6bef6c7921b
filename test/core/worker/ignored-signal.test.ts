// What waits for a handler that ignores its signal. On virtual time.
import { agent, capability } from 'muster';
import { ManualWorld } from 'muster/testing';

let world: ManualWorld;
let seen: string[];
beforeEach(async () => {
  world = await ManualWorld.open();
  seen = [];
});
afterEach(() => world.close());

async function write(name: unknown): Promise<void> {
  seen.push(`${name} begins`);
  await world.sleep(90_000);
  seen.push(`${name} ends`);
}

it('the next task of an order key waits for the handler of a cancelled one', async () => {
  await agent('ann', capability('write').handle(write), { concurrency: 2 }).start(world.client);
  const first = await world.client.submit('write', 'old', { orderKey: 'a' });
  await world.client.submit('write', 'new', { orderKey: 'a' });
  await world.advance(1000);
  await world.until(world.client.cancel(first));
  await world.advance(200_000);
  expect(seen).toEqual(['old begins', 'old ends', 'new begins', 'new ends']);
});

it('a retry after a timeout waits for a running once()', async () => {
  const pay = capability('pay').handle((_, context) => context.once('pay', () => write('payment')));
  await agent('ann', pay, { concurrency: 2 }).start(world.client);
  await world.client.submit('pay', {}, { timeoutMs: 1000 });
  await world.advance(200_000);
  expect(seen).toEqual(['payment begins', 'payment ends']);
});
