// A capability fails on one of its agents or on all. Its tasks stay queued, and resume automatically.

import { capability } from '../../../../src/core/worker/capability.js';
import { Dependency } from '../../../support/dependency.js';
import { VirtualWorld } from '../../virtual-world.js';

const SETTINGS = {
  MUSTER_BREAKER_VOLUME: 10,
  MUSTER_BREAKER_WINDOW_MS: 10_000,
  MUSTER_BREAKER_OPEN_MS: 700,
  MUSTER_BREAKER_MAX_OPEN_MS: 1500,
  WORKER_CONCURRENCY: 4,
};
const FLEET = 'capability:work';

let w: VirtualWorld;
let bank: Dependency;
beforeEach(async () => {
  w = await VirtualWorld.open({ settings: SETTINGS });
  bank = await Dependency.open();
});
afterEach(async () => {
  await w.close();
  await bank.close();
});

it('excludes only the failing agent, shows that in the registry, and readmits it later', async () => {
  await w.manager();
  let broken = true;
  const runs = { bad: 0, good: 0 };
  const work = (who: 'bad' | 'good') =>
    capability('work').handle(async () => {
      runs[who] += 1;
      if (who === 'bad' && broken) throw Object.assign(new Error('my disk is full'), { code: 'ENOSPC' });
      // Otherwise the healthy agent may leave too few tasks for the other agent's breaker to open or close.
      if (who === 'good') await w.until(broken ? 'breaker.opened' : 'breaker.closed', { breaker: 'work@bad' });
      return who;
    });
  await w.join('good', work('good'), { concurrency: 2 });
  await w.join('bad', work('bad'), { concurrency: 1, fetchMode: 'pull' });
  const tasks = await Promise.all(
    Array.from({ length: 200 }, () => w.client.submit('work', {}, { retry: { base_ms: 50, max_attempts: 30 } })),
  );
  await w.until('breaker.opened', { breaker: 'work@bad' });
  const record = await w.eventually(
    async () => (await w.client.instance.ports.agents.all()).find(({ agent_id }) => agent_id === 'bad'),
    (seen) => seen?.open_breakers !== undefined,
  );
  expect(record).toMatchObject({ open_breakers: ['work'] });
  const outcomes = await Promise.all(tasks.map((task) => w.client.outcome(task)));
  expect(outcomes.map(({ output }) => output)).toEqual(tasks.map(() => 'good'));
  expect(runs.bad).toBeLessThan(40);
  expect(w.seen('breaker.opened', { breaker: FLEET })).toEqual([]);

  // The breaker closes with a task that succeeds.
  broken = false;
  const more = await Promise.all(Array.from({ length: 20 }, () => w.client.submit('work')));
  await w.until('breaker.closed', { breaker: 'work@bad' });
  for (const task of more) expect((await w.client.outcome(task)).status).toBe('completed');
  expect(
    await w.eventually(
      async () =>
        (await w.client.instance.ports.agents.all()).filter(({ open_breakers }) => open_breakers !== undefined),
      (seen) => seen.length === 0,
    ),
  ).toEqual([]);
});

it('a fast-failing agent excludes only itself, not agents with slower tasks', async () => {
  await w.manager();
  const slow = capability('work').handle(async () => {
    await w.until('breaker.opened', { breaker: 'work@bad' });
    return 'good';
  });
  const bad = capability('work').handle(() => {
    throw Object.assign(new Error('my disk is full'), { code: 'ENOSPC' });
  });
  await w.join('good', slow, { concurrency: 2 });
  await w.join('bad', bad, { concurrency: 2 });
  const retry = { base_ms: 50, max_attempts: 30 };
  const tasks = await Promise.all(Array.from({ length: 40 }, () => w.client.submit('work', {}, { retry })));
  const outcomes = await Promise.all(tasks.map((task) => w.client.outcome(task)));
  expect(outcomes.map(({ output }) => output)).toEqual(tasks.map(() => 'good'));
  expect(w.seen('breaker.opened', { breaker: FLEET })).toEqual([]);
});

it('an addressed task also waits for the breaker, and can be the probe', async () => {
  await w.manager();
  let broken = true;
  const runs: string[] = [];
  const work = capability('work').handle((_, { id }) => {
    runs.push(id);
    if (broken) throw new Error('no');
    return 'done';
  });
  await w.join('ann', work);
  const options = { assignedTo: 'ann', retry: { base_ms: 10, max_attempts: 50 } };
  const tasks = await Promise.all(Array.from({ length: 20 }, () => w.client.submit('work', {}, options)));
  await w.until('breaker.opened', { breaker: FLEET });
  broken = false;
  const outcomes = await Promise.all(tasks.map((task) => w.client.outcome(task)));
  expect(outcomes.map(({ output }) => output)).toEqual(tasks.map(() => 'done'));
  expect(w.seen('breaker.closed', { breaker: FLEET })).toHaveLength(1);
});

it('does not open for a single bad task, invalid input, or a capability without a breaker', async () => {
  await w.manager();
  const fail = (): never => {
    throw new Error('no');
  };
  const bad = capability('work').handle(fail);
  const bare = capability('bare', { breaker: false }).handle(fail);
  const ignoring = capability('picky', { breaker: { volume: 2, ignore: ['Error'] } }).handle(fail);
  await w.join('ann', [bad, bare, ignoring]);
  const retry = { base_ms: 1, max_attempts: 30, cap_ms: 2 };
  const tasks = [
    await w.client.submit('work', {}, { retry }),
    ...(await Promise.all(
      Array.from({ length: 15 }, () => w.client.submit('bare', {}, { retry: { max_attempts: 1 } })),
    )),
    ...(await Promise.all(
      Array.from({ length: 15 }, () => w.client.submit('picky', {}, { retry: { max_attempts: 1 } })),
    )),
  ];
  for (const task of tasks) expect((await w.client.outcome(task)).status).toBe('dead');
  expect(w.seen('breaker.opened')).toEqual([]);
});

it("tasks wait while an operator holds their capability's breaker open", async () => {
  await w.manager();
  await w.join(
    'ann',
    capability('work').handle(() => 'done'),
  );
  const { breakers, ports } = w.client.instance;
  await ports.breakers.open(FLEET, { by: 'operator', reason: 'we migrate', rules: breakers.rules });
  const task = await w.client.submit('work');
  const direct = await w.client.submit('work', {}, { route: 'least-connections' });
  const other = await w.join(
    'bob',
    capability('other').handle(() => 'done'),
  );
  expect(await w.client.result(await w.client.submit('other'))).toBe('done');
  expect(w.seen('task.dispatched', { capability: 'work' })).toEqual([]);
  await ports.breakers.close(FLEET, { by: 'operator', reason: 'done' });
  expect(await Promise.all([w.client.result(task), w.client.result(direct)])).toEqual(['done', 'done']);
  await other.stop();
});
