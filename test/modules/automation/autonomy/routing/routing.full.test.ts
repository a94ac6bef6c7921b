// Outcome-based routing on real servers: evaluated, then enabled, then disabled by an operator.
import { capability } from '../../../../../src/core/worker/capability.js';
import { environmentOf, muster } from '../../../../interfaces/cli/terminal.js';
import { eventually } from '../../../../support/eventually.js';
import { type World, world } from '../../../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world();
  await w.manager();
});
afterEach(() => w.close());

it('routes tasks to the better agent once that has proved beneficial', async () => {
  const work = capability('work').handle(async (_, { agent }) => {
    // This delay is under test: one agent is slower.
    if (agent === 'slow') await new Promise((resolve) => setTimeout(resolve, 200));
    return agent;
  });
  for (const id of ['slow', 'quick']) await w.join(id, work, { concurrency: 100 });
  const ended = async (count: number): Promise<string[]> => {
    const tasks = await Promise.all(
      Array.from({ length: count }, () => w.client.submit('work', {}, { route: 'least-connections' })),
    );
    return Promise.all(tasks.map((task) => w.client.result(task) as Promise<string>));
  };
  const compared = () => w.client.autonomy.routing();
  while (w.seen('routing.changed').length === 0) {
    await ended(90);
    // A manager checks every two seconds.
    await eventually(
      () => w.redis.hlen(`${w.prefix}:chosen:work`),
      (left) => left === 0,
      { withinMs: 30_000 },
    );
  }
  expect((await ended(50)).filter((agent) => agent === 'quick').length).toBeGreaterThan(30);
  const settings = environmentOf(w);
  expect((await muster(['autonomy', 'routing'], settings)).out).toMatch(/work +auto/);
  expect((await muster(['autonomy', 'route', 'work', '--mode', 'off'], settings)).code).toBe(0);
  await eventually(compared, ([now]) => now?.mode === 'off' && !now.used);
  await eventually(
    () => w.redis.get(`${w.prefix}:learned:work`),
    (text) => text === 'off',
  );
}, 180_000);
