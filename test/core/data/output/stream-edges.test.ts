// Streams of quiet tasks, of many tasks, after a loss of chunks, and after a replay.

import { capability, workflow } from '../../../../src/index.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { audit } from '../../../../src/modules/views/audit/run.js';
import { VirtualWorld } from '../../virtual-world.js';
import { chunksOf, entriesOf, entriesWithCuts, outline } from './reading.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
  await w.manager();
});
afterEach(() => w.close());

it('stores nothing for a task that emits nothing', async () => {
  const quiet = workflow('work', (_, { step, context }) =>
    step('one', () => (context.attempt === 1 ? Promise.reject(new Error('try again')) : null)),
  );
  const { instance } = await w.join('ann', quiet);
  const calls: string[] = [];
  for (const name of ['write', 'segments', 'read'] as const)
    Object.assign(instance.ports.output, { [name]: () => calls.push(name) });
  await w.client.result(await w.client.submit('work'));
  expect(calls).toEqual([]);
});

it('gives readers in other processes the exact chunks of many tasks', async () => {
  const numbers = Array.from({ length: 3000 }, (_, n) => n);
  const count = capability('work').handle(async (_, { emit, attempt }) => {
    for (const n of numbers) await emit(attempt === 1 ? -1 : n);
    if (attempt === 1) throw new Error('try again');
    return null;
  });
  await w.join('ann', count, { concurrency: 5 });
  const tasks = await Promise.all([1, 2, 3, 4, 5].map(() => w.client.submit('work')));
  const reader = await w.connect('reader');
  for (const entries of await Promise.all(tasks.map((task) => entriesOf(reader, task))))
    expect(chunksOf(entries)).toEqual(numbers);
});

/** Redis loses the chunks of a task, while its attempt and history remain. */
async function loseChunks(id: string): Promise<void> {
  await w.redis.del(await w.redis.keys(`*:once:#*:chunks:${id}`));
}

/** The entries after the cursor that OUTPUT_GONE names. */
async function afterGap(id: string): Promise<unknown[]> {
  const error = await entriesOf(w.client, id).catch((error) => error);
  expect(error).toMatchObject({ code: 'OUTPUT_GONE' });
  return outline(await entriesOf(w.client, id, { after: /cursor '(.*)'/.exec(error.message)![1] }));
}

it.each([[['rest']], [[]]])('tells readers that Redis lost chunks of an attempt that then emits %j', async (rest) => {
  const work = capability('work').handle(async (_, { id, emit, once }) => {
    await once('first', () => emit('lost'));
    await loseChunks(id);
    for (const chunk of rest) await emit(chunk);
  });
  await w.join('ann', work);
  const task = await w.client.submit('work');
  await w.client.result(task);
  expect(await afterGap(task.id)).toEqual([...rest, 'END']);
});

it('tells readers once that Redis lost the chunks of a finished step', async () => {
  const flow = workflow('work', async (_, { step, context: { id, emit, attempt } }) => {
    await step('one', () => emit('lost'));
    if (attempt === 1) await loseChunks(id);
    else await step('two', () => emit('rest'));
    if (attempt < 3) throw new Error('try again');
  });
  await w.join('ann', flow);
  const task = await w.client.submit('work', {}, { retry: { base_ms: 1, cap_ms: 1 } });
  await w.client.result(task);
  expect(await afterGap(task.id)).toEqual(['rest', 'END']);
});

it('continues the stream when a dead letter is replayed', async () => {
  let isFixed = false;
  const flow = workflow('work', async (_, { step, context: { emit } }) => {
    await step('one', () => emit('one'));
    await emit(isFixed ? 'fixed' : 'broken');
    if (!isFixed) throw Object.assign(new Error('it broke'), { retryable: false });
  });
  await w.join('ann', flow);
  const task = await w.client.submit('work');
  const first = await entriesWithCuts(w.client, task);
  expect([outline(first), first.at(-1)]).toMatchObject([['one', 'broken', 'END'], { state: 'dead' }]);
  isFixed = true;
  await w.until('letter.kept', { letter: `${task.id}:1` });
  await (await DeadLetters.of(w.client.instance, 'ann@desk')).replay({ filter: {} });
  const rest = await entriesOf(w.client, task, { after: first.at(-1)!.cursor });
  expect(outline(rest)).toEqual(['RESET', 'fixed', 'END']);
  expect(chunksOf([...first, ...rest])).toEqual(['one', 'fixed']);
  expect(await audit(w.client.instance)).toMatchObject({ drift: 0 });
});
