// A deadline holds without a manager. On virtual time.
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
