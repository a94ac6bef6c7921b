// Valid parameters that take twenty times their size when parsed fit into the heap of the Compose file.
// As an administrator: the test concerns memory, and one environment serves the manager and the commands.
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { environmentOf, json, muster, start } from './terminal.js';

const TASKS = 20;

let w: World;
beforeAll(async () => {
  w = await world();
});
afterAll(() => w.close());

it('publishes the dead letters of dense tasks, and lists and searches the tasks', async () => {
  const env = { ...environmentOf(w), NODE_OPTIONS: '--max-old-space-size=256' };
  const fail = () => Promise.reject(Object.assign(new Error('It failed.'), { retryable: false }));
  await w.join('ann', [capability('dense').handle(fail)]);
  for (let n = 0; n < TASKS; n++)
    await w.client.outcome(await w.client.submit('dense', { rows: Array(330_000).fill({}) }));

  const manager = start(['manager'], env, null);
  try {
    await eventually(
      () => w.client.instance.ports.letters.count(),
      (count) => count === TASKS,
    );
  } finally {
    manager.child.kill();
  }
  expect((await muster(['task', 'list'], env)).out.match(/dense/g)).toHaveLength(TASKS);
  expect((await muster(['search'], env)).out.match(/dense/g)).toHaveLength(TASKS);
  const listed = await json(['task', 'list', '--limit', '8'], env);
  expect(listed.document.map(({ parameters }: { parameters: { rows: unknown[] } }) => parameters.rows.length)).toEqual(
    Array(8).fill(330_000),
  );
}, 240_000);
