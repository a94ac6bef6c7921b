// TaskStore contract tests for trees and labels: lists by root, parent and label, and the lifetime of their indexes.
import { partitionOf } from '../../../src/base/partitions.js';
import type { TreeCursor, TreeTask } from '../../../src/core/queue/task/lookup.js';
import type { TaskStore } from '../../../src/core/stores.js';
import type { Labels } from '../../../src/core/tasks/contract.js';
import type { PageFilter } from '../../../src/core/tasks/queries/store.js';
import { eachTask } from '../../../src/core/tasks/views/list.js';
import { testSeeds } from '../../support/seeds.js';
import { Chance } from '../../support/task-commands.js';
import { aContext, aRunOf, aTask, CANCEL, DIE, ERROR, RETENTION, retry, type Stage } from '../../support/task-stage.js';

export async function wholeTree(store: TaskStore, root: string, limit = 1000): Promise<TreeTask[]> {
  const found: TreeTask[] = [];
  let from: TreeCursor | undefined;
  do {
    const page = await store.treeTasks(root, { limit, from });
    expect(page.tasks.length).toBeLessThanOrEqual(limit);
    found.push(...page.tasks);
    from = page.next;
  } while (from !== undefined);
  return found;
}

export async function listed(store: TaskStore, filter: Partial<PageFilter>): Promise<string[]> {
  const found: string[] = [];
  for await (const { id } of eachTask(store, { limit: 1000, ...filter })) found.push(id);
  return found;
}

interface Member {
  readonly id: string;
  readonly run: string;
  readonly root: string;
  readonly path: readonly string[];
  readonly labels: Labels;
}

/** Stores a new task, a new run, or a task in an existing run, as a root or as a child of a stored task. */
async function grow(store: TaskStore, chance: Chance, members: Member[], name: string): Promise<void> {
  const parent = members.length > 0 && chance.hit(0.75) ? chance.one(members) : undefined;
  const joined = members.length > 0 && chance.hit(0.2) ? chance.one(members).run : undefined;
  const run = joined ?? name;
  const root = parent?.root ?? run;
  const path = parent === undefined ? [] : [...parent.path, parent.id];
  const own = chance.hit(0.4) ? { [chance.one(['team', 'a=b', ''])]: chance.one(['x', 'y z', '{é}']) } : {};
  const labels = { ...own, ...parent?.labels };
  const lineage = {
    ...(parent !== undefined && { parent: parent.id, ancestors: [...parent.path] }),
    ...(Object.keys(labels).length > 0 && { labels }),
  };
  const ids = joined !== undefined ? [`${run}.${name}`] : chance.hit(0.3) ? [`${run}.a`, `${run}.b`] : [run];
  const tasks = ids.map((id) => aTask(id, { lineage }));
  const context = aContext({ root, hops: path.length });
  const { outcome } =
    ids[0] === run
      ? await store.submit(tasks[0]!, context, '')
      : await store.submitRun({ run, tasks, labels: {}, digest: '', append: joined !== undefined }, context);
  expect(outcome).toBe('accepted');
  members.push(...ids.map((id) => ({ id, run, root, path, labels })));
}

async function expectLists(store: TaskStore, members: readonly Member[], limit: number): Promise<void> {
  const all = await listed(store, {});
  const expectList = async (filter: Partial<PageFilter>, matches: (member: Member) => boolean): Promise<void> => {
    const wanted = new Set(members.filter(matches).map(({ id }) => id));
    const found = await listed(store, { ...filter, limit });
    expect({ filter, found }).toEqual({ filter, found: all.filter((id) => wanted.has(id)) });
  };
  expect(all).toHaveLength(members.length);
  for (const root of new Set(members.map((member) => member.root))) {
    const tree = (await wholeTree(store, root, limit)).map(({ id, path }) => `${id} below ${path}`);
    const wanted = members.filter((member) => member.root === root);
    expect(tree.sort()).toEqual(wanted.map(({ id, path }) => `${id} below ${path}`).sort());
    await expectList({ root: wanted.at(-1)!.id }, (member) => member.root === root);
  }
  for (const parent of new Set(members.flatMap(({ path }) => path.slice(-1))))
    await expectList({ parent }, ({ path }) => path.at(-1) === parent);
  for (const labels of new Map(members.map(({ labels }) => [JSON.stringify(labels), labels])).values())
    await expectList({ labels }, (member) => Object.entries(labels).every(([k, v]) => member.labels[k] === v));
  await expectList({ labels: { team: null } }, ({ labels }) => 'team' in labels);
}

