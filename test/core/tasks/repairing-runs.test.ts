// Invariant: one replay or skip repairs a failed run, whatever its keys, and no task starts before its dependencies end.

import { capability, type RunOptions, workflow } from 'muster';
import { delay, final, offer, outcome, replay, useManualWorld, world } from '../worker/manual-workflows.js';

useManualWorld();

const log: string[] = [];
beforeEach(() => log.splice(0));

const work = capability('work').handle(async (input, { id, signal }) => {
  log.push(`${id} starts`);
  await delay((input as { ms?: number }).ms ?? 0);
  if (!signal.aborted) log.push(`${id} ends`);
});
const fails = capability('fails').handle(() => Promise.reject(final('no')));
const slow = (key: string, more = {}) => ({ key, capability: 'work', parameters: { ms: 10_000 }, ...more });
const quick = (key: string, after: string[], more = {}) => ({ key, capability: 'work', after, ...more });
const finished = () => world.until(world.client.runOutcome('r'));
const skip = (id: string) => world.until(world.client.skip(id, { reason: 'flaky' }));
const replayRun = () => world.until(world.client.deadLetters.replay({ run: 'r' }));

async function run(tasks: RunOptions['tasks'], options: Partial<RunOptions> = {}): Promise<void> {
  await world.until(world.client.run({ id: 'r', tasks, ...options }));
  await world.advance(20_000);
  log.length = 0;
}

describe.each(['fail', 'skip', 'continue'] as const)('a run with the rule %s that missed its deadline', (onFailure) => {
  beforeEach(async () => {
    await offer(work);
    await run([slow('m'), quick('a', ['m']), quick('z', ['a'])], { deadlineMs: 5000, onFailure });
  });

  it('is repaired by one replay', async () => {
    await replayRun();
    expect(await finished()).toMatchObject({ status: 'completed' });
    expect(log).toEqual(['m', 'a', 'z'].flatMap((key) => [`r.${key} starts`, `r.${key} ends`]));
  });

  it('is repaired by one skip', async () => {
    await skip('r.m');
    expect(await finished()).toMatchObject({ status: 'completed' });
  });
});

it('finds the late task of a run behind more dependents than a batch', async () => {
  const dependents = Array.from({ length: 150 }, (_, i) => quick(`a${i}`, ['z']));
  await run([slow('z'), ...dependents], { deadlineMs: 5000 });
  const { items } = await world.until(world.client.deadLetters.list());
  expect(items.map(({ task }) => task)).toEqual(['r.z']);
});

it('finds the late task of a run above one that an operator has skipped', async () => {
  const tasks = [slow('z'), quick('m', ['z']), quick('a', ['m'])];
  await world.until(world.client.run({ id: 'r', deadlineMs: 5000, tasks }));
  await skip('r.m');
  expect(await outcome('r.a')).toMatchObject({ reason: 'dependency_failed' });
});

it('ends a blocked task at its own earlier deadline', async () => {
  await run([slow('z'), quick('a', ['z'], { deadlineMs: 1000 })]);
  expect(await outcome('r.a')).toMatchObject({ reason: 'deadline' });
});

it('replays a task that continued after an expired dependency only after the replay of that one', async () => {
  const expires = { expirationMs: 1000, onFailure: 'continue' };
  await run([slow('m', expires), quick('a', ['m'], expires)]);
  await offer(work);
  await replayRun();
  await finished();
  expect(log).toEqual(['r.m starts', 'r.m ends', 'r.a starts', 'r.a ends']);
});

describe('the dependents of a skipped workflow', () => {
  const deploy = workflow('deploy', async (input, flow) => {
    await flow.step('push', () => 1, { undo: () => delay(60_000).then(() => void log.push('undone')) });
    if ((input as { fails: boolean }).fails) throw final('no');
    await flow.sleep('soak', 600_000);
  });

  it.each([false, true])('start after its compensation (it has failed: %s)', async (fails) => {
    await offer(work, deploy);
    await run([{ key: 'w', capability: 'deploy', parameters: { fails } }, quick('x', ['w'])]);
    await skip('r.w');
    await world.until(world.client.submit('work', {}, { after: ['r.w'], key: 'added' }));
    expect(await finished()).toMatchObject({ status: 'completed' });
    expect(log[0]).toBe('undone');
    expect(log).toHaveLength(5);
  });

  it('start after the compensation of its child workflow', async () => {
    const parent = workflow('parent', (_input, flow) => flow.task('child', 'deploy', {}));
    await offer(work, deploy, parent);
    await run([{ key: 'w', capability: 'parent' }, quick('x', ['w'])]);
    await skip('r.w');
    await finished();
    expect(log).toEqual(['undone', 'r.x starts', 'r.x ends']);
  });

  it.each([false, true])('wait like those that continue after a cancelled one (or a dead one: %s)', async (fails) => {
    await offer(work, deploy);
    await run([
      { key: 'w', capability: 'deploy', parameters: { fails } },
      quick('x', ['w'], { onFailure: 'continue' }),
    ]);
    if (!fails) await world.until(world.client.cancel('r.w'));
    await finished();
    expect(log).toEqual(['undone', 'r.x starts', 'r.x ends']);
  });
});

