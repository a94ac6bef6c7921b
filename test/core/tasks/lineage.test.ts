// Every task knows its parent, root, step and labels, however a handler submitted it.

import { capability, workflow } from 'muster';
import { digestOf } from '../../../src/base/json/digest.js';
import { POLICIES } from '../../../src/core/policies/index.js';
import { prepareTask, runIdOfKey } from '../../../src/core/queue/submit/prepare.js';
import { inherit, type Lineage, originBelow, pathOf } from '../../../src/core/queue/task/lineage.js';
import { MAX_ANCESTORS } from '../../../src/core/tasks/contract.js';
import {
  DAY,
  final,
  HOUR,
  offer,
  outcome,
  replay,
  result,
  start,
  useManualWorld,
  world,
} from '../worker/manual-workflows.js';

useManualWorld();

const labels = { customer: 'Acme' };
const leaf = capability('leaf').handle(() => 1);
const ids = (tasks: readonly { readonly id: string }[]): string[] => tasks.map(({ id }) => id);

it('names the step of every way to submit', async () => {
  await offer(
    leaf,
    capability('middle').handle(async (_, context) => {
      await context.subtask('one', 'leaf');
      await context.subtasks('many', 'leaf', [1, 2]);
      await context.subtask('key', 'leaf', {}, { step: 'chosen' });
      await context.once('effect', async () => (await context.client.submit('leaf')).id);
      await context.once('split', () => context.client.coordination.split('leaf', [1], { join: 'leaf' }));
    }),
    workflow('top', async (_, flow) => {
      await flow.task('research', 'middle');
      await flow.all('summarize', [['leaf'], ['leaf']]);
      await flow.step('notify', async () => (await flow.context.client.submit('leaf')).id);
      for (const n of [1, 2]) await flow.step(`pay ${n}`, () => n, { undo: (_, own) => own.subtask('refund', 'leaf') });
      throw final('no');
    }),
  );
  const root = await start('top', {}, { labels, budget: { usd: 1 } });
  await result(`${root}.undo-1`);
  const tasks = await world.client.tasks({ root });
  const byId = new Map(tasks.map((task) => [task.id, task]));
  const nameOf = (id: string): string =>
    id === root ? 'top' : `${nameOf(byId.get(id)!.parent!)} / ${byId.get(id)!.step}`;
  expect(ids(tasks).map(nameOf).sort()).toEqual([
    'top',
    'top / notify',
    'top / research',
    ...['chosen', 'effect', 'join', 'leaf 1', 'many 1', 'many 2', 'one'].map((step) => `top / research / ${step}`),
    'top / summarize 1',
    'top / summarize 2',
    'top / undo',
    'top / undo / refund',
    'top / undo / refund',
  ]);
  for (const task of tasks) expect([task.root ?? task.run, task.labels, task.budgeted]).toEqual([root, labels, true]);
  expect(await world.client.tasks({ labels })).toEqual(tasks);
  expect((await world.client.tasks({ parent: root })).length).toBe(5);
});

it('lets a child add labels, but not change inherited ones', async () => {
  await offer(
    leaf,
    capability('top').handle(async (_, { client }) => {
      const child = await client.submit('leaf', {}, { labels: { ...labels, phase: 'draft' }, detached: true });
      const run = await client.run({ labels: { customer: 'Other', kind: 'run' }, tasks: [{ capability: 'leaf' }] });
      const refusal = await client
        .submit('leaf', {}, { labels: { customer: 'Other' } })
        .catch(({ message }) => message);
      return [child.id, run.tasks[0], refusal];
    }),
  );
  const [child, inRun, refusal] = (await result(await start('top', {}, { labels }))) as [string, string, string];
  expect(await world.client.task(child)).toMatchObject({ labels: { ...labels, phase: 'draft' }, detached: true });
  expect((await world.client.task(inRun))!.labels).toEqual({ ...labels, kind: 'run' });
  expect(refusal).toContain('it inherits the label "customer" with the value "Acme"');
});

it("gives a descendant its parent's tenant, unless it names one", async () => {
  await offer(
    leaf,
    capability('middle').handle(async (_, context) => {
      await context.subtask('own', 'leaf', {}, { tenant: 'Other' });
      await context.subtasks('many', 'leaf', [1]);
    }),
    workflow('top', (_, flow) => flow.task('middle', 'middle')),
  );
  const root = await start('top', {}, { tenant: 'Acme' });
  await result(root);
  const tasks = await world.client.tasks({ root });
  expect(Object.fromEntries(tasks.map(({ step, tenant }) => [step ?? 'top', tenant]))).toEqual({
    top: 'Acme',
    middle: 'Acme',
    own: 'Other',
    'many 1': 'Acme',
  });
});

it('gives a task that joins a run the labels and the budget of that run', async () => {
  const { client } = world;
  const alone = await client.submit('leaf', {}, { labels, budget: { usd: 1 } });
  const run = await client.run({ labels, budget: { usd: 1 }, tasks: [{ capability: 'leaf' }] });
  for (const first of [alone.id, run.tasks[0]!]) {
    const added = await client.submit('leaf', {}, { after: [first], labels: { phase: 'late' } });
    expect(await client.task(added)).toMatchObject({ labels: { ...labels, phase: 'late' }, budgeted: true });
    await expect(client.submit('leaf', {}, { after: [first], labels: { customer: 'Other' } })).rejects.toMatchObject({
      code: 'INVALID_INPUT',
    });
  }
});

