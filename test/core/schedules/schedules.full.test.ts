// Schedules while managers are killed, and in the CLI.
import { capability } from '../../../src/core/worker/capability.js';
import { type Environment, environmentOf, json, muster } from '../../interfaces/cli/terminal.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let w: World;
beforeAll(async () => {
  w = await world();
});
afterEach(() => w.endMembers());
afterAll(() => w.close());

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

  it('shows that the held occurrence of a paused schedule waits for the schedule', async () => {
    const { schedules } = w.client;
    await w.manager();
    await schedules.add({ name: 'held', every_ms: 1000, overlap: 'queue', task: { capability: 'unoffered' } });
    await eventually(
      () => schedules.get('held'),
      (found) => found?.queued_at !== undefined,
      { withinMs: 15_000 },
    );
    await schedules.pause('held');
    expect((await muster(['schedule', 'show', 'held'], env)).out).toContain('waits for the schedule to be resumed');
    await schedules.remove('held');
  }, 60_000);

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
