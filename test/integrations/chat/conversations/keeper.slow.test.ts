// What managers do for conversations.
import { agent, capability } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { idsWithOpenTurns } from './model.js';
import { addAnswered, KEPT, named, newTurn } from './stored.js';

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

const storeOf = () => world.client.instance.ports.conversations;

it('runs and saves a turn that nobody reads, although another conversation fails, and deletes it when it expires', async () => {
  const store = storeOf();
  const running = await agent('ann', [capability('support').handle(() => 'done')]).start(world.client);
  await store.append(named('broken'), { ...newTurn('t0'), submission: {} }, KEPT);
  await store.append(named('lost'), newTurn('t1'), { ...KEPT, retentionMs: 60_000 });
  await addAnswered(store, named('kept'), 't2');
  await world.advance(15_000);
  expect(await store.turnOf('lost', 't1')).toMatchObject({ state: 'completed' });
  await world.advance(65_000);
  expect((await store.list({ limit: 5 })).items.map(({ id }) => id).sort()).toEqual(['broken', 'kept']);
  await world.until(running.stop());
});

it('checks a part of many waiting turns in each round, and all of them in time', async () => {
  const store = storeOf();
  const tasks = Array.from({ length: 250 }, (_, i) => `t${i}`);
  for (const task of tasks) await store.append(named(task), newTurn(task), KEPT);
  await world.advance(6000);
  for (const task of tasks) await world.client.cancel(task);
  const open: number[] = [];
  for (const _ of [1, 2, 3]) {
    await world.advance(5000);
    open.push((await idsWithOpenTurns(store)).length);
  }
  expect(open).toEqual([150, 50, 0]);
});
