// Handlers that wait in steps: their tasks are suspended, hold no slot, and resume after any crash without repeating a
// step.

import { capability } from '../../../src/core/worker/capability.js';
import { perform } from '../../../src/interfaces/operations/operation.js';
import { approveTask } from '../../../src/interfaces/operations/tasks.js';
import { caseCount } from '../../support/seeds.js';
import { VirtualWorld } from '../virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
  await w.manager();
});
afterEach(() => w.close());

const state = async (id: string): Promise<string | undefined> => (await w.client.task(id))?.status;

it('a task that waits for a slow subtask holds no slot, and continues where it was', async () => {
  let [runs, charged] = [0, 0];
  const order = capability('order').handle(async (_, context) => {
    runs += 1;
    await context.once('charge', () => {
      charged += 1;
    });
    const [a, b] = await Promise.all([context.subtask('a', 'slow', { n: 1 }), context.subtask('b', 'slow', { n: 2 })]);
    return { a, b, attempt: context.attempt };
  });
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const slow = capability('slow').handle(async (input) => {
    await released;
    return (input as { n: number }).n * 10;
  });
  await w.join('orders', [order], { concurrency: 1 });
  await w.join('slow', [slow]);
  const task = await w.client.submit('order');
  await w.until('task.suspended', { task: task.id });
  expect(await w.client.task(task.id)).toMatchObject({
    status: 'suspended',
    waiting_for: [expect.any(String), expect.any(String)],
  });
  // Its only slot is free.
  const other = await w.client.submit('order');
  await w.until('task.suspended', { task: other.id });
  release();
  const result = await w.client.result(task);
  expect(result).toMatchObject({ a: 10, b: 20 });
  await w.client.result(other);
  expect(charged).toBe(2);
  expect(runs).toBe(2);
  expect(w.seen('task.submitted', { capability: 'slow' })).toHaveLength(4);
  expect(await w.client.task(task.id)).toMatchObject({ failed_attempts: 0, lost_attempts: 0 });
});

it('an approval in the middle of a handler expires if unanswered, and can be granted by a person', async () => {
  const release = capability('release').handle(async (_, context) => {
    const quick = await context.approval('by-a-robot', { expiresMs: 1500 });
    return [quick, await context.approval('ship', { question: 'Ship 3 files with password=hunter2?' })];
  });
  await w.join('ann', [release]);
  const task = await w.client.submit('release');
  await w.until('task.suspended', { task: task.id, waiting_for: '#approval:ship' });
  const waiting = (await w.client.approvals()).find((one) => one.task === task.id);
  expect(waiting?.questions).toEqual({ ship: 'Ship 3 files with password=[redacted]' });
  expect(await w.client.approve(task, { key: 'ship' })).toBe(true);
  expect(await w.client.result(task)).toEqual([false, true]);
  expect(await w.client.approve(task, { key: 'ship' })).toBe(false);
});

it('concurrent approvals of a handler are granted individually by key', async () => {
  const publish = capability('publish').handle((_, context) =>
    Promise.all(['legal', 'security'].map((key) => context.approval(key))),
  );
  await w.join('ann', [publish]);
  const task = await w.client.submit('publish');
  await w.until('task.suspended', { task: task.id });
  expect(await w.client.approve(task, { key: 'nobody' })).toBe(false);
  const approval = { task_id: task.id, key: 'legal' };
  expect(await perform(approveTask, { client: w.client, actor: 'dora' }, approval)).toMatchObject({ approved: true });
  expect(await w.client.instance.ports.journal.read({ limit: 1 })).toMatchObject([
    { actor: 'dora', action: 'task.approve', object: task.id, details: { key: 'legal' } },
  ]);
  await w.until('task.suspended', { task: task.id, waiting_for: '#approval:security' });
  const { approvals: left } = (await w.client.approvals()).find((one) => one.task === task.id)!;
  expect(left).toEqual(['security']);
  expect(await w.client.refuse(task, { key: 'security', reason: 'a secret in it', by: 'eve' })).toBe(true);
  expect(await w.client.result(task)).toEqual([true, false]);
  await w.until('task.refused', { task: task.id, by: 'eve', approval: 'security', reason: 'a secret in it' });
});

it('waits for a vote, and resumes as soon as it ends', async () => {
  const merge = capability('merge').handle(async (_, context) => {
    const vote = await context.once('vote', async () => {
      const { id } = await context.client.votes.open('Merge it?', { voters: ['ben'], timeoutMs: 600_000 });
      return id;
    });
    return (await context.vote(vote)).decision;
  });
  await w.join('ann', [merge]);
  const task = await w.client.submit('merge');
  const { waiting_for: target } = await w.until('task.suspended', { task: task.id });
  const ben = w.client.onBehalfOf({ traceparent: '', author: 'ben' } as never);
  await ben.votes.cast(target.replace('#vote:', ''), { choice: 'yes' });
  expect(await w.client.result(task, { timeoutMs: 30_000 })).toBe('approved');
});

it('resumes on another agent at the requested time after its own agent is gone', async () => {
  const nap = capability('nap').handle(async (_, context) => {
    const since = await context.once('since', () => w.clock.now());
    await context.sleep('nap', 2500);
    return { agent: context.agent, ms: w.clock.now() - since };
  });
  const ann = await w.join('ann', [nap]);
  const task = await w.client.submit('nap');
  await w.until('task.suspended', { task: task.id });
  await ann.stop();
  await w.join('ben', [nap]);
  const { agent: by, ms } = (await w.client.result(task)) as { agent: string; ms: number };
  expect(by).toBe('ben');
  expect(ms).toBeGreaterThanOrEqual(2490);
});

