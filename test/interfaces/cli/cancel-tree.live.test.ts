// `muster task cancel` with and without --tree, and `muster workflow cancel`.

import { workflow } from '../../../src/core/runtime/agent/workflow/workflow.js';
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

it('says how many descendants continue, and cancels them with --tree', async () => {
  const [env, id] = [environmentOf(w), await started()];
  const plain = await muster(['task', 'cancel', id], env);
  expect(plain.out).toContain(`${id} cancelled\n3 descendants continue. Run 'muster task cancel ${id} --tree'`);
  expect(await muster(['task', 'cancel', id, '--tree'], env)).toMatchObject({
    code: 0,
    out: `3 descendants of ${id} cancelled; the task is already cancelled\n`,
  });
});

it('counts the tasks of a run and their descendants separately', async () => {
  const [env, id] = [environmentOf(w), await started()];
  const { document } = await json(['task', 'cancel', id, '--run'], env);
  expect(document).toEqual({ run: id, cancelled: 1, descendants: 3 });
});

it('cancels a workflow with its tasks, and lets its compensation run', async () => {
  const [env, id] = [environmentOf(w), await started()];
  const { document } = await json(['workflow', 'cancel', id], env);
  expect(document).toEqual({ id, cancelled: true, state: 'cancelled', descendants: 3 });
  expect(await w.client.result(`${id}.undo-1`)).toEqual({ undone: ['reserve'] });
  expect((await muster(['workflow', 'cancel', 'missing'], env)).code).toBe(3);
});
