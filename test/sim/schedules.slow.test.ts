// Scheduled and delayed tasks, on a manual clock.
import { agent, capability } from '../../src/index.js';
import { ManualWorld } from '../../src/interfaces/testing/index.js';

it('a schedule that is re-added at every start still fires, changed or not', async () => {
  const world = await ManualWorld.open();
  const { schedules } = world.client;
  const runs: unknown[] = [];
  const cleaner = await agent(
    'cleaner',
    capability('clean-up').handle((input) => void runs.push(input)),
  ).start(world.client);
  const add = (every_ms: number, release: number) => {
    const task = { capability: 'clean-up', parameters: { release } };
    return world.until(schedules.add({ name: 'clean-up', every_ms, task }, { replace: true }));
  };
  const first = await add(3000, 0);
  await world.advance(1000);
  expect(await add(3000, 0)).toEqual(first);
  for (let release = 1; release <= 8; release++) {
    await add(3000, release);
    await world.advance(1500);
  }
  expect(runs).toEqual([{ release: 2 }, { release: 4 }, { release: 6 }, { release: 8 }]);
  // A changed interval starts again from now.
  const other = await add(60_000, 9);
  expect(Date.parse(other.next_at!) - Date.parse(other.updated_at)).toBeGreaterThan(55_000);
  await world.until(cleaner.stop());
  await world.close();
});

it("delayed tasks start when they are due, not at a manager's next poll", async () => {
  const world = await ManualWorld.open();
  const { client, clock } = world;
  const lateMs: number[] = [];
  const work = capability('work').handle((due) => void lateMs.push(clock.now() - (due as number)));
  const worker = await agent('worker', work).start(client);
  for (const ms of [230, 377, 640, 1051]) {
    const due = clock.now() + ms;
    await world.until(client.submit('work', due, { notBefore: new Date(due) }));
  }
  await world.advance(2000);
  expect(lateMs).toHaveLength(4);
  expect(Math.max(...lateMs)).toBeLessThan(20);
  await world.until(worker.stop());
  await world.close();
});