it('a handler that swallows the suspension error still waits, and can catch the error of a dead subtask', async () => {
  const careful = capability('careful').handle(async (_, context) => {
    try {
      return await context.subtask('part', 'bad', {}, { retry: { max_attempts: 1 } });
    } catch (error) {
      return (error as { code: string }).code;
    }
  });
  const bad = capability('bad').handle(async () => {
    await w.until('task.suspended', { capability: 'careful' });
    throw new Error('it is broken');
  });
  await w.join('ann', [careful]);
  await w.join('ben', [bad]);
  const task = await w.client.submit('careful');
  await w.until('task.suspended', { task: task.id });
  expect(await w.client.result(task)).toBe('TASK_DEAD');
});

it('tasks that each wait for 10 subtasks all finish on an agent with 2 slots', async () => {
  const { client } = w;
  const part = capability('part').handle((input) => (input as { n: number }).n);
  const whole = capability('whole').handle(async (_, context) => {
    const parts = await context.subtasks(
      'parts',
      'part',
      Array.from({ length: 10 }, (_, n) => ({ n })),
    );
    return (parts as number[]).reduce((sum, n) => sum + n, 0);
  });
  await w.join('worker', [part, whole], { concurrency: 2 });
  const tasks = await Promise.all(Array.from({ length: caseCount(200) }, () => client.submit('whole')));
  const results = await Promise.all(tasks.map((task) => client.result(task)));
  expect(results).toEqual(tasks.map(() => 45));
});

it('cancelling a suspended task ends it permanently', async () => {
  const wait = capability('wait').handle((_, context) => context.approval('never'));
  await w.join('ann', [wait]);
  const task = await w.client.submit('wait');
  await w.until('task.suspended', { task: task.id });
  await w.client.cancel(task);
  expect(await w.client.approve(task)).toBe(false);
  await w.eventually(
    () => state(task.id),
    (now) => now === 'cancelled',
  );
});

it('a handler that catches the suspension error cannot undo its steps in response', async () => {
  let undone = 0;
  const book = capability('book').handle(async (_, context) => {
    try {
      await context.sleep('a while', 1500);
    } catch {
      await context.once('refund', () => {
        undone += 1;
      });
    }
    return 'booked';
  });
  await w.join('ann', [book]);
  expect(await w.client.result(await w.client.submit('book'))).toBe('booked');
  expect(undone).toBe(0);
});

it('a handler still gets the results of its subtasks after their retention', async () => {
  const short = await VirtualWorld.open({ settings: { MUSTER_RETENTION_MS: 1000 } });
  try {
    const part = capability('part').handle(() => 7);
    const whole = capability('whole').handle(async (_, context) => {
      const size = await context.subtask('part', 'part');
      await context.approval('go on');
      return size;
    });
    await short.join('ann', [part, whole]);
    const task = await short.client.submit('whole');
    await short.until('task.suspended', { task: task.id, waiting_for: '#approval:go on' });
    // Retention deletes finished tasks, including a subtask whose result its parent has not recorded yet.
    await short.manager();
    const later = await short.client.submit('part');
    await short.eventually(
      () => short.client.task(later.id),
      (found) => found === undefined,
    );
    await short.client.approve(task);
    expect(await short.client.outcome(task)).toMatchObject({ output: 7 });
  } finally {
    await short.close();
  }
});

it('waits for a result with a timeout, and records that it timed out', async () => {
  const ended = new Set<string>();
  const slow = capability('slow').handle(() =>
    w.until('task.suspended', { waiting_for: '#approval:go on' }).then(() => 'slow'),
  );
  const quick = capability('quick').handle(() => 'quick');
  const patient = capability('patient').handle(async (_, context) => {
    const [first, second] = await context.once('submit', async () =>
      Promise.all([context.client.submit('slow'), context.client.submit('quick')]).then((both) => both.map(String)),
    );
    const late = await context.result(first!, { timeoutMs: 1500 }).catch(({ code }: { code: string }) => code);
    const inTime = await context.result(second!, { timeoutMs: 60_000 });
    // By now the slow one has ended, too.
    await context.approval('go on');
    ended.add(String(await context.result(first!)));
    return [late, inTime, ...ended];
  });
  await w.join('ann', [patient, quick]);
  await w.join('ben', [slow]);
  const task = await w.client.submit('patient');
  await w.until('task.completed', { capability: 'slow' });
  await w.eventually(
    () => w.client.approve(task),
    (approved) => approved,
  );
  expect(await w.client.result(task)).toEqual(['WAIT_TIMEOUT', 'quick', 'slow']);
});

it('waits again in the next attempt if the previous attempt failed because the wait timed out', async () => {
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const slow = capability('slow').handle(() => released.then(() => 'slow'));
  let timeoutMs = 1200;
  const patient = capability('patient').handle(async (_, context) => {
    const first = await context.once('submit', async () => String(await context.client.submit('slow')));
    return context.result(first, { timeoutMs });
  });
  await w.join('ann', [patient]);
  await w.join('ben', [slow]);
  const task = await w.client.submit('patient', {}, { retry: { base_ms: 10, cap_ms: 20 } });
  await w.until('task.retrying', { capability: 'patient' });
  timeoutMs = 60_000;
  release();
  expect(await w.client.result(task)).toBe('slow');
  expect(await w.client.task(task.id)).toMatchObject({ failed_attempts: 1 });
});

it('a long sleep suspends immediately, even with a timeout of less than a second', async () => {
  const nap = capability('nap').handle((_, context) => context.sleep('nap', 3000).then(() => 'rested'));
  await w.join('ann', [nap]);
  // If the handler waited a second before suspending, all three would.
  const retry = { max_attempts: 3, base_ms: 1, cap_ms: 1 };
  const task = await w.client.submit('nap', {}, { timeoutMs: 900, retry });
  expect(await w.client.outcome(task)).toMatchObject({ output: 'rested' });
});
