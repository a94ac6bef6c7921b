// Order keys and debounce through the SDK, HTTP, the CLI and RabbitMQ, against real servers.
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/index.js';
import { type Environment, environmentOf, json } from '../../interfaces/cli/terminal.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';

let w: World;
let env: Environment;
const log: string[] = [];
const codeOf = (error: { code: string }): string => error.code;
beforeAll(async () => {
  w = await world();
  env = environmentOf(w);
  await w.manager();
  await w.join('worker', [
    capability('echo').handle((input) => input),
    capability('turn').handle((input, { attempt }) => {
      log.push(`${input}/${attempt}`);
      if (input === 0 && attempt === 1) throw new Error('once');
      return null;
    }),
    capability('parent').handle(async (how, context) => {
      const orderKey = `own ${how}`;
      if (how === 'subtask') return context.subtask('child', 'echo', 1, { orderKey }).catch(codeOf);
      if (how === 'result')
        return context.client.result(await context.client.submit('echo', 1, { orderKey })).catch(codeOf);
      const run = await context.client.run({ tasks: [{ capability: 'echo', order_key: orderKey }] });
      return context.client.runOutcome(run).catch(codeOf);
    }),
    workflow('flow', (_, flow) => flow.task('child', 'echo', 1, { orderKey: 'own flow' }).catch(codeOf)),
  ]);
});
afterAll(() => w.close());

it('runs tasks in submission order although the first is retried and the others are more urgent', async () => {
  const handles = [];
  for (const n of [0, 1, 2, 3]) {
    const options = { orderKey: 'chat:1', priority: n === 0 ? 'P3' : 'P0', retry: { base_ms: 100 } } as const;
    handles.push(await w.client.submit('turn', n, options));
  }
  await w.client.result(handles[3]!);
  expect(log).toEqual(['0/1', '0/2', '1/1', '2/1', '3/1']);
  expect(await w.redis.exists(`${w.prefix}:waiters:#order:chat:1`)).toBe(0);
});

it('fails a wait for a descendant with the same key instead of hanging', async () => {
  const ways = ['subtask', 'result', 'run'];
  const tasks = await Promise.all([
    ...ways.map((how) => w.client.submit('parent', how, { orderKey: `own ${how}` })),
    w.client.submit('flow', {}, { orderKey: 'own flow' }),
  ]);
  expect(await Promise.all(tasks.map((task) => w.client.result(task)))).toEqual(tasks.map(() => 'WAIT_CIRCLE'));
}, 30_000);

it('does not let a task that waits for its turn hold a lock', async () => {
  const head = await w.client.submit('nobody', {}, { orderKey: 'locking' });
  const behind = await w.client.submit('echo', 1, { orderKey: 'locking', locks: ['db:x'] });
  expect(await w.client.result(await w.client.submit('echo', 2, { locks: ['db:x'] }))).toBe(2);
  await w.client.cancel(head);
  expect(await w.client.result(behind)).toBe(1);
});

it('orders the tasks of a run as listed, and refuses a run that cannot be ordered', async () => {
  const task = (key: string, ...after: string[]) => ({ key, capability: 'echo', order_key: 'run', after });
  const run = await w.client.run({ tasks: [task('a'), task('b'), task('c', 'a')] });
  expect(await w.client.runOutcome(run)).toMatchObject({ status: 'completed' });
  await expect(w.client.run({ tasks: [task('a', 'b'), task('b')] })).rejects.toThrow('a -> b -> a');
  const many = Array.from({ length: 501 }, (_, n) => task(`t${n}`));
  await expect(w.client.run({ tasks: many })).rejects.toThrow('at most 500 tasks');
});

it('refuses a submission to a full key, and turns a published one into a dead letter', async () => {
  const tasks = Array.from({ length: 500 }, (_, n) => ({ key: `t${n}`, capability: 'nobody', order_key: 'full' }));
  for (let n = 0; n < 20; n++) await w.client.run({ tasks });
  const full = { code: 'ORDER_KEY_FULL', retryable: true };
  await expect(w.client.submit('echo', {}, { orderKey: 'full' })).rejects.toMatchObject(full);
  await expect(w.client.run({ tasks })).rejects.toMatchObject(full);
  const channel = await (await w.amqp()).createConfirmChannel();
  const body = Buffer.from(JSON.stringify({ capability: 'echo', order_key: 'full' }));
  channel.publish(`${w.prefix}.task`, 'task.echo.p2', body, { messageId: 'overflow', persistent: true });
  expect(await w.until('message.malformed')).toMatchObject({ problem: expect.stringContaining("Order key 'full'") });
});

it('holds a published task until its turn', async () => {
  const head = await w.client.submit('nobody', {}, { orderKey: 'feed' });
  const channel = await (await w.amqp()).createConfirmChannel();
  const body = Buffer.from(JSON.stringify({ capability: 'echo', parameters: 7, order_key: 'feed' }));
  channel.publish(`${w.prefix}.task`, 'task.echo.p2', body, { messageId: 'published', persistent: true });
  await eventually(
    () => w.client.task('published'),
    (task) => task?.status === 'blocked',
  );
  await w.client.cancel(head);
  expect(await w.client.result('published')).toBe(7);
});

