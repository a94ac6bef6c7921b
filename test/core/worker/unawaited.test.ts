// A forgotten `await` of a wait is reported by name, and correct code stays silent.
import { type Context, capability, type Flow, type Offer, workflow } from 'muster';
import { final, offer, outcome, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();
beforeEach(() => void jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined));

const load = async () => ({ usd: 25 });
const inFlow = (code: (flow: Flow) => unknown): Offer => workflow('job', (_, flow) => code(flow) as never);
const inHandler = (code: (context: Context) => unknown): Offer =>
  capability('job').handle((_, context) => code(context) as never);

async function run(job: Offer) {
  await offer(job);
  const id = await start('job');
  const { status, error } = await outcome(id);
  const lines: unknown[] = [];
  const read = async () => {
    for await (const line of world.client.logs(id)) lines.push(line);
  };
  await world.until(read());
  return { status, error, task: (await world.client.task(id))!, log: JSON.stringify(lines) };
}

it.each<[string, Offer]>([
  ["flow.approval('review') was never awaited", inFlow((flow) => Boolean(flow.approval('review')))],
  ["inbox.receive('mail') was never awaited", inFlow((flow) => void flow.inbox('mail').receive())],
  ["context.approval('review') was never awaited", inFlow((flow) => void flow.context.approval('review'))],
  ["context.sleep('nap') was never awaited", inHandler((context) => void context.sleep('nap', 10))],
  ["or '.catch()' to ignore the outcome", inFlow((flow) => void flow.event('cancel'))],
])('reports: %s', async (warning, job) => {
  const { status, task, log } = await run(job);
  expect(status).toBe('completed');
  expect(task.warnings).toEqual([expect.stringContaining(warning)]);
  expect(task.tool_errors).toBeUndefined();
  expect(world.warnings).toEqual(task.warnings);
  expect(log).toContain(warning);
  expect(process.emitWarning).toHaveBeenCalledWith(expect.stringContaining(warning));
});

it.each<[string, Offer]>([
  [
    'an operation that is awaited after a suspension',
    inFlow(async (flow) => {
      const order = flow.step('load', load);
      await flow.sleep('later', 60_000);
      return order;
    }),
  ],
  ['the loser of a race', inFlow((flow) => Promise.race([flow.approval('review'), flow.sleep('limit', 10)]))],
  ['an outcome that is ignored with catch()', inFlow((flow) => void flow.step('load', load).catch(() => undefined))],
  [
    'a failure before the await, and its compensation',
    inFlow(async (flow) => {
      const order = flow.step('load', load, { undo: () => undefined });
      await flow.step('pay', () => Promise.reject(final('declined')));
      return order;
    }),
  ],
])('is silent about %s', async (_, job) => {
  const { task } = await run(job);
  await world.advance(60_000);
  expect([task.warnings, world.warnings]).toEqual([undefined, []]);
});

it('the error of a step that was not awaited does not say that nothing was done', async () => {
  const { error } = await run(
    inFlow(async (flow) => {
      void flow.step('pay', () => flow.context.client.submit('receipt', {}, { timeoutMs: -1 }));
      await flow.sleep('later', 60_000);
    }),
  );
  expect(error?.message).toContain('The task is not valid');
  expect(error?.message).not.toMatch(/nothing was|send it again/i);
});

it('a promise in place of an id is named', async () => {
  const task = world.client.submit('other', {}) as never;
  const refusal = { code: 'INVALID_INPUT', message: expect.stringContaining("'await' is missing") };
  await expect(async () => world.client.result(task)).rejects.toMatchObject(refusal);
  await expect(async () => world.client.workflows.getState(task)).rejects.toMatchObject(refusal);
  await expect(world.client.submit('other', {}, { dependencies: { task } })).rejects.toMatchObject(refusal);
  expect((await run(inHandler((context) => context.result(task)))).error).toMatchObject(refusal);
});
