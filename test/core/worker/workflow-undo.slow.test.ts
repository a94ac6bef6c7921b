// What an `undo` function can use.
import { capability, workflow } from 'muster';
import { final, HOUR, offer, outcome, replay, result, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

it.each(['subtask', 'subtasks', 'once'])('gives each undo its own keys for %s', async (how) => {
  const refunded: unknown[] = [];
  let isBroken = true;
  await offer(
    capability('refund').handle((input) => refunded.push((input as { n: number }).n)),
    workflow('order', async (_, flow) => {
      for (const n of [1, 2, 3])
        await flow.step(`charge ${n}`, () => n, {
          undo: async (_charge, context) => {
            if (how === 'subtask') await context.subtask('refund', 'refund', { n });
            if (how === 'subtasks') await context.subtasks('refund', 'refund', [{ n }]);
            if (how === 'once') await context.once('refund', () => refunded.push(n));
            if (isBroken && n > 1) throw final('the ledger is down');
          },
        });
      throw final('no');
    }),
  );
  const undoTask = `${await start('order')}.undo-1`;
  expect(await outcome(undoTask)).toMatchObject({ error: { code: 'UNDO_INCOMPLETE' } });
  isBroken = false;
  await replay(undoTask);
  await result(undoTask);
  expect(refunded).toEqual([3, 2, 1]);
});

it('refuses a step of the workflow within an undo, and undoes the other steps', async () => {
  const undone: string[] = [];
  await offer(
    workflow('order', async (_, flow) => {
      await flow.step('book', () => 1, { undo: () => undone.push('book') });
      await flow.step('charge', () => 1, { undo: () => flow.task('refund', 'refund') });
      throw final('no');
    }),
  );
  const { error } = await outcome(`${await start('order')}.undo-1`);
  expect([error!.message, undone]).toEqual([expect.stringContaining("'undo' cannot begin a step"), ['book']]);
});

it('sees the key and the dependencies of the workflow', async () => {
  const removed: unknown[] = [];
  await offer(
    capability('build').handle(() => 'v7'),
    workflow('deploy', async (_, { context, step }) => {
      const [build] = Object.values(await context.dependencies());
      await step('roll out', () => 1, { undo: () => removed.push(build, context.key) });
      throw final('no');
    }),
  );
  const build = await world.client.submit('build', {}, { key: 'build' });
  await start('deploy', {}, { after: [build.id], key: 'eu' });
  await world.advance(HOUR);
  expect(removed).toEqual(['v7', 'eu']);
});

it('is retried by the policy that the workflow was submitted with', async () => {
  let calls = 0;
  await offer(
    workflow('order', async (_, flow) => {
      await flow.step('charge', () => 1, { undo: () => (++calls < 8 ? Promise.reject(new Error('busy')) : 1) });
      throw final('no');
    }),
  );
  const id = await start('order', {}, { retry: { max_attempts: 10 } });
  expect(await result(`${id}.undo-1`)).toEqual({ undone: ['charge'] });
});

it('takes the results of all its dead subtasks that were replayed', async () => {
  const dead: string[] = [];
  await offer(
    capability('refund').handle((_, { id }) => (dead.includes(id) ? 1 : dead.push(id) && Promise.reject(final('no')))),
    workflow('order', async (_, flow) => {
      for (const n of [1, 2, 3])
        await flow.step(`charge ${n}`, () => n, { undo: (_, context) => context.subtask('refund', 'refund', { n }) });
      throw final('no');
    }),
  );
  const undoTask = `${await start('order')}.undo-1`;
  await outcome(undoTask);
  for (const id of [...dead, undoTask]) await replay(id);
  expect(await result(undoTask)).toEqual({ undone: ['charge 3', 'charge 2', 'charge 1'] });
});

it('reports a step that was interrupted while it waited for a subtask', async () => {
  await offer(
    capability('charge').handle((_, context) => context.sleep('work', 60_000)),
    workflow('order', (_, { step, context }) =>
      step('pay', () => context.subtask('charge', 'charge'), { undo: () => 1 }),
    ),
  );
  const id = await start('order');
  await world.until(world.client.cancel(id));
  const { error } = await outcome(`${id}.undo-1`);
  expect(error).toMatchObject({
    code: 'UNDO_INCOMPLETE',
    message: expect.stringContaining("'pay' (It was interrupted"),
  });
});
