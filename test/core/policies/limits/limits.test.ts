// Per-key limits with managers and agents: never exceeded, and shared round-robin by tenants.

import type { Task, TaskSpec } from '../../../../src/core/tasks/contract.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { VirtualWorld } from '../../virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
});
afterEach(() => w.close());

const many = (n: number, task: TaskSpec): TaskSpec[] =>
  Array.from({ length: n }, (_, i) => ({ ...task, key: `t${i}` }));
const tasksOf = (run: string) => w.client.tasks({ run, limit: 1000 });

/** Peak concurrency from the stored start and end times. Within one millisecond, ends sort before starts. */
function mostAtOnce(tasks: readonly Task[]): number {
  const marks = tasks.flatMap(({ started_at, finished_at }) => [
    { at: Date.parse(started_at!), by: 1 },
    { at: Date.parse(finished_at!), by: -1 },
  ]);
  let now = 0;
  let most = 0;
  for (const { by } of marks.sort((a, b) => a.at - b.at || a.by - b.by)) {
    now += by;
    most = Math.max(most, now);
  }
  return most;
}

it('two managers and two agents never run more than 3 of 200 tasks concurrently', async () => {
  let [now, most] = [0, 0];
  const work = () =>
    capability('work').handle(async () => {
      now += 1;
      most = Math.max(most, now);
      await w.sleep(5);
      now -= 1;
    });
  await w.client.limits.set('gpu', { concurrency: 3 });
  await Promise.all([
    w.manager(),
    w.manager(),
    w.join('ann', work(), { concurrency: 8 }),
    w.join('ben', work(), { concurrency: 8 }),
  ]);
  const { id } = await w.client.run({ tasks: many(200, { capability: 'work', limits: ['gpu'] }) });
  expect((await w.client.runOutcome(id)).status).toBe('completed');
  expect(most).toBe(3);
  const tasks = await tasksOf(id);
  expect(tasks).toHaveLength(200);
  expect(mostAtOnce(tasks)).toBe(3);
  expect(await w.client.limits.get('gpu')).toEqual({ key: 'gpu', concurrency: 3, in_use: 0, waiting: 0, tenants: [] });
});

it('a rate of 20 a second holds over three seconds, within its burst', async () => {
  await w.client.limits.set('api', { rate: '20/s' });
  await Promise.all([
    w.manager(),
    w.manager(),
    w.join(
      'ann',
      capability('call').handle(async () => null),
      { concurrency: 50 },
    ),
  ]);
  const { id } = await w.client.run({ tasks: many(80, { capability: 'call', limits: ['api'] }) });
  expect((await w.client.runOutcome(id)).status).toBe('completed');
  const admitted = (await tasksOf(id)).map((task) => Date.parse(task.ready_at!)).sort((a, b) => a - b);
  const tooMany = admitted.flatMap((to, j) =>
    admitted.slice(0, j + 1).flatMap((from, i) => (j - i + 1 > 20 + (to - from) / 50 + 1 ? [[i, j]] : [])),
  );
  expect(tooMany).toEqual([]);
  // A burst of 20, then 60 at 20 per second. Managers check every 100 ms.
  expect(admitted.at(-1)! - admitted[0]!).toBeGreaterThanOrEqual(2950);
});

it('serves two tenants round-robin when one has 500 waiting tasks', async () => {
  const order: string[] = [];
  const work = capability('work').handle(async (input) => {
    order.push((input as { of: string }).of);
    if (order.length === 1) await gate;
  });
  let open = (): void => undefined;
  const gate = new Promise<void>((resolve) => {
    open = resolve;
  });
  await w.client.limits.set('model:large', { concurrency: 1 });
  await Promise.all([w.manager(), w.join('ann', work, { concurrency: 4 })]);
  const limits = ['model:large'];
  const parameters = { of: 'acme' };
  const flood = await w.client.run({ tasks: many(501, { capability: 'work', limits, tenant: 'acme', parameters }) });
  await w.eventually(
    () => w.client.limits.get('model:large'),
    (limit) => limit?.waiting === 500 && order.length === 1,
  );
  const bits = await Promise.all(
    Array.from({ length: 10 }, () => w.client.submit('work', { of: 'bits' }, { limits, tenant: 'bits' })),
  );
  open();
  for (const task of bits) await w.client.result(task);
  const turns = order.slice(1, order.lastIndexOf('bits') + 1);
  const passed = turns.join(' ').split('bits').slice(0, -1);
  const most = passed.map((between) => between.split('acme').length - 1);
  // One task of the other tenant runs between two of this tenant's; two at the start.
  expect(Math.max(...most.slice(1))).toBeLessThanOrEqual(1);
  expect(most[0]).toBeLessThanOrEqual(2);
  await w.client.cancelRun(flood.id);
});

