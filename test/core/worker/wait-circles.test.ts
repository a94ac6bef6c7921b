// Handlers that wait for each other: the one that closes the cycle gets WAIT_CIRCLE, and the others continue.

import { capability } from '../../../src/core/worker/capability.js';
import { VirtualWorld } from '../virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
});
afterEach(() => w.close());

const follower = capability('follower').handle((input, context) => context.result((input as { task: string }).task));

it('a subtask that waits for its ancestor fails without a retry, and the ancestor receives the reason', async () => {
  const leader = capability('leader').handle((_, context) => context.subtask('part', 'middle', { task: context.id }));
  const middle = capability('middle').handle((input, context) => context.subtask('part', 'follower', input));
  await w.join('ann', [leader, middle, follower]);
  const task = await w.client.submit('leader');
  await expect(w.client.result(task)).rejects.toMatchObject({ code: 'TASK_DEAD' });
  const { task: last } = w.seen('task.dead')[0]!;
  expect(await w.client.task(last)).toMatchObject({ failed_attempts: 1, reason: 'not_retryable' });
  const { error } = (await w.client.outcome(last)) as unknown as { error: { code: string; message: string } };
  expect(error.code).toBe('WAIT_CIRCLE');
  expect(error.message).toMatch(
    /^Waiting for task '\S+' would deadlock: task \S+ \((\w+)\) waits for task \S+ \((\w+)\), which waits for task \S+ \((\w+)\), which waits for task \S+\. /,
  );
});

it('a handler can catch the error, gets it again in later attempts, and unblocks the others', async () => {
  const careful = capability('careful').handle(async (_, context) => {
    const other = await context.once('other', async () => {
      const { id } = await context.client.submit('follower', { task: context.id });
      await w.until('task.suspended', { task: id });
      return id;
    });
    const known = await context.result(other).catch(({ code, details }) => [code, details.circle.length]);
    await context.approval('ship');
    return known;
  });
  await w.join('ann', [careful, follower]);
  const task = await w.client.submit('careful');
  await w.until('task.suspended', { task: task.id, waiting_for: '#approval:ship' });
  expect(await w.client.approve(task)).toBe(true);
  expect(await w.client.result(task)).toEqual(['WAIT_CIRCLE', 2]);
  const { task: other } = w.seen('task.submitted', { capability: 'follower' })[0]!;
  expect(await w.client.result(other)).toEqual(['WAIT_CIRCLE', 2]);
});
