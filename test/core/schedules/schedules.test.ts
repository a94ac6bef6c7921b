// Schedules with a manager: missed occurrences, overlap, broken schedules and jitter.

import { capability } from '../../../src/core/worker/capability.js';
import { readSchedule } from '../../../src/interfaces/cli/commands/schedule/schedule.js';
import { VirtualWorld } from '../virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
});
afterEach(() => w.close());

const count = async (name: string) => (await w.client.schedules.get(name))?.fired ?? 0;

it("catches up on missed occurrences according to the schedule's policy", async () => {
  // The manager starts first only so that all its events are captured. Each schedule is stored with missed occurrences.
  await w.manager();
  const { schedules } = w.client.instance.ports;
  const now = Math.floor((await schedules.now()) / 1000) * 1000;
  const HOUR = 3_600_000;
  const times = { anchorAt: now - 10 * HOUR - 5000, nextAt: now - 4 * HOUR - 5000 };
  for (const catch_up of ['none', 'last', 'all'] as const) {
    const spec = { name: catch_up, every_ms: HOUR, task: { capability: 'sum' }, catch_up, catch_up_limit: 3 };
    // The last occurrence was five seconds ago, which is on time even for `none`.
    await schedules.put({ ...spec, overlap: 'allow' }, times, false);
  }
  await w.until('schedule.skipped', { schedule: 'all', reason: 'missed', moments: 2 });
  const made = await w.eventually(
    () => Promise.all(['none', 'last', 'all'].map(count)),
    (counts) => counts[0] === 1 && counts[1] === 1 && counts[2] === 3,
  );
  expect(made).toEqual([1, 1, 3]);
  const shown = await Promise.all(['none', 'last', 'all'].map((name) => w.client.schedules.get(name)));
  expect(shown.map((schedule) => schedule!.skipped)).toEqual([4, 4, 2]);
  // The store counts a task before the manager announces it.
  const fired = await w.eventually(
    () => w.seen('schedule.fired', { schedule: 'all' }).map(({ task }) => task),
    (tasks) => tasks.length >= 3,
  );
  expect(fired).toEqual([2, 1, 0].map((hours) => `all-${stamp(now - 5000 - hours * HOUR)}`));
  const stamps = shown.map((schedule) => schedule!.next_at);
  expect(new Set(stamps)).toEqual(new Set([new Date(now + HOUR - 5000).toISOString()]));
});

const stamp = (moment: number) => `${new Date(moment).toISOString().slice(0, 19).replace(/[-:]/g, '').toLowerCase()}z`;

it('cancel_previous cancels the previous task wherever it runs, and queue waits for it', async () => {
  await w.manager();
  const stopped: string[] = [];
  const hang = capability('hang').handle(
    (input, { signal }) =>
      new Promise((_, reject) =>
        signal.addEventListener('abort', () => {
          stopped.push((input as { of: string }).of);
          reject(signal.reason);
        }),
      ),
  );
  await w.join('ann', hang, { concurrency: 4 });
  const { schedules } = w.client;
  for (const overlap of ['cancel_previous', 'queue'] as const) {
    const name = overlap.replace('_', '-');
    await schedules.add({ name, every_ms: 1000, task: { capability: 'hang', parameters: { of: name } }, overlap });
  }
  // A task that is cancelled before it starts has no handler to stop, so wait for a later one.
  await w.eventually(
    () => stopped,
    (names) => names.includes('cancel-previous'),
  );
  await schedules.pause('cancel-previous');
  const ended = await w.client.tasks({ capability: 'hang', states: ['cancelled'] });
  expect(ended[0]!.error!.message).toBe("Schedule 'cancel-previous' came round again.");

  const waiting = await w.eventually(
    () => schedules.get('queue'),
    (schedule) => schedule?.queued_at !== undefined && schedule.skipped > 0,
  );
  expect(waiting!.fired).toBe(1);
  await w.client.cancel(waiting!.last_task!);
  const { task } = await w.until(
    'schedule.fired',
    (record) => record.schedule === 'queue' && record.task !== waiting!.last_task,
  );
  expect((await w.client.task(task))?.schedule).toEqual({ name: 'queue', at: waiting!.queued_at });
  await schedules.remove('queue');
  for (const { id } of await w.client.tasks({ capability: 'hang', states: ['ready', 'dispatched', 'running'] }))
    await w.client.cancel(id);
});

it.each([{ requires: ['gpu'] }, { route: 'least-connections' as const }])(
  'applies the overlap policy and the budget to a task with %j',
  async (routing) => {
    await w.manager();
    const task = { capability: 'train', budget: { usd: 1 }, ...routing };
    await w.client.schedules.add({ name: 'often', every_ms: 1000, overlap: 'skip', task });
    await w.until('schedule.skipped', { schedule: 'often' });
    const { fired, last_task } = (await w.client.schedules.get('often'))!;
    expect([fired, (await w.client.tasks()).map(({ id }) => id)]).toEqual([1, [last_task]]);
    expect(await w.client.budgets.get(last_task!)).toMatchObject({ limits: { usd: 1 } });
  },
);

it('any number of broken schedules do not delay the others', async () => {
  // More than a manager checks in one iteration, and all due before the valid schedule.
  for (const name of Array.from({ length: 101 }, (_, n) => `broken-${n}`)) {
    await w.client.schedules.add({ name, every_ms: 1000, task: { capability: 'tick' } });
    const spec = { name, cron: 'no', time_zone: 'UTC', task: { capability: 'NOT A NAME', priority: 'P9' } };
    await w.redis.hset(`${w.prefix}:schedule:${name}`, 'j', JSON.stringify(spec));
  }
  await w.client.schedules.add({ name: 'sound', every_ms: 1000, task: { capability: 'tick' } });
  await w.manager();
  await w.until('loop.failed', { loop: 'schedules' });
  await w.until('schedule.fired', { schedule: 'sound' });
});

it('with jitter, creates the task on time and makes it ready within the jitter window', async () => {
  await w.manager();
  const { schedules } = w.client.instance.ports;
  const now = Math.floor((await schedules.now()) / 1000) * 1000;
  const spec = { name: 'spread', every_ms: 60_000, jitter_ms: 50_000, task: { capability: 'tick' } };
  await schedules.put(spec, { anchorAt: now - 60_000, nextAt: now }, false);
  const { task } = await w.until('schedule.fired', { schedule: 'spread' });
  const { due_at, ready_at } = (await w.client.task(task))!;
  const ready = Date.parse(due_at ?? ready_at!);
  expect(ready).toBeGreaterThanOrEqual(now);
  expect(ready).toBeLessThanOrEqual(now + 52_000);
});

it('moves the next occurrence when only the time zone is replaced', async () => {
  const { schedules } = w.client;
  const spec = { name: 'report', cron: '0 9 * * *', task: { capability: 'report' } };
  expect((await schedules.add({ ...spec, time_zone: 'UTC' })).next_at).toContain('T09:00:00');
  expect((await schedules.add({ ...spec, time_zone: 'Asia/Tokyo' }, { replace: true })).next_at).toContain('T00:00:00');
});

it("limits an attempt to the duration in --timeout of 'muster schedule add'", async () => {
  await w.client.schedules.add(readSchedule('report', { every: '1h', capability: 'report', timeout: '90s' }));
  const { id } = await w.client.schedules.run('report');
  expect(await w.client.task(id)).toMatchObject({ constraints: { timeout: 90 } });
});