/** Grows random trees, and deletes their runs in random order. Every list must match a filter over all tasks. */
export async function playTrees(
  store: TaskStore,
  pass: (ms: number) => void,
  seed: number,
  nameOf = (n: number) => `n${n}`,
) {
  const chance = new Chance(seed);
  let members: Member[] = [];
  const ended = new Set<string>();
  /** A run is kept while the task that has submitted it is unfinished, if both are in one partition. */
  const isKept = (run: string): boolean => {
    const own = members.filter((member) => member.run === run);
    const parents = own[0]!.path.slice(-1).filter((parent) => partitionOf(parent) === partitionOf(run));
    return [...own.map(({ id }) => id), ...parents].some((id) => !ended.has(id));
  };
  const remove = async (runs: readonly string[]): Promise<void> => {
    for (const { id } of members.filter(({ run }) => runs.includes(run))) {
      await store.cancel(id, CANCEL);
      ended.add(id);
    }
    pass(RETENTION);
    while ((await store.expire(3)) > 0);
    members = members.filter(({ run }) => isKept(run));
  };
  const runs = (): string[] => [...new Set(members.map(({ run }) => run))];
  for (let round = 0; round < 3; round++) {
    for (let n = 0; n < 12; n++) {
      await grow(store, chance, members, nameOf(round * 12 + n));
      pass(chance.below(2));
    }
    await remove(chance.some(runs(), 5));
    await expectLists(store, members, 1 + chance.below(4));
  }
  await remove(runs());
}

export function testTrees(stage: () => Stage): void {
  describe('trees and labels', () => {
    it.each(testSeeds(3))(
      'lists what a scan finds, and deletes the indexes with their tasks (seed %d)',
      async (seed) => {
        await playTrees(stage().store, stage().world.pass, seed);
        expect(await stage().world.stored()).toEqual([]);
      },
    );

    it('pages through more runs of one millisecond than one read returns', async () => {
      const { store } = stage();
      await stage().submit('m');
      const ids = Array.from({ length: 1200 }, (_, i) => `${i % 2 === 0 ? 'a' : 'z'}${i}`);
      const child = (id: string) => aTask(id, { lineage: { parent: 'm' } });
      await Promise.all(ids.map((id) => store.submit(child(id), aContext({ root: 'm', hops: 1 }), '')));
      for (const limit of [700, 5000])
        expect((await wholeTree(store, 'm', limit)).map(({ id }) => id).sort()).toEqual([...ids, 'm'].sort());
    });

    it('shows the lineage of a task', async () => {
      const { store } = stage();
      const shown = { parent: 'b', step: 'summarize 3', detached: true, labels: { team: 'x' }, budgeted: true };
      const lineage = { ...shown, ancestors: ['m', 'a'], detached_ancestor: 'a' };
      await store.submit(aTask('c', { lineage }), aContext({ root: 'm', hops: 3 }), '');
      expect(await store.find('c')).toMatchObject({ ...shown, root: 'm' });
      expect(await wholeTree(store, 'm')).toMatchObject([
        { id: 'c', status: 'ready', path: ['m', 'a', 'b'], step: 'summarize 3', detached: true, detachedAncestor: 'a' },
      ]);
    });

    it('gives the times of attempts, the dependencies and the errors of the tasks of a tree', async () => {
      const { store, world } = stage();
      const start = world.now();
      await stage().submitTasks('r', [
        ...aRunOf('r', ['a', 'b', 'c after a b']),
        aTask('r.d', { notBefore: start + 500 }),
      ]);
      world.pass(5);
      await stage().run('r.a', DIE);
      await stage().run('r.b', retry(60_000));
      const { tasks } = await store.treeTasks('r', { limit: 10, withDetails: true });
      const failed = {
        readyAt: start,
        attempts: 1,
        past: [{ attempt: 1, began: start + 5, at: start + 5 }],
        error: ERROR,
      };
      expect(tasks.map(({ details }) => details)).toMatchObject([
        failed,
        failed,
        { after: ['a', 'b'], attempts: 0, past: [], error: { code: 'DEPENDENCY_FAILED' } },
        { after: [], gate: 'schedule', error: undefined },
      ]);
    });

    it('gives a run the labels and the budget of its root task, also after tasks are added', async () => {
      const { store } = stage();
      const own = { labels: { team: 'x' }, budgeted: true };
      await stage().submit('top', { lineage: own });
      await stage().submit('child', { lineage: { ...own, parent: 'top' } });
      await stage().submitTasks('r', [aTask('r.a', { lineage: { budgeted: true } })]);
      for (const isJoined of [false, true]) {
        if (isJoined) for (const run of ['top', 'child', 'r']) await stage().append(['more'], run);
        const runs = await Promise.all(['top', 'child', 'r'].map((run) => store.findRun(run)));
        expect(runs.map((run) => [run!.labels, run!.budgeted])).toEqual([
          [own.labels, true],
          [{}, undefined],
          [{ team: 'core' }, true],
        ]);
        expect((await store.runs({ labels: own.labels, limit: 9 })).runs).toMatchObject([{ run: runs[0]! }]);
      }
    });
  });
}
