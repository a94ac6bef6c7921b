// Work that a handler starts has the handler's priority, unless it states its own.
import { capability, workflow } from 'muster';
import { delay, final, offer, result, start, useManualWorld, world } from '../worker/manual-workflows.js';

useManualWorld();

const leaf = capability('leaf').handle((_, { priority }) => priority);

it.each(['P0', 'P3'])('passes %s on through every way to submit', async (priority) => {
  await offer(
    leaf,
    capability('receiver').handle((_, context) => context.subtask('after handoff', 'leaf')),
    capability('middle').handle(async (_, context) => {
      const { client } = context;
      await context.subtasks('many', 'leaf', [1, 2]);
      await context.once('client', async () => {
        const first = await client.submit('leaf', {}, { detached: true });
        await client.submit('leaf', {}, { after: [first] });
        await client.run({ tasks: [{ capability: 'leaf' }] });
      });
      await context.handOff('receiver', { reason: 'its turn' });
    }),
    workflow('top', async (_, flow) => {
      await flow.task('research', 'middle');
      await flow.all('summarize', [['leaf'], ['leaf']]);
      await flow.step('pay', () => 1, { undo: (_, own) => own.subtask('refund', 'leaf') });
      throw final('no');
    }),
  );
  const root = await start('top', {}, { priority });
  await result(`${root}.undo-1`);
  expect((await world.client.tasks({ root })).map((task) => task.priority)).toEqual(Array(12).fill(priority));
});

it('keeps a stated priority, even the default one, and passes that on', async () => {
  await offer(
    leaf,
    capability('middle').handle((_, context) => context.subtask('leaf', 'leaf')),
    capability('top').handle(async (_, context) => {
      const { tasks } = await context.client.run({
        idempotency_key: 'run',
        tasks: [{ capability: 'leaf', priority: 'low' }, { capability: 'leaf' }],
      });
      const ofRun = await Promise.all(tasks.map((id) => context.result(id)));
      return [await context.subtask('middle', 'middle', {}, { priority: 'P2' }), ...ofRun];
    }),
  );
  expect(await result(await start('top', {}, { priority: 'P0' }))).toEqual(['P2', 'P3', 'P0']);
});

it('passes a priority on through a request', async () => {
  await offer(
    leaf,
    capability('asked').handle((_, context) => context.subtask('leaf', 'leaf')),
    capability('top').handle(async (_, { client }) => [
      await client.request('asked', 'asked'),
      await client.request('asked', 'asked', {}, { priority: 'P3' }),
    ]),
  );
  expect(await result(await start('top', {}, { priority: 'P1' }))).toEqual(['P1', 'P3']);
});

it('recognizes a repeated submission whose priority was inherited, and refuses one that states another', async () => {
  await offer(
    leaf,
    capability('top').handle(async (_, { client, id }) => {
      const options = { after: [id], idempotencyKey: 'next' };
      const ids = [await client.submit('leaf', {}, options), await client.submit('leaf', {}, options)].map(String);
      const other = await client.submit('leaf', {}, { ...options, priority: 'P3' }).catch(({ code }) => code);
      return [new Set(ids).size, other];
    }),
  );
  expect(await result(await start('top', {}, { priority: 'P0' }))).toEqual([1, 'IDEMPOTENCY_CONFLICT']);
});

it('starts the step of an urgent workflow ahead of a backlog', async () => {
  const started: unknown[] = [];
  await offer(workflow('hotfix', (_, flow) => flow.task('build', 'build', 'urgent')));
  for (let n = 0; n < 50; n++) await world.client.submit('build', n);
  const id = await start('hotfix', {}, { priority: 'P0' });
  await offer(
    capability('build').handle((input) => {
      started.push(input);
      return delay(1000);
    }),
  );
  await result(id);
  // The agent has 20 slots.
  expect(started.slice(0, 20)).toContain('urgent');
});
