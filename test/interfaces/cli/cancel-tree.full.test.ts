// `muster task cancel` and `muster workflow cancel`.

import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';
import { environmentOf, json, muster } from './terminal.js';

jest.setTimeout(90_000);

let w: World;
beforeAll(async () => {
  w = await world();
  await w.manager();
  const fan = workflow('fan', async (_, flow) => {
    await flow.step('reserve', () => 1, { undo: () => undefined });
    await Promise.all(['a', 'b', 'c'].map((key) => flow.task(key, 'unoffered', {})));
  });
  await w.join('fanner', [fan]);
});
afterAll(() => w.close());

/** A workflow that waits for three queued tasks, and has a compensation task. */
async function started(): Promise<string> {
  const { id } = await w.client.submit('fan', {});
  await eventually(
    () => w.client.instance.ports.tasks.treeTasks(id, { limit: 10 }),
    ({ tasks }) => tasks.length === 5,
  );
  return id;
}

it.each([[[]], [['--tree']]])('cancels a task with its descendants, given %j', async (flags) => {
  const [env, id] = [environmentOf(w), await started()];
  expect(await muster(['task', 'cancel', id, ...flags], env)).toMatchObject({
    code: 0,
    out: `${id} and 3 descendants cancelled\n`,
  });
});

it('counts the tasks of a run and their descendants separately', async () => {
  const [env, id] = [environmentOf(w), await started()];
  const { document } = await json(['task', 'cancel', id, '--run'], env);
  expect(document).toEqual({ run: id, cancelled: 1, descendants: 3 });
});

it('names a run, changes its priority and cancels it by its id', async () => {
  const env = environmentOf(w);
  const { id } = await w.client.run({
    name: 'Upgrade mobile',
    tasks: [{ capability: 'idle' }, { capability: 'idle' }],
  });
  expect((await muster(['runs'], env)).out).toContain('Upgrade mobile');
  expect((await muster(['task', 'priority', id, 'P0'], env)).out).toBe(`${id} is P0; it was P2\n`);
  expect((await muster(['task', 'show', id], env)).out).toContain('Upgrade mobile  P0');
  expect((await json(['task', 'cancel', id, '--yes'], env)).document).toEqual({ run: id, cancelled: 2 });
});

it('cancels a workflow with its tasks, and lets its compensation run', async () => {
  const [env, id] = [environmentOf(w), await started()];
  const { document } = await json(['workflow', 'cancel', id], env);
  expect(document).toEqual({ id, cancelled: true, state: 'cancelled', descendants: 3 });
  expect(await w.client.result(`${id}.undo-1`)).toEqual({ undone: ['reserve'] });
  expect((await muster(['workflow', 'cancel', 'missing'], env)).code).toBe(3);
});