describe('the dependents of a skipped task', () => {
  const stubborn = capability('stubborn').handle(() => delay(25_000).then(() => void log.push('returns')));
  const parent = capability('parent').handle((_input, context) => context.subtask('child', 'stubborn'));
  beforeEach(() => offer(work, stubborn, parent));

  it.each([
    ['its handler', { capability: 'stubborn' }],
    ['a handler that has missed its deadline', { capability: 'stubborn', deadlineMs: 1000 }],
    ['the handler of its child', { capability: 'parent' }],
  ])('start after %s has returned', async (_, first) => {
    await run([{ key: 'a', ...first }, quick('x', ['a'])]);
    await skip('r.a');
    await world.advance(7000);
    expect(log).toEqual(['returns', 'r.x starts', 'r.x ends']);
  });

  it('wait for its handler, also behind another skipped task', async () => {
    await run([{ key: 'a', capability: 'stubborn' }, quick('m', ['a']), quick('x', ['m'])]);
    await skip('r.m');
    await skip('r.a');
    expect(await finished()).toMatchObject({ status: 'completed' });
    expect(log).toEqual(['returns', 'r.x starts', 'r.x ends']);
  });

  it('still follow its dependencies if it has died before them', async () => {
    await run([{ key: 'a', capability: 'stubborn' }, quick('m', ['a'], { deadlineMs: 1000 }), quick('x', ['m'])]);
    await skip('r.m');
    expect(await finished()).toMatchObject({ status: 'completed' });
    expect(log).toEqual(['returns', 'r.x starts', 'r.x ends']);
  });
});

it.each([
  ['failed', []],
  ['running', [{ key: 'other', capability: 'unoffered' }]],
])('repairs a %s run at the priority that it was given after the failure', async (_, others) => {
  const flaky = capability('flaky').handle((_input, { attempt, priority }) => {
    if (attempt === 1) throw final('no');
    return priority;
  });
  await offer(
    flaky,
    capability('leaf').handle((_input, { priority }) => priority),
  );
  await run([{ key: 'a', capability: 'flaky' }, { key: 'b', capability: 'leaf', after: ['a'] }, ...others]);
  await world.until(world.client.setPriority('r', 'P0'));
  await replay('r.a');
  expect([await outcome('r.a'), await outcome('r.b')]).toMatchObject([{ output: 'P0' }, { output: 'P0' }]);
});

it.each([
  [{ requiresApproval: true }, { error: { code: 'EXPIRED' } }],
  [{ orderKey: 'k' }, { status: 'completed' }],
])('begins the expiration of a continuing task with %j when all tasks above it have ended', async (wait, end) => {
  await offer(work, fails);
  const shared = 'orderKey' in wait ? wait : {};
  const last = quick('z', ['m'], { onFailure: 'continue', expirationMs: 3000, ...wait });
  const tasks = [{ key: 'd', capability: 'fails' }, slow('s', shared), quick('m', ['d', 's']), last];
  await world.until(world.client.run({ id: 'r', tasks }));
  await world.advance(9000);
  expect(await world.client.task('r.z')).toMatchObject({ status: 'blocked' });
  expect(await outcome('r.z')).toMatchObject(end);
});

describe('a dead task is not reopened', () => {
  const tasks = [{ key: 'a', capability: 'fails' }, quick('b', ['a'])];
  beforeEach(() => offer(work, fails));

  it('while another run holds the key of its run', async () => {
    const unique = { key: 'k' };
    await run(tasks, { unique });
    await run([{ key: 'a', capability: 'unoffered' }], { id: 'newer', unique });
    await expect(skip('r.a')).rejects.toThrow("run 'newer' holds");
    expect(JSON.stringify(await replayRun())).toContain("run 'newer' holds");
    await world.until(world.client.cancelRun('newer'));
    expect(await skip('r.a')).toBe(true);
  });

  it.each([
    ['failed', tasks[0]!],
    ['missed its deadline', slow('a', { deadlineMs: 1000 })],
  ])('by a skip in a cancelled run, if it has %s', async (_, first) => {
    await run([first, tasks[1]!, { key: 'other', capability: 'unoffered' }]);
    await world.until(world.client.cancelRun('r'));
    await expect(skip('r.a')).rejects.toThrow('its tree or run was cancelled');
  });
});

it('replays a task at the priority that its run was given while it was running', async () => {
  await offer(
    capability('flaky').handle(async (_input, { attempt, priority }) => {
      if (attempt > 1) return priority;
      await delay(30_000);
      throw final('no');
    }),
  );
  await run([{ key: 'a', capability: 'flaky' }]);
  await world.until(world.client.setPriority('r', 'P0'));
  await finished();
  await replayRun();
  expect(await outcome('r.a')).toMatchObject({ output: 'P0' });
});

it('starts a run after the replayed compensation of one that was replaced earlier', async () => {
  let isBroken = true;
  const undo = async () => {
    if (isBroken) throw final('no');
    await delay(60_000);
    log.push('undone');
  };
  const deploy = workflow('deploy', async (_input, flow) => {
    await flow.step('push', () => 1, { undo });
    await flow.sleep('soak', 600_000);
  });
  await offer(work, deploy);
  const unique = { key: 'k', replace: true };
  await run([{ key: 'w', capability: 'deploy' }], { id: 'first', unique });
  await run([quick('a', [])], { id: 'second', unique });
  isBroken = false;
  await replay('first.w-undo-1');
  await run([quick('a', [])], { unique });
  await finished();
  expect(log).toEqual(['undone', 'r.a starts', 'r.a ends']);
});
