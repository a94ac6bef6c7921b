// A key of a handler's wait stands for one piece of work.
import { type Context, capability } from 'muster';
import { offer, result, start, useManualWorld } from './manual-workflows.js';

useManualWorld();

async function twice(call: (context: Context, n: number) => Promise<unknown>): Promise<unknown> {
  const job = capability('job').handle(async (_, context) => [await call(context, 1), await call(context, 2)]);
  await offer(
    job,
    capability('echo').handle((input) => input),
  );
  return result(await start('job'));
}

it.each<[string, (context: Context, n: number) => Promise<unknown>]>([
  ['subtask', ({ subtask }, n) => subtask('a', 'echo', { n })],
  ['subtasks', ({ subtasks }, n) => subtasks('a', 'echo', [{ n }])],
  ['sleep', ({ sleep }) => sleep('a', 60_000)],
])('refuses a key of %s() that would drop work', async (method, call) => {
  await expect(twice(call)).rejects.toThrow(`Give each call its own key, such as context.${method}(`);
});

it('gives an equal subtask the first result', async () => {
  expect(await twice(({ subtask }) => subtask('a', 'echo', { n: 1 }))).toEqual([{ n: 1 }, { n: 1 }]);
});
