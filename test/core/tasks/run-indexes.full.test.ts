// The Redis indexes by root and label: partitions, upgrades, and the audit.

import { partitionOf, spreadId } from '../../../src/base/partitions.js';
import { newRunId } from '../../../src/base/time/clock.js';
import { labelDigest } from '../../../src/core/queue/task/run-indexes.js';
import type { TaskStore } from '../../../src/core/stores.js';
import { joinTaskStores } from '../../../src/modules/storage/partitions/tasks.js';
import { RedisAuditStore } from '../../../src/modules/views/audit/redis-store.js';
import { checkTask } from '../../../src/modules/views/audit/rules/task.js';
import { type LiveTasks, liveTasks } from '../../support/live-tasks.js';
import { aContext, aRunOf, aTask, RETENTION } from '../../support/task-stage.js';
import { listed, playTrees } from './store-trees.suite.js';

const labels = { team: 'x' };
const below = aContext({ root: 'top', hops: 1 });
const { signal } = new AbortController();

let live: LiveTasks;
beforeEach(async () => {
  live = await liveTasks({ retentionMs: RETENTION });
});
afterEach(() => live.close());

async function submitChildren(store: TaskStore): Promise<void> {
  const lineage = { parent: 'top', labels };
  await store.submit(aTask('alone', { lineage }), below, '');
  await store.submitRun({ run: 'r', tasks: [aTask('r.a', { lineage })], labels: {}, digest: '', append: false }, below);
}
const lists = () => Promise.all([{ root: 'top' }, { labels }].map((filter) => listed(live.store, filter)));
const BOTH = ['r.a', 'alone'];
const indexKeys = async () => (await live.storedKeys()).filter((key) => /:(tree:|label:|indexed$)/.test(key));

it('has no index for a root without descendants and labels', async () => {
  await live.store.submit(aTask('top'), aContext({ root: 'top' }), '');
  await live.store.submitRun({ run: 'r', tasks: [aTask('r.a')], labels: {}, digest: '', append: false }, aContext());
  expect(await indexKeys()).toEqual([]);
});

it('lists trees whose members are in several partitions', async () => {
  const other = await liveTasks({ retentionMs: RETENTION });
  try {
    const pass = (ms: number): void => {
      for (const { clock } of [live, other]) clock.advance(ms);
    };
    const inPartition = (partition: number): string => {
      for (;;) {
        const id = spreadId(newRunId(), 2);
        if (partitionOf(id) === partition) return id;
      }
    };
    await playTrees(joinTaskStores([live.store, other.store]), pass, 4, (n) => inPartition(n % 2));
    expect([await live.storedKeys(), await other.storedKeys()]).toEqual([[], []]);
  } finally {
    await other.close();
  }
});

it('indexes the descendants that an earlier version stored, and drops those that it deleted', async () => {
  const { redis, keys, store } = live;
  await store.submit(aTask('old'), below, '');
  await redis.del(keys.tree('top'), keys.indexed);
  await store.completeIndexes(signal);
  expect(await listed(store, { root: 'top' })).toEqual(['old']);
  await redis.del(keys.task('old'), keys.body('old'), keys.runs);
  expect(await listed(store, { root: 'top' })).toEqual([]);
  await store.completeIndexes(signal);
  expect(await indexKeys()).toEqual([]);
});

it.each(['tree', 'label', 'indexed'] as const)('audits and repairs the loss of the key %s', async (lost) => {
  const { redis, keys, store, clock } = live;
  await submitChildren(store);
  const audits = new RedisAuditStore(redis, keys, { now: () => clock.now() });
  const findings = async () => (await audits.readTasks(BOTH.map((task) => ({ task })))).flatMap(checkTask);
  expect(await findings()).toEqual([]);
  await redis.del({ tree: keys.tree('top'), label: keys.label(labelDigest('team', 'x')), indexed: keys.indexed }[lost]);
  const found = await findings();
  expect(found).toMatchObject(BOTH.map((subject) => ({ rule: 'listing', subject })));
  for (const { repair } of found) expect((await store.repair(repair as { id: string })).done).toEqual(['indexes']);
  expect([await findings(), await lists()]).toEqual([[], [BOTH, BOTH]]);
});

describe('dead tasks', () => {
  const firstDead = async () => (await live.store.page({ states: ['dead'], limit: 10 })).tasks.map(({ id }) => id);

  beforeEach(async () => {
    await live.store.completeIndexes(signal);
    const tasks = aRunOf('r', ['a', 'b after a']);
    await live.store.submitRun({ run: 'r', tasks, labels: {}, digest: '', append: false }, aContext());
    await live.store.cancel('r.a', { state: 'dead', reason: 'deadline' });
    live.clock.advance(1);
  });

  it('lists them on the first page, behind more tasks than a page scans', async () => {
    const tasks = Array.from({ length: 31_000 }, (_, n) => aTask(`new.t${n}`));
    await live.store.submitRun({ run: 'new', tasks, labels: {}, digest: '', append: false }, aContext({ root: 'new' }));
    expect(await firstDead()).toEqual(['r.a', 'r.b']);
    const { capability } = tasks[0]!;
    const { tasks: withOutcomes } = await live.store.page({ capability, withOutcomes: true, limit: 10 });
    expect(withOutcomes.map(({ id }) => id)).toEqual(['r.a', 'r.b']);
  });

  it('lists those of an earlier version, before and after a manager has indexed them', async () => {
    const { redis, keys, store } = live;
    await redis.del(keys.deadRuns, keys.outcomeRuns(aTask('a').capability), keys.indexed, keys.epoch);
    expect(await firstDead()).toEqual(['r.a', 'r.b']);
    await store.completeIndexes(signal);
    expect(await firstDead()).toEqual(['r.a', 'r.b']);
  });
});