it('counts a submission as a repeat of one that had no lineage', async () => {
  const { client } = world;
  const { tasks } = client.instance.ports;
  const { id: root } = await client.submit('top', {}, { labels });
  const spec = { capability: 'leaf', parameters: {} };
  const context = { owner: '', traceparent: '', root, hops: 1 };
  for (const [key, digest] of [
    ['stored', digestOf(spec)],
    ['restored', 'adopted'],
  ] as const) {
    await tasks.submit(prepareTask(runIdOfKey(key), spec, '', { maxPayload: 1000 }, POLICIES), context, digest);
    const again = await client.submit('leaf', {}, { idempotencyKey: key, parent: root, step: 'new' });
    expect(again.id).toBe(runIdOfKey(key));
  }
  const first = await client.run({ idempotency_key: 'run', tasks: [spec] });
  expect(await client.run({ idempotency_key: 'run', tasks: [{ ...spec, step: 'new' }] })).toEqual(first);
  await expect(client.submit('leaf', {}, { idempotencyKey: 'stored', labels })).rejects.toMatchObject({
    code: 'IDEMPOTENCY_CONFLICT',
  });
});

it('keeps a replayed task in its tree after its record was deleted', async () => {
  let isBroken = true;
  await offer(
    leaf,
    capability('top').handle(async (_, { client }) => (await client.submit('middle', {}, { step: 'work' })).id),
    capability('middle').handle(async (_, { client }) => {
      if (isBroken) throw final('broken');
      return (await client.submit('leaf')).id;
    }),
  );
  const root = await start('top', {}, { labels });
  const middle = (await result(root)) as string;
  await outcome(middle);
  await world.advance(DAY + HOUR);
  expect(await world.client.tasks({ root })).toEqual([]);
  isBroken = false;
  await replay(middle);
  const child = (await result(middle)) as string;
  expect(await world.client.task(middle)).toMatchObject({ root, parent: root, step: 'work', labels });
  const { tasks } = await world.client.instance.ports.tasks.treeTasks(root, { limit: 9 });
  expect(tasks.find(({ id }) => id === child)!.path).toEqual([root, middle]);
});

it('records the nearest ancestors and the nearest detached one', () => {
  let message: Lineage = {};
  for (let depth = 0; depth < 100; depth++) {
    const origin = originBelow(`t${depth}`, { message, traceparent: '', root: 't0', hops: depth });
    message = { ...inherit(origin, undefined), detached: depth === 4 || depth === 9 };
  }
  expect(pathOf(message)).toEqual(Array.from({ length: MAX_ANCESTORS + 1 }, (_, i) => `t${99 - MAX_ANCESTORS + i}`));
  expect(message).toMatchObject({ root: 't0', hops: 100, detached_ancestor: 't10' });
});

it('lists tasks by time, and ready tasks by label', async () => {
  const { client } = world;
  const design = { phase: 'design' };
  const early = await client.submit('idle', {}, { labels: design });
  await world.advance(1000);
  const between = new Date(world.clock.now());
  await world.advance(1000);
  const late = await client.submit('idle', {}, { labels: design });
  const urgent = await client.submit('idle', {}, { labels: design, priority: 'P0' });
  const other = await client.submit('idle', {}, { labels: { phase: 'build' } });
  await client.submit('idle', {}, { labels: design, requiresApproval: true, priority: 'P0' });
  await client.submit('idle');
  expect(ids(await client.getReadyTasks({ labels: design }))).toEqual(ids([urgent, early, late]));
  expect(ids(await client.getReadyTasks({ labels: design, limit: 1 }))).toEqual([urgent.id]);
  expect(ids(await client.getReadyTasks({ labels: { phase: null } }))).toContain(other.id);
  expect(ids(await client.tasks({ labels: design, until: between }))).toEqual([early.id]);
  expect(await client.tasks({ labels: design, since: between })).toHaveLength(3);
});

it('refuses invalid labels, steps and filters', async () => {
  const { client } = world;
  const many = Object.fromEntries(Array.from({ length: 33 }, (_, i) => [`n${i}`, '']));
  for (const options of [
    { labels: many },
    { labels: { n: 1 } },
    { labels: { n: 'x'.repeat(257) } },
    { step: '' },
    { parent: 'a b' },
  ])
    await expect(client.submit('leaf', {}, options as never)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  for (const filter of [{ since: 'today' }, { labels: ['a'] }, { root: 'a b' }])
    await expect(client.tasks(filter as never)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});

it('gives a handler a copy of its labels', async () => {
  await offer(
    capability('leaf').handle((_, { labels }) => labels),
    workflow('top', async (_, flow) => {
      Object.assign(flow.context.labels, { customer: 'Other' });
      return [flow.context.labels, await flow.task('read', 'leaf', {}, { labels: { phase: 'read' } })];
    }),
  );
  expect(await result(await start('top', {}, { labels }))).toEqual([labels, { ...labels, phase: 'read' }]);
  expect(await result(await start('leaf', {}))).toEqual({});
});

it('does not count labels and ancestors towards the size of a task', async () => {
  const { client } = world;
  const { MUSTER_MAX_PAYLOAD: max } = client.instance.config;
  const many = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`label-${i}`, 'v'.repeat(256)]));
  await offer(
    capability('measure').handle((input) => String(input).length),
    capability('top').handle((n, context) => context.subtask('large', 'measure', 'x'.repeat(Number(n)))),
  );
  const runOf = async (parameters: number) =>
    (await client.run({ labels: many, tasks: [{ capability: 'top', parameters }] })).tasks[0]!;
  expect(await result(await runOf(max - 250))).toBe(max - 250);
  await client.submit('measure', 'x'.repeat(max), { labels });
  const measured = await client.tasks({ capability: 'measure' });
  expect(measured.map((task) => task.parameters_blob?.size).sort()).toEqual([max + 2, undefined]);
});
