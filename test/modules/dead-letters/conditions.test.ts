// A replay meets the conditions of a submission, or is refused. Runs on virtual time.

import type { MemoryPorts } from '../../../src/app/memory-stores.js';
import { agent, capability, NonRetryableError, workflow } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { loseKeys } from '../../support/embedded.js';

let world: ManualWorld;
let desk: DeadLetters;
let error: string | undefined;

beforeEach(async () => {
  world = await ManualWorld.open();
  desk = await DeadLetters.of(world.client.instance, 'ann');
  error = 'the disk is full';
});
afterEach(() => world.close());

function failUntilFixed(): void {
  if (error !== undefined) throw new NonRetryableError(error);
}

const slow = (name: string) =>
  capability(name, { breaker: false }).handle(async () => {
    failUntilFixed();
    await new Promise<void>((resolve) => world.clock.after(500, resolve));
  });

async function die(...submission: Parameters<typeof world.client.submit>): Promise<string> {
  const task = await world.until(world.client.submit(...submission));
  await world.until(world.client.outcome(task));
  return task.id;
}

const replay = (options: object = {}) => world.until(desk.replay({ filter: {}, ...options }));
const plan = (options: object = {}) => world.until(desk.plan({ filter: {}, ...options }));
const outliveRetention = () => world.advance(3 * 86_400_000);

it('stops after a canary that fails with a different error', async () => {
  await agent('ann', slow('sync')).start(world.client);
  for (const n of [1, 2, 3]) await die('sync', { n });
  error = 'access denied';
  expect(await replay({ canary: 1 })).toMatchObject({
    redriven: 1,
    left: 2,
    stopped: 'canary',
    why: expect.stringContaining('a different error: access denied'),
  });
});

it('says that a late canary has no agent', async () => {
  const ann = await agent('ann', slow('sync')).start(world.client);
  for (const n of [1, 2]) await die('sync', { n });
  await world.until(ann.stop());
  expect(await replay({ canary: 1 })).toMatchObject({ why: expect.stringContaining("no agent of 'sync' is online") });
});

it.each([{ key: 'k' }, { key: 'k', for: 2 }])('replays one task at a time with the unique key %j', async (unique) => {
  await agent('ann', slow('sync')).start(world.client);
  for (const n of [1, 2]) {
    await die('sync', { n }, { unique });
    await world.advance(2000);
  }
  error = undefined;
  const refusal = (says: string) => ({ deed: 'refuse', refusal: 'deduplicated', says: expect.stringContaining(says) });
  expect(await plan()).toMatchObject([{ deed: 'redrive' }, refusal('is replayed first')]);
  expect(await replay()).toMatchObject({ redriven: 1, refused: [{ code: 'DEDUPLICATED' }] });
  expect(await plan()).toMatchObject([refusal('holds its unique key')]);
  await world.advance(2000);
  expect(await plan()).toMatchObject([{ deed: 'redrive' }]);
  expect(await replay()).toMatchObject({ redriven: 1, refused: [] });
});

it('claims the unique key of the capability to which a task is moved', async () => {
  await agent('ann', slow('sync')).start(world.client);
  await die('sync', {}, { unique: { key: 'k' } });
  const holder = await world.until(world.client.submit('other', {}, { unique: { key: 'k' } }));
  expect(await plan()).toMatchObject([{ deed: 'redrive' }]);
  expect(await plan({ to: { capability: 'other' } })).toMatchObject([{ says: expect.stringContaining(holder.id) }]);
  const { refused } = await replay({ to: { capability: 'other' } });
  expect(refused).toMatchObject([{ code: 'DEDUPLICATED', why: expect.stringContaining(holder.id) }]);
});

describe('after the retention period', () => {
  const calls: unknown[] = [];
  const fetch = capability('fetch').handle(() => calls.push('fetch') && 'page');
  const parse = capability('parse').handle(async (_, context) => {
    failUntilFixed();
    calls.push({ ...(await context.dependencies()) });
  });
  const crawl = workflow('crawl', async (_, flow) => {
    await flow.task('fetch', 'fetch', {});
    failUntilFixed();
  });

  async function failRun(middle: string): Promise<void> {
    const tasks = [
      { key: 'a', capability: 'fetch' },
      { key: 'b', capability: middle, after: ['a'] },
      { key: 'c', capability: 'fetch', after: ['b'] },
    ];
    await world.until(world.client.run({ id: 'r', tasks }));
    await world.until(world.client.runOutcome('r'));
  }

  beforeEach(async () => {
    calls.length = 0;
    await agent('ann', [fetch, parse, crawl]).start(world.client);
  });

  it('a task gets the results of its dependencies, and its dependents run', async () => {
    await failRun('parse');
    await outliveRetention();
    error = undefined;
    expect(await replay()).toMatchObject({ redriven: 1, refused: [] });
    expect(await world.until(world.client.runOutcome('r'))).toMatchObject({ status: 'completed' });
    expect(calls).toEqual(['fetch', { a: 'page' }, 'fetch']);
  });

  it('a workflow in a run repeats no step', async () => {
    await failRun('crawl');
    await outliveRetention();
    error = undefined;
    await replay();
    expect(await world.until(world.client.runOutcome('r'))).toMatchObject({ status: 'completed' });
    expect(calls).toHaveLength(3);
  });

  it('a task whose run was deleted runs only if forced', async () => {
    await failRun('parse');
    const [letter] = await world.until(desk.select({}));
    await outliveRetention();
    // Without an entry in the index, the run is deleted as by an earlier version.
    const { letters, world: stored } = world.client.instance.ports as MemoryPorts;
    loseKeys(stored, stored.keys.letter);
    stored.server.execute(['ZADD', stored.keys.retention, '0', 'r']);
    await world.advance(6000);
    await letters.keep([letter!]);
    error = undefined;
    expect(await world.until(desk.plan({ filter: {} }))).toMatchObject([{ refusal: 'run_expired' }]);
    expect(await replay()).toMatchObject({ redriven: 0, refused: [{ code: 'RUN_EXPIRED' }] });
    expect(await replay({ force: 'it needs no results' })).toMatchObject({ redriven: 1 });
  });

  it('a task is refused if the results that it names have expired', async () => {
    const page = await world.until(world.client.submit('fetch', {}));
    await world.until(world.client.result(page));
    await die('parse', {}, { dependencies: { page } });
    await outliveRetention();
    const { refused } = await replay();
    expect(refused).toMatchObject([{ code: 'RUN_EXPIRED', why: expect.stringContaining(page.id) }]);
  });
});
