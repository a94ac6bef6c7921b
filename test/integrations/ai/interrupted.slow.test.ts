// Every model call and tool call leaves a row in the timeline, however its attempt ends.
import { generateText, stepCountIs, streamText } from 'ai';
import { type Context, workflow } from 'muster';
import { durable } from 'muster/ai';
import { storeReader } from '../../../src/app/stores.js';
import { readExecution } from '../../../src/modules/views/executions/read.js';
import { delay, offer, result, start, useManualWorld, world } from '../../core/worker/manual-workflows.js';
import { interrupt, scripted, toolOf } from './scripted.js';

useManualWorld();

type Act = (context: Context) => unknown;
const never = () => new Promise(() => undefined);

async function startLoop({ onModel, onTool, streams }: { onModel?: Act; onTool?: Act; streams?: true }) {
  const loop = workflow('loop', async (_, flow) => {
    const ai = durable(flow);
    const model = scripted(async ({ results }) => {
      await onModel?.(flow.context);
      return results.length === 0 ? [['pay', {}]] : 'Done.';
    });
    const tools = ai.tools({ pay: toolOf(async () => onTool?.(flow.context)) });
    const call = { model: ai.model(model), tools, prompt: 'Pay.', stopWhen: stepCountIs(3) };
    return streams ? streamText({ ...call, onError() {} }).text : (await generateText(call)).text;
  });
  await offer(loop);
  return start('loop');
}

const rows = async (id: string, options = {}) =>
  (await world.client.workflows.steps(id, options)).map(({ name, error }) => [name!.split(' ')[0], error?.code]);

it('shows a call that a lost attempt interrupted, next to its repetition', async () => {
  let runs = 0;
  const id = await startLoop({
    onTool: (context) =>
      ++runs === 1 &&
      delay(10)
        .then(() => interrupt(context))
        .then(never),
  });
  await result(id);
  const options = { interrupted: 'all' } as const;
  const all = await world.client.workflows.steps(id, options);
  expect((await rows(id)).map(([, code]) => code)).toEqual([undefined, undefined, undefined]);
  expect(await rows(id, options)).toEqual([
    ['model', undefined],
    ['tool', 'STEP_INTERRUPTED'],
    ['tool', undefined],
    ['model', undefined],
  ]);
  for (const [i, step] of all.entries()) {
    expect(await world.client.workflows.steps(id, { ...options, after: all[i - 1]?.number, limit: 1 })).toEqual([step]);
    expect(await world.client.workflows.step(id, step.number)).toEqual(step);
  }
  const { nodes } = (await readExecution(storeReader(world.client.instance), id))!;
  expect(nodes.find(({ name }) => name.includes('pay'))).toMatchObject({ attempts: 2 });
});

it('gives a model call that a lost attempt interrupted a bar of its own', async () => {
  let runs = 0;
  const id = await startLoop({
    onModel: (context) =>
      ++runs === 1 &&
      delay(10)
        .then(() => interrupt(context))
        .then(never),
  });
  await result(id);
  const { nodes } = (await readExecution(storeReader(world.client.instance), id))!;
  const bars = nodes.find(({ kind }) => kind === 'model')!.segments.filter(({ kind }) => kind === 'running');
  expect(bars.map(({ attempt, failed }) => [attempt, failed])).toEqual([
    [1, true],
    [2, undefined],
  ]);
});

it('shows a model call that a cancellation interrupted, but not while it runs', async () => {
  const id = await startLoop({ onModel: never });
  expect(await rows(id)).toEqual([]);
  await world.until(world.client.cancel(id));
  expect(await rows(id)).toEqual([['model', 'STEP_INTERRUPTED']]);
  const { nodes } = (await readExecution(storeReader(world.client.instance), id))!;
  expect(nodes.find(({ name }) => name.includes('model'))).toMatchObject({ state: 'cancelled' });
});

it('records the result of a streamed tool call that arrives after the cancellation', async () => {
  const id = await startLoop({ streams: true, onTool: () => delay(8000).then(() => 'receipt') });
  await world.until(world.client.cancel(id));
  await world.advance(5000);
  expect(await world.client.workflows.steps(id)).toMatchObject([{}, { output: { output: 'receipt' } }]);
});

it('records the late result of any step, although its chunks can no longer be stored', async () => {
  const job = workflow('job', (_, flow) =>
    flow.step('pay', async () => {
      await flow.context.emit('paying');
      await delay(8000);
      void flow.context.emit('paid');
      return 'receipt';
    }),
  );
  await offer(job);
  const id = await start('job');
  await world.until(world.client.cancel(id));
  await world.advance(5000);
  expect(await world.client.workflows.steps(id)).toMatchObject([{ name: 'pay', output: 'receipt' }]);
});
