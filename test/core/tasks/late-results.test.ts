// Deadlines and order keys hold without a manager. On virtual time.
import { capability } from '../../../src/index.js';
import { VirtualWorld } from '../virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
  await w.join(
    'ann',
    capability('work').handle((ms) => w.sleep(ms as number).then(() => 'done')),
  );
});
afterEach(() => w.close());

it('a task whose handler returns after its deadline is dead', async () => {
  const task = await w.client.submit('work', 600, { deadlineMs: 300 });
  const { error } = await w.until('task.dead', { task: task.id, reason: 'deadline' });
  expect(await w.client.outcome(task)).toMatchObject({
    status: 'dead',
    reason: 'deadline',
    error: { code: 'DEADLINE', message: error },
  });
  expect(w.seen('task.completed')).toEqual([]);
});

it.each([{ deadlineMs: 400 }, { expirationMs: 100 }, { timeoutMs: 400 }])(
  'a task that is just in time for %j completes',
  async (options) => {
    expect(await w.client.result(await w.client.submit('work', 300, options))).toBe('done');
  },
);

it('published tasks of one order key wait for a manager, and then run in their order', async () => {
  const ran: unknown[] = [];
  for (const id of ['ben', 'cy'])
    await w.join(
      id,
      capability('book').handle((n) => void ran.push(n)),
    );
  for (const n of [1, 2, 3, 4])
    await w.publish('task', 'task.book.p2', { capability: 'book', parameters: n, order_key: 'acme' }, `t${n}`);
  await w.sleep(5000);
  expect(ran).toEqual([]);
  await w.manager();
  expect(
    await w.eventually(
      () => ran,
      ({ length }) => length === 4,
    ),
  ).toEqual([1, 2, 3, 4]);
});