it('clearing a limit admits all waiting tasks', async () => {
  await w.client.limits.set('gpu', { concurrency: 0 });
  await Promise.all([
    w.manager(),
    w.join(
      'ann',
      capability('work').handle(async () => null),
      { concurrency: 20 },
    ),
  ]);
  const { id } = await w.client.run({ tasks: many(700, { capability: 'work', limits: ['gpu'] }) });
  expect(await w.client.limits.get('gpu')).toMatchObject({ concurrency: 0, in_use: 0, waiting: 700 });
  await w.client.limits.clear('gpu');
  expect((await w.client.runOutcome(id)).status).toBe('completed');
  expect(await w.client.limits.list()).toEqual([]);
  await expect(w.client.limits.clear('gpu')).rejects.toMatchObject({ code: 'LIMIT_NOT_FOUND' });
});

it('a third-party message waits at its limit, and runs when a slot is free', async () => {
  await w.client.limits.set('gpu', { concurrency: 0 });
  const ran: unknown[] = [];
  const work = capability('work').handle(async (input) => void ran.push(input));
  await Promise.all([w.manager(), w.join('ann', work)]);
  const body = { id: 'foreign-1', capability: 'work', parameters: { n: 1 }, limits: ['gpu'], tenant: 'acme' };
  await w.publish('task', 'task.work.p2', body, body.id);
  await w.eventually(
    () => w.client.task(body.id),
    (task) => task?.status === 'limited',
  );
  expect(ran).toEqual([]);
  await w.client.limits.set('gpu', { concurrency: 1 });
  expect((await w.client.outcome(body.id)).status).toBe('completed');
  expect(ran).toEqual([{ n: 1 }]);
});

it('rejects an invalid limit and stores nothing', async () => {
  const { limits } = w.client;
  for (const key of ['', '#', '*', 'Ü', 'a{b}', 'a b', '__proto__', 'x'.repeat(64), 'a\0b']) {
    await expect(limits.set(key, { concurrency: 1 })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    await expect(w.client.submit('work', {}, { limits: [key] })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  }
  for (const options of [
    {},
    { concurrency: -1 },
    { concurrency: 1.5 },
    { rate: 'often' },
    { rate: '0/s' },
    { rate: '5' },
  ])
    await expect(limits.set('gpu', options)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await expect(w.client.submit('work', {}, { limits: ['a b'] })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  expect(await limits.list()).toEqual([]);
  expect((await w.client.tasks()).length).toBe(0);
});

it.each([
  [['gpu', { key: 'gpu', weight: 2 }], 'listed twice'],
  [['customer:*'], 'is not a valid limit key'],
  [['gpu=0'], 'a weight from 1'],
  [[{ key: 'gpu', weight: 1.5 }], 'limits'],
  [[...'abcdefghi'], '8'],
])('refuses the limits %j', async (limits, text) => {
  await expect(w.client.submit('work', {}, { limits })).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    message: expect.stringContaining(text),
  });
});

it('shows the weighted limit of a schedule as a string that can be submitted again', async () => {
  const task = { capability: 'work', limits: ['gpu', { key: 'openai', weight: 5 }] };
  const { task: shown } = await w.client.schedules.add({ name: 'hourly', every_ms: 3_600_000, task });
  expect(shown.limits).toEqual(['gpu', 'openai=5']);
  const { id } = await w.client.submit('work', {}, { limits: shown.limits });
  expect((await w.client.task(id))?.weights).toEqual({ openai: 5 });
});
