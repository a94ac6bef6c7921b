// The Redis indexes by tenant: what a list costs, what its cursor reveals, and what earlier versions leave behind.
import { partitionOf, spreadId } from '../../../../src/base/partitions.js';
import { newRunId } from '../../../../src/base/time/clock.js';
import { RedisDeadLetterStore } from '../../../../src/core/queue/dead-letters/redis-store.js';
import { keyOf } from '../../../../src/core/queue/dead-letters/store.js';
import type { NewTask } from '../../../../src/core/queue/submit/store.js';
import { findTasks } from '../../../../src/core/tasks/views/list.js';
import { joinTaskStores } from '../../../../src/modules/storage/partitions/tasks.js';
import { aLetter } from '../../../support/letter-of.js';
import { type LiveTasks, liveTasks } from '../../../support/live-tasks.js';
import { aContext, aTask, CANCEL, RETENTION } from '../../../support/task-stage.js';

const { signal } = new AbortController();
let live: LiveTasks;
beforeEach(async () => {
  live = await liveTasks({ retentionMs: RETENTION });
});
afterEach(() => live.close());

const submit = (id: string, over: Partial<NewTask>) => live.store.submit(aTask(id, over), aContext({ root: id }), '');
const submitRun = (run: string, tasks: NewTask[], append = false) =>
  live.store.submitRun({ run, tasks, labels: {}, digest: '', append }, aContext({ root: run }));

it("reads none of a large tenant's work for a small tenant, and never stops at a run of the large one", async () => {
  const asking = { requiresApproval: true, lineage: { labels: { team: 'x' } } };
  await submit('old', { tenant: 'small', ...asking });
  live.clock.advance(1);
  await Promise.all(Array.from({ length: 3600 }, (_, i) => submit(`big${i}`, { tenant: 'large', ...asking })));
  live.clock.advance(1);
  await submit('young', { tenant: 'small', ...asking });
  const connection = await live.connect('reader');
  const store = await live.over(connection);
  const read = async () => {
    const before = connection.stream.bytesRead;
    const filter = { tenant: 'small', labels: { team: 'x' }, limit: 10 };
    expect(await store.page(filter)).toEqual({ tasks: ['young', 'old'].map((id) => expect.objectContaining({ id })) });
    expect((await store.runs(filter)).runs.map(({ run }) => run.id)).toEqual(['young', 'old']);
    expect(await store.approvals(10, undefined, 'small')).toEqual({
      tasks: ['old', 'young'].map((id) => expect.objectContaining({ id })),
    });
    return connection.stream.bytesRead - before;
  };
  expect(await read()).toBeGreaterThan(100_000);
  await store.completeIndexes(signal);
  expect(await read()).toBeLessThan(10_000);
});

it('lists the work of a tenant in several partitions', async () => {
  const other = await liveTasks({ retentionMs: RETENTION });
  try {
    const store = joinTaskStores([live.store, other.store]);
    await store.completeIndexes(signal);
    const own: string[] = [];
    for (let n = 0; n < 12;) {
      const id = spreadId(newRunId(), 2);
      if (partitionOf(id) !== n % 2) continue;
      const tenant = n++ % 3 === 0 ? 'other' : 'acme';
      await store.submit(aTask(id, { tenant, requiresApproval: true }), aContext({ root: id }), '');
      if (tenant === 'acme') own.push(id);
      for (const { clock } of [live, other]) clock.advance(1);
    }
    expect((await store.approvals(20, undefined, 'acme')).tasks.map(({ id }) => id)).toEqual(own);
    own.reverse();
    expect((await findTasks(store, { tenant: 'acme', limit: 20 })).map(({ id }) => id)).toEqual(own);
    expect((await store.runs({ tenant: 'acme', limit: 20 })).runs.map(({ run }) => run.id)).toEqual(own);
  } finally {
    await other.close();
  }
});

it('finds the one task of another tenant at the end of a long run', async () => {
  const tasks = (run: string, from: number, count: number, tenant: string) =>
    Array.from({ length: count }, (_, i) => aTask(`${run}.t${from + i}`, { tenant }));
  await submitRun('r', tasks('r', 0, 1, 'acme'));
  for (let from = 1; from < 2500; from += 500) await submitRun('r', tasks('r', from, 500, 'acme'), true);
  const listed = async () => (await live.store.runs({ tenant: 'acme', limit: 1 })).runs.length;
  expect(await listed()).toBe(1);
  await submitRun('r', tasks('r', 9000, 1, 'other'), true);
  expect(await listed()).toBe(0);
});

it('deletes the index of a tenant with its last run', async () => {
  await submit('alone', { tenant: 'acme' });
  await submitRun('r', [aTask('r.a', { tenant: 'acme' }), aTask('r.b', { tenant: 'other' })]);
  for (const id of ['alone', 'r.a', 'r.b']) await live.store.cancel(id, CANCEL);
  live.clock.advance(RETENTION + 1);
  await live.store.expire(100);
  expect(await live.storedKeys()).toEqual([]);
});

it('notices that an earlier version has replaced one dead letter with another', async () => {
  const { redis, keys } = live;
  const letters = new RedisDeadLetterStore(redis, keys);
  const [gone, added] = ['gone', 'added'].map((task) => aLetter(`${task}:1`, { task, death: 1, tenant: 'acme' }));
  await letters.keep([gone!, added!]);
  await redis.zrem(keys.letters, gone!.id);
  await redis.hdel(keys.letter, gone!.id);
  await redis.hdel(keys.letterTenants, added!.id);
  await redis.zrem(keys.tenantLetters('acme'), added!.id);
  const ids = async (pages: AsyncIterable<readonly { id: string }[]>) => {
    const found: string[] = [];
    for await (const page of pages) found.push(...page.map(({ id }) => id));
    return found;
  };
  expect(await ids(letters.unattributed())).toEqual(['added:1']);
  await letters.keep([added!]);
  expect([await ids(letters.unattributed()), await ids(letters.all({ tenant: 'acme' }))]).toEqual([[], ['added:1']]);
  await letters.settle([keyOf(added!)], 'discarded');
  await letters.recount();
  expect((await live.storedKeys()).filter((key) => key.includes('label:'))).toEqual([]);
});

it('counts and finds the dead letters that an earlier version has added and removed', async () => {
  const { redis, keys } = live;
  const letters = new RedisDeadLetterStore(redis, keys);
  await letters.keep(['gone', 'stays'].map((id) => aLetter(id)));
  await redis.zrem(keys.letters, 'gone');
  await redis.hdel(keys.letter, 'gone');
  for (let n = 0; n < 30; n++) {
    const { task, death, ...rest } = aLetter(`old-${n}:1`, { task: `old-${n}`, death: 1, fingerprint: 'abc' });
    await redis.zadd(keys.letters, Date.parse(rest.died_at), rest.id);
    await redis.hset(keys.letter, rest.id, JSON.stringify({ task, death, ...rest }));
  }
  const counts = (await letters.tallies({})).map(({ newest, count }) => [newest.fingerprint, count]);
  expect(Object.fromEntries(counts)).toEqual({ abc: 30, [aLetter('stays').fingerprint]: 1 });
  const found: string[] = [];
  for await (const page of letters.all({ names: ['old-0'] })) found.push(...page.map(({ id }) => id));
  expect(found).toEqual(['old-0:1']);
});
