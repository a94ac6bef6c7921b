// Workflows that wait for approvals, with default breakers, while steps fail transiently and agents are killed.
import { eventually } from '../support/eventually.js';
import { type World, world } from '../support/world.js';

const WORKFLOWS = 150;

let w: World;
beforeEach(async () => {
  w = await world();
  await w.manager();
});
afterEach(() => w.close());

it('open no breaker, although none has completed yet, and all finish', async () => {
  const spawn = (id: string) => w.spawnAgent(id, { can: ['release'], options: { concurrency: 8 } });
  const [ann, ben] = await Promise.all([spawn('ann'), spawn('ben')]);
  const options = { retry: { base_ms: 100, max_attempts: 10 } };
  const submit = (_: unknown, n: number) => w.client.submit('release', { failsOnce: n % 4 === 0 }, options);
  const tasks = await Promise.all(Array.from({ length: WORKFLOWS }, submit));
  await w.until('task.suspended', { task: tasks[WORKFLOWS / 3]!.id });
  await Promise.all([ann.kill(), spawn('cid')]);
  await eventually(
    () => w.client.approvals({ limit: WORKFLOWS }),
    (approvals) => approvals.length === WORKFLOWS,
  );
  expect(w.seen('breaker.opened')).toEqual([]);

  await Promise.all([...tasks.map((task) => w.client.approve(task)), ben.kill()]);
  expect(await Promise.all(tasks.map((task) => w.client.result(task)))).toEqual(Array(WORKFLOWS).fill('released'));
  expect(w.seen('breaker.opened')).toEqual([]);
});