it('gives all callers of a burst one task with the latest input', async () => {
  // The head keeps the task from starting, however slow the submissions are.
  const head = await w.client.submit('nobody', {}, { orderKey: 'burst' });
  const options = { orderKey: 'burst', unique: { key: 'pr-42', debounceMs: 50, maxWaitMs: 100 } };
  const handles = [];
  for (const n of [1, 2, 3]) handles.push(await w.client.submit('echo', n, options));
  expect(handles.map(({ deduplicated }) => deduplicated)).toEqual([false, true, true]);
  await w.client.cancel(head);
  expect(await Promise.all(handles.map((handle) => w.client.result(handle)))).toEqual([3, 3, 3]);
  expect(await w.client.result(await w.client.submit('echo', 4, options))).toBe(4);
});

it('does not let a lost debounced task replace the input of a later one', async () => {
  const unique = { key: 'lost', debounceMs: 600_000 };
  const later = await w.client.submit('echo', 'later', { unique });
  const message = { id: 'lost', capability: 'echo', parameters: 'old', unique: { key: 'lost', debounce_ms: 600_000 } };
  const channel = await (await w.amqp()).createConfirmChannel();
  const properties = { messageId: 'lost', appId: 'muster', persistent: true };
  channel.publish(`${w.prefix}.task`, 'task.echo.p2', Buffer.from(JSON.stringify(message)), properties);
  await w.until('task.completed', { task: 'lost' });
  expect(await w.client.task(later.id)).toMatchObject({ parameters: 'later' });
});

it('recognizes a second copy of a published task whose input has been replaced', async () => {
  const channel = await (await w.amqp()).createConfirmChannel();
  const publish = (messageId: string, parameters: number) => {
    const body = JSON.stringify({ capability: 'echo', parameters, unique: { key: 'copy', debounce_ms: 600_000 } });
    channel.publish(`${w.prefix}.task`, 'task.echo.p2', Buffer.from(body), { messageId, persistent: true });
  };
  publish('original', 1);
  await w.until('task.duplicate', { task: 'original' });
  publish('update', 2);
  await w.until('task.deduplicated', { task: 'original' });
  await w.client.cancel('original');
  publish('original', 1);
  await w.until('task.duplicate', { task: 'original', state: 'cancelled' });
});

it.each<object>([
  { orderKey: '' },
  { orderKey: 'k'.repeat(257) },
  { orderKey: '\ud83d' },
  { unique: { key: 'k', debounceMs: 0 } },
  { unique: { key: 'k', maxWaitMs: 5 } },
  { unique: { key: 'k', debounceMs: 6, maxWaitMs: 5 } },
  { unique: { key: 'k', debounceMs: 5, for: 'until_finished' } },
  { unique: { key: 'k', debounceMs: 5 }, requiresApproval: true },
  { unique: { key: 'k', debounceMs: 5 }, notBefore: new Date(0) },
])('refuses invalid options (%#)', async (options) => {
  await expect(w.client.submit('echo', {}, options)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});

it('orders and debounces submissions over HTTP', async () => {
  const { ask, stop } = await serving(w.client);
  const post = (body: object) =>
    ask('POST /api/v1/tasks', { body: { capability: 'echo', order_key: 'http', ...body } });
  try {
    const head = (await post({ capability: 'nobody' })).body.id;
    const unique = { key: 'http', debounce_ms: 50 };
    const { id } = (await post({ unique, parameters: 1 })).body;
    expect((await post({ unique, parameters: 2 })).body).toEqual({ id, deduplicated: true });
    expect((await ask(`GET /api/v1/tasks/${id}`)).body).toMatchObject({ status: 'blocked', order_key: 'http' });
    for (const invalid of [{ unique, after: [head] }, { order_key: '' }, { unique: { key: 'k', max_wait_ms: 1 } }])
      expect((await post(invalid)).body).toMatchObject({ code: 'INVALID_INPUT' });
    await w.client.cancel(head);
    expect(await w.client.result(id)).toBe(2);
  } finally {
    await stop();
  }
});

it('a schedule and a trigger take an order key', async () => {
  const head = await w.client.submit('nobody', {}, { orderKey: 'yearly' });
  const task = ['-c', 'echo', '--input', '5', '--order-key', 'yearly'];
  await json(['schedule', 'add', 'yearly', '--cron', '@yearly', ...task], env);
  const { id } = await w.client.schedules.run('yearly');
  expect(await w.client.task(id)).toMatchObject({ status: 'blocked', order_key: 'yearly' });
  await w.client.cancel(head);
  expect(await w.client.result(id)).toBe(5);
  const { document } = await json(['trigger', 'set', 'idle', '--failing', 'idle', ...task], env);
  expect(document).toMatchObject({ task: { order_key: 'yearly' } });
}, 90_000);

it('the CLI submits with an order key or a debounce time, and names the head', async () => {
  const head = await w.client.submit('nobody', {}, { orderKey: 'cli' });
  const words = ['submit', 'echo', '--order-key', 'cli', '--unique', 'k', '--debounce', '1m', '--max-wait', '1h'];
  const { id } = (await json([...words, '--input', '1'], env)).document;
  expect((await json([...words, '--input', '2'], env)).document).toEqual({ id, deduplicated: true });
  expect(await w.client.task(id)).toMatchObject({ parameters: 2, order_key: 'cli' });
  expect((await json(['task', 'why', id], env)).document).toMatchObject({
    reason: 'blocked_on_order',
    hint: `muster task why ${head.id}`,
  });
  expect(await json(['submit', 'echo', '--debounce', '1s'], env)).toMatchObject({ code: 2 });
}, 90_000);
