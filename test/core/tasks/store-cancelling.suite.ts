// TaskStore contract tests for cancelled trees: what a mark covers, what it prevents, and how long it is kept.

import { MAX_ANCESTORS } from '../../../src/core/tasks/contract.js';
import { SWEEP_DELAY_MS, SWEEP_LEASE_MS } from '../../support/script-constants.js';
import { testSeeds } from '../../support/seeds.js';
import { aContext, aTask, CANCEL, COMPLETE, DIE, RETENTION, retry, type Stage } from '../../support/task-stage.js';
import { checkRandomTree } from './random-trees.js';

export function testCancellingTrees(stage: () => Stage): void {
  const below = aContext({ root: 'top', hops: 1 });
  /** `path`: the ids from the top down to the parent. */
  const childOf = (path: readonly string[], id: string) =>
    aTask(id, { lineage: { parent: path.at(-1)!, ancestors: path.slice(0, -1).slice(-MAX_ANCESTORS) } });
  const submit = (path: readonly string[], id: string, digest = 'd') =>
    stage().store.submit(childOf(path, id), below, digest);
  const mark = (id: string, isRun = false) => stage().store.markCancelled({ id, isRun, by: 'ann b' });
  const claim = async (id: string) => (await stage().store.claim({ id, holder: 'ann-1', redelivered: false })).outcome;
  const covered = async (root: string, ...ids: string[]) =>
    (await stage().store.covered(root, ids)).map(({ id }) => id);

  describe('a mark of a cancelled tree', () => {
    it('needs a stored task', async () => {
      expect(await mark('top')).toEqual({ outcome: 'unknown' });
      expect(await mark('top', true)).toEqual({ outcome: 'unknown' });
      expect(await stage().world.stored()).toEqual([]);
    });

    it('refuses new tasks and runs, but recognizes duplicates and stores restored tasks', async () => {
      await stage().submit('top');
      await submit(['top'], 'old');
      expect(await mark('top')).toMatchObject({ root: 'top', mark: { top: 'top', by: 'ann b' } });
      const refused = { outcome: 'tree_cancelled', top: 'top' };
      expect(await submit(['top', 'old'], 'new')).toEqual(refused);
      const run = { run: 'r', tasks: [childOf(['top'], 'r.a')], labels: {}, digest: 'd', append: false };
      expect(await stage().store.submitRun(run, below)).toEqual(refused);
      expect(await stage().store.missing(['new', 'r.a'])).toEqual(['new', 'r.a']);
      expect(await submit(['top'], 'old')).toEqual({ outcome: 'duplicate' });
      const restored = await stage().store.submit(
        childOf(['top'], 'restored'),
        { ...below, isRestored: true },
        'adopted',
      );
      expect(restored).toMatchObject({ outcome: 'accepted' });
      expect(await claim('restored')).toBe('obsolete');
    });

    it('prevents a claim, a direct assignment and a retry', async () => {
      const { store, world } = stage();
      await stage().submitRun(['a', 'b after a', 'c', 'd after c', 'e']);
      for (const id of ['r.a', 'r.e']) await stage().claim(id);
      const { token } = await stage().claim('r.c');
      await world.register('ben-1');
      await store.setOpenings({
        instance: 'ben-1',
        capabilities: [{ name: 'build', slots: 5, urgent: 5 }],
      });
      await mark('r', true);
      await stage().settle('r.a', COMPLETE);
      const { ready } = await store.settle({ id: 'r.c', token, holder: 'ann-1', verdict: COMPLETE, assigns: true });
      expect(ready.map(({ id, assigned }) => [id, assigned])).toEqual([['r.d', undefined]]);
      await stage().settle('r.e', retry(100));
      world.pass(1000);
      await store.release(10);
      const request = { holder: 'ben-1', agent: 'ben', kind: 'started', priority: 2, capabilities: ['build'] } as const;
      expect((await store.pick(request)).task).toBeUndefined();
      expect(await Promise.all(['r.b', 'r.d', 'r.e'].map(claim))).toEqual(['obsolete', 'obsolete', 'obsolete']);
    });

    it('does not apply to a replayed task, its dependents and its children, until it is cancelled again', async () => {
      const { store } = stage();
      await stage().submitRun(['a', 'b after a', 'c after b', 'd']);
      await stage().run('r.a', DIE);
      await mark('r.b');
      await mark('r', true);
      expect(await store.redrive({ id: 'r.a' })).toMatchObject({ outcome: 'redriven' });
      const answer = await store.submit(childOf(['r.b'], 'child'), aContext({ root: 'r', hops: 1 }), 'd');
      expect(answer).toMatchObject({ outcome: 'accepted' });
      const all = ['r.a', 'r.b', 'r.c', 'r.d', 'child'];
      expect(await covered('r', ...all)).toEqual(['r.d']);
      await mark('r', true);
      expect(await covered('r', ...all)).toEqual(all);
    });

    it.each(['r', 'r.a'])('of a deleted run does not apply to the later standalone task %s', async (id) => {
      const { store, world } = stage();
      await stage().submitRun(['a']);
      await mark('r', true);
      await store.cancel('r.a', CANCEL);
      world.pass(RETENTION);
      await store.expire(10);
      const context = aContext({ root: 'r' });
      await store.submit(aTask(id), context, 'adopted');
      expect(await store.submit(childOf([id], 'child'), context, 'd')).toMatchObject({ outcome: 'accepted' });
      expect(await claim('child')).toBe('granted');
    });

    it('spares tasks that are added to the run later, until it is cancelled again', async () => {
      await stage().submitRun(['a', 'undo-1']);
      await mark('r', true);
      await stage().append(['b']);
      expect(await covered('r', 'r.a', 'r.undo-1', 'r.b')).toEqual(['r.a', 'r.undo-1']);
      await mark('r', true);
      expect(await covered('r', 'r.b')).toEqual(['r.b']);
    });

    it('does not apply to a later task with the same id', async () => {
      const { store, world } = stage();
      await stage().submit('top');
      await mark('top');
      await store.cancel('top', CANCEL);
      world.pass(RETENTION);
      await store.expire(10);
      await stage().submit('top');
      expect(await submit(['top'], 'child')).toMatchObject({ outcome: 'accepted' });
      expect(await claim('child')).toBe('granted');
    });

    it('reaches tasks that are deeper than their recorded ancestors', async () => {
      await stage().submit('top');
      const path = ['top'];
      for (let i = 0; i < 140; i++) {
        await submit(path, `t${i}`);
        path.push(`t${i}`);
      }
      await mark('t1');
      expect(await covered('top', ...path)).toEqual(path.slice(2));
    });

    it('is swept by one manager at a time, and again if a sweep is requested meanwhile', async () => {
      const { store, world } = stage();
      await stage().submit('top');
      await submit(['top'], 'child');
      await mark('top');
      expect(await store.dueSweeps(10)).toEqual([]);
      world.pass(SWEEP_DELAY_MS + 1);
      const [first] = await store.dueSweeps(10);
      expect(await store.dueSweeps(10)).toEqual([]);
      await mark('child');
      await store.finishSweep(first!, false);
      world.pass(SWEEP_DELAY_MS + 1);
      await store.finishSweep((await store.dueSweeps(10))[0]!, true);
      world.pass(SWEEP_LEASE_MS);
      expect(await store.dueSweeps(10)).toEqual([]);
      // A refused claim shows that a task was left over.
      await claim('child');
      world.pass(SWEEP_DELAY_MS + 1);
      expect(await store.dueSweeps(10)).toMatchObject([{ root: 'top' }]);
    });

    it.each(testSeeds(8))('stops exactly its subtree in random tree %i, despite crashes', async (seed) => {
      await checkRandomTree(stage().store, stage().world.pass, seed);
      expect(await stage().world.stored()).toEqual([]);
    });
  });
}
