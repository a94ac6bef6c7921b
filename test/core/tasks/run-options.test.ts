// The options of a run, and the options of submit() for the tasks of runs and schedules.

import { capability } from 'muster';
import { delay, offer, outcome, result, useManualWorld, world } from '../worker/manual-workflows.js';

useManualWorld();

const leaf = capability('leaf').handle((_, { priority }) => priority);
const slow = capability('slow').handle(() => delay(60_000));
const priorities = async (run: string) => (await world.client.tasks({ run })).map(({ priority }) => priority);

describe('the priority of a run', () => {
  const tasks = [
    { key: 'a', capability: 'leaf' },
    { key: 'b', capability: 'leaf', after: ['a'], priority: 'P3' as const },
  ];

  it('goes to the tasks that state none, also when they are added later', async () => {
    await world.until(world.client.run({ id: 'r', priority: 'P1', tasks }));
    await world.until(world.client.submit('leaf', {}, { after: ['r.b'] }));
    expect(await priorities('r')).toEqual(['P1', 'P3', 'P1']);
  });

  it('can be changed for the whole run, until it ends', async () => {
    const run = await world.until(world.client.run({ tasks }));
    expect(await world.until(world.client.setPriority(run, 'P0'))).toBe('P2');
    const added = await world.until(world.client.submit('leaf', {}, { after: [run.tasks[1]!] }));
    await offer(leaf);
    expect(await result(added.id)).toBe('P0');
    expect(await priorities(run.id)).toEqual(['P0', 'P0', 'P0']);
    await expect(world.client.setPriority(run, 'P1')).rejects.toMatchObject({ code: 'PRIORITY_FIXED' });
  });
});

it('ends the unfinished tasks of a run at its deadline, including added ones', async () => {
  await offer(leaf, slow);
  const submit = () =>
    world.until(
      world.client.run({
        id: 'r',
        deadlineMs: 10_000,
        tasks: [{ capability: 'leaf' }, { capability: 'slow' }, { key: 'early', capability: 'slow', deadlineMs: 2000 }],
      }),
    );
  const add = () => world.until(world.client.submit('slow', {}, { after: ['r.leaf'], idempotencyKey: 'once' }));
  await submit();
  const added = await add();
  await world.advance(5000);
  expect(await submit()).toMatchObject({ id: 'r' });
  expect((await add()).id).toBe(added.id);
  expect(await world.client.runState('r')).toMatchObject({ done: 2, failed: 1 });
  await world.advance(7000);
  expect(await world.client.runState('r')).toMatchObject({ status: 'failed', failed: 3 });
  expect(await outcome(added.id)).toMatchObject({ reason: 'deadline' });
});

it('starts a trigger at the end of a run, with its name and labels', async () => {
  const seen: unknown[] = [];
  await offer(
    leaf,
    capability('summary').handle((event) => void seen.push(event)),
  );
  await world.until(
    world.client.triggers.set({ name: 'ends', when: { topic: 'run.finished' }, task: { capability: 'summary' } }),
  );
  await world.advance(5000);
  const labels = { repo: 'mobile' };
  await world.until(world.client.run({ id: 'r', name: 'Upgrade mobile', labels, tasks: [{ capability: 'leaf' }] }));
  await world.advance(5000);
  expect(seen).toEqual([expect.objectContaining({ run: 'r', name: 'Upgrade mobile', labels, status: 'completed' })]);
});

describe('the options of submit()', () => {
  const options = {
    timeoutMs: 1500,
    requiresApproval: true,
    risk: 0.5,
    assignedTo: 'ann',
    orderKey: 'k',
    expirationMs: 9000,
  };
  const stored = {
    constraints: { timeout: 1.5, requires_approval: true },
    assigned_to: 'ann',
    order_key: 'k',
    expiration_ms: 9000,
  };

  it('apply to the tasks of a run', async () => {
    const notBefore = new Date(world.clock.now() + 5000);
    const after = [{ task: 'a', onFailure: 'continue' as const }];
    const tasks = [
      { key: 'a', capability: 'leaf' },
      { key: 'b', capability: 'leaf', after, notBefore, ...options },
    ];
    const run = await world.until(world.client.run({ idempotencyKey: 'k', tasks }));
    expect(await world.client.task(run.tasks[1]!)).toMatchObject({
      ...stored,
      risk: 0.5,
      after: [{ task: 'a', on_failure: 'continue' }],
    });
    expect(await world.until(world.client.run({ idempotencyKey: 'k', tasks }))).toEqual(run);
  });

  it('apply to the task of a schedule', async () => {
    const task = { capability: 'leaf', ...options };
    expect((await world.until(world.client.schedules.add({ name: 's', every_ms: 60_000, task }))).task).toMatchObject(
      stored,
    );
  });

  it('are refused beside the field that they set', async () => {
    const tasks = [{ capability: 'leaf', timeoutMs: 1000, constraints: { timeout: 2 } }];
    await expect(world.client.run({ tasks })).rejects.toThrow("'timeout' is also set");
  });
});
