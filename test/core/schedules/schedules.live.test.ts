// Schedules with real managers: each occurrence creates one task, however many managers run or are killed.
import { capability } from '../../../src/core/worker/capability.js';
import { type Environment, environmentOf, json, muster } from '../../interfaces/cli/terminal.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w.close());

const echo = (name: string) => capability(name).handle((input) => input);
const count = async (name: string) => (await w.client.schedules.get(name))?.fired ?? 0;

it('fires each occurrence once with two managers when one is killed and replaced', async () => {
  const [first] = await Promise.all([w.spawnManager(), w.spawnManager(), w.join('ann', echo('tick'))]);
  const { schedules } = w.client;
  const added = await schedules.add({
    name: 'tick',
    every_ms: 1000,
    task: { capability: 'tick', parameters: { n: 1 } },
    catch_up: 'all',
    catch_up_limit: 100,
    overlap: 'allow',
  });
  await eventually(
    () => count('tick'),
    (fired) => fired >= 2,
    { withinMs: 15_000 },
  );
  await first.kill();
  await w.spawnManager();
  await eventually(
    () => count('tick'),
    (fired) => fired >= 6,
    { withinMs: 20_000 },
  );
  await schedules.pause('tick');
  const { fired, skipped, last_at } = (await schedules.get('tick'))!;
  const tasks = await w.client.tasks({ capability: 'tick', limit: 1000 });
  const moments = tasks.map((task) => Date.parse(task.schedule!.at)).sort((a, b) => a - b);
  const expected = Array.from({ length: fired }, (_, i) => Date.parse(added.next_at!) + i * 1000);
  expect(moments).toEqual(expected);
  expect([skipped, last_at]).toEqual([0, new Date(expected.at(-1)!).toISOString()]);
  for (const task of tasks) await w.client.result(task.id);
  expect(new Set(tasks.map((task) => task.schedule!.name))).toEqual(new Set(['tick']));
}, 120_000);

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
  const made = await eventually(
    () => Promise.all(['none', 'last', 'all'].map(count)),
    (counts) => counts[0] === 1 && counts[1] === 1 && counts[2] === 3,
  );
  expect(made).toEqual([1, 1, 3]);
  const shown = await Promise.all(['none', 'last', 'all'].map((name) => w.client.schedules.get(name)));
  expect(shown.map((schedule) => schedule!.skipped)).toEqual([4, 4, 2]);
  // The store counts a task before the manager announces it.
  const fired = await eventually(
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
  await eventually(
    () => stopped,
    (names) => names.includes('cancel-previous'),
  );
  await schedules.pause('cancel-previous');
  const ended = await w.client.tasks({ capability: 'hang', states: ['cancelled'] });
  expect(ended[0]!.error!.message).toBe("Schedule 'cancel-previous' came round again.");

  const waiting = await eventually(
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
}, 60_000);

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

describe('muster schedule', () => {
  let env: Environment;
  beforeEach(() => {
    env = environmentOf(w);
  });

  it('adds, shows, lists, runs, pauses, resumes and removes', async () => {
    const add = [
      'schedule',
      'add',
      'report',
      '--cron',
      '0 9 * * 1-5',
      '--tz',
      'Europe/Berlin',
      '-c',
      'tick',
      '--input',
      '{"n":1}',
    ];
    const added = await json(
      [...add, '--overlap', 'queue', '--catch-up', 'all:20', '--jitter', '5s', '-p', 'low'],
      env,
    );
    expect(added).toMatchObject({
      code: 0,
      document: {
        cron: '0 9 * * 1-5',
        overlap: 'queue',
        catch_up: 'all',
        catch_up_limit: 20,
        jitter_ms: 5000,
        paused: false,
      },
    });
    expect(await json(add, env)).toMatchObject({ code: 5, document: { error: { code: 'SCHEDULE_EXISTS' } } });
    expect((await json([...add, '--replace'], env)).document.overlap).toBeUndefined();
    const shown = await json(['schedule', 'show', 'report', '--next', '3'], env);
    expect(shown.document.next).toHaveLength(3);
    expect(shown.document.next[0]).toBe(shown.document.next_at);
    const { document: run } = await json(['schedule', 'run', 'report'], env);
    const task = await muster(['task', 'show', run.id], env);
    expect(task.out).toContain('report, for ');
    expect((await muster(['schedule', 'list'], env)).out).toMatch(/report +0 9 \* \* 1-5 Europe\/Berlin +tick/);
    expect((await json(['schedule', 'pause', 'report'], env)).document).toMatchObject({ paused: true });
    expect((await json(['schedule', 'resume', 'report'], env)).document.next_at).toBe(shown.document.next_at);
    expect((await muster(['schedule', 'remove', 'report'], env)).code).toBe(0);
    for (const what of ['show', 'pause', 'resume', 'run', 'remove']) {
      expect(await json(['schedule', what, 'report'], env)).toMatchObject({
        code: 3,
        document: { error: { code: 'SCHEDULE_NOT_FOUND' } },
      });
    }
  }, 120_000);

  it.each([
    [['--cron', '61 * * * *'], 'minute: 61'],
    [['--cron', '0 0 30 2 *'], 'never fires'],
    [['--cron', '0 9 * * *', '--tz', 'Mars/Olympus'], "'Mars/Olympus' is not a time zone"],
    [['--cron', '0 9 * * *', '--every', '1h'], 'exactly one of --cron and --every'],
    [[], 'exactly one of --cron and --every'],
    [['--every', '10ms'], 'every_ms'],
    [['--every', '1h', '--overlap', 'maybe'], 'overlap'],
    [['--every', '1h', '--catch-up', 'all:1000'], 'from 1 to 100'],
  ])(
    'rejects %j with a reason',
    async (words, why) => {
      const { code, document } = await json(['schedule', 'add', 'bad', '-c', 'tick', ...words], env);
      expect([code, document.error.code]).toEqual([2, 'INVALID_INPUT']);
      expect(document.error.message).toContain(why);
    },
    30_000,
  );
});
