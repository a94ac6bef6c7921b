// TaskStore contract tests for order keys and debounced submissions.
import { POLICIES } from '../../../src/core/policies/index.js';
import { prepareTask } from '../../../src/core/queue/submit/prepare.js';
import { MAX_PER_ORDER_KEY } from '../../../src/core/queue/submit/rules/order.js';
import { testSeeds } from '../../support/seeds.js';
import { Chance } from '../../support/task-commands.js';
import { aContext, aRunOf, aTask, CANCEL, COMPLETE, DIE, ready, retry, type Stage } from '../../support/task-stage.js';

const K = { orderKey: 'chat {1} ü' };
const wait = (...targets: string[]) => ({ do: 'suspend', for: targets }) as const;

export function testOrder(stage: () => Stage): void {
  const submitAll = async (...ids: string[]): Promise<void> => {
    for (const id of ids) await stage().submit(id, K);
  };
  const cancel = async (id: string): Promise<string[]> =>
    ready((await stage().store.cancel(id, CANCEL)).released.ready);

  describe('order keys', () => {
    it('release one task at a time, whatever its priority or capability, and do not block other keys', async () => {
      await stage().submit('a', { ...K, priority: 3 });
      await stage().submit('b', { ...K, priority: 0, capability: 'test' });
      await stage().submit('c', K);
      await stage().submit('x', { orderKey: 'other' });
      expect(await stage().statuses('a', 'b', 'c', 'x')).toEqual(['ready', 'blocked', 'blocked', 'ready']);
      expect(await stage().store.find('c')).toMatchObject({ order_key: K.orderKey, waiting_for: ['#order'] });
      expect(await stage().store.placeInOrder('c', K.orderKey)).toEqual({ head: 'a', ahead: 2 });
      expect(await stage().run('a')).toEqual(['b']);
      expect(await stage().run('b', DIE)).toEqual(['c']);
      expect(await stage().store.placeInOrder('b', K.orderKey)).toBeUndefined();
    });

    describe('of a workflow with a compensation task', () => {
      beforeEach(async () => {
        await submitAll('r', 'b');
        const body = JSON.stringify({ id: 'r.undo-1', parameters: { $undo: 'r' } });
        const undo = aTask('r.undo-1', { body, dependencies: [{ key: '', rule: 'continue' }] });
        await stage().submitTasks('r', [undo], 'more', true);
      });

      it('pass to the next task if the workflow completes', async () => {
        expect((await stage().run('r')).sort()).toEqual(['b', 'r.undo-1']);
      });

      it('pass to the compensation if the workflow fails', async () => {
        expect(await stage().run('r', DIE)).toEqual(['r.undo-1']);
        expect(await stage().store.placeInOrder('b', K.orderKey)).toEqual({ head: 'r.undo-1', ahead: 1 });
        expect(await stage().run('r.undo-1')).toEqual(['b']);
      });

      it('let a replay of the compensation follow the task that has its turn, and precede the others', async () => {
        await stage().run('r', DIE);
        expect(await stage().run('r.undo-1', DIE)).toEqual(['b']);
        await stage().submit('c', K);
        await stage().store.redrive({ id: 'r.undo-1' });
        expect(await stage().statuses('r.undo-1', 'b')).toEqual(['blocked', 'ready']);
        expect(await stage().run('b')).toEqual(['r.undo-1']);
        expect(await stage().run('r.undo-1')).toEqual(['c']);
      });

      it('do not delay a replay of the compensation for its own replayed workflow', async () => {
        await stage().run('r', DIE);
        await stage().run('r.undo-1', DIE);
        await stage().run('b');
        await stage().store.redrive({ id: 'r' });
        await stage().store.redrive({ id: 'r.undo-1' });
        expect(await stage().status('r.undo-1')).toBe('ready');
      });

      it('can be given up by the compensation, and by no other task', async () => {
        expect(await stage().store.giveUpOrder('r')).toEqual([]);
        await stage().run('r', DIE);
        expect(ready(await stage().store.giveUpOrder('r.undo-1'))).toEqual(['b']);
      });

      it('are given up for a descendant of the compensation', async () => {
        await stage().run('r', DIE);
        await stage().submit('c', K);
        expect(await stage().status('b')).toBe('blocked');
        await stage().submit('refund', { ...K, lineage: { parent: 'r.undo-1', ancestors: ['r'] } });
        expect(await stage().statuses('b', 'c', 'refund')).toEqual(['ready', 'blocked', 'blocked']);
        expect(await stage().run('r.undo-1')).toEqual([]);
      });
    });

    it('pass the turn when the head is cancelled, but not when a later task is', async () => {
      await submitAll('a', 'b', 'c');
      expect(await cancel('b')).toEqual([]);
      expect(await cancel('a')).toEqual(['c']);
    });

    it('ask for an approval when its task has the turn', async () => {
      await stage().submit('a', K);
      await stage().submit('b', { ...K, requiresApproval: true });
      await stage().submit('c', K);
      expect((await stage().store.approvals(10)).tasks).toEqual([]);
      expect(await stage().run('a')).toEqual([]);
      expect(ready((await stage().store.approvals(10)).tasks)).toEqual(['b']);
      expect(ready((await stage().store.approve('b')).ready)).toEqual(['b']);
    });

    it('run a replayed task next, without interrupting the head', async () => {
      await submitAll('a', 'b', 'c');
      await stage().run('a', DIE);
      expect(await stage().store.redrive({ id: 'a' })).toEqual({ outcome: 'redriven', ready: [] });
      expect(await stage().run('b')).toEqual(['a']);
      expect(await stage().run('a')).toEqual(['c']);
    });

    it('put a replayed task before a head that depends on it', async () => {
      await stage().submitTasks('r', aRunOf('r', ['a', 'b after a'], K));
      await stage().run('r.a', DIE);
      expect(await stage().store.redrive({ id: 'r.a' })).toMatchObject({ ready: [{ id: 'r.a' }] });
      await stage().submit('c', K);
      expect(await stage().run('r.a')).toEqual(['r.b']);
      expect(await stage().run('r.b')).toEqual(['c']);
    });

    it('release a task whose turn and dependencies arrive in one batch', async () => {
      await stage().submit('head', K);
      await stage().submitTasks('r', [...aRunOf('r', ['a', 'b']), ...aRunOf('r', ['c after a b'], K)]);
      const ids = ['r.a', 'head', 'r.b'];
      for (const id of ids) await stage().claim(id);
      const answers = await Promise.all(ids.map((id) => stage().settle(id, COMPLETE)));
      expect(answers.map((answer) => ready(answer.ready))).toEqual([[], [], ['r.c']]);
    });

    it('refuse a wait of the head for a later task', async () => {
      await submitAll('a', 'b', 'c');
      expect(await stage().run('a', wait('c'))).toEqual(['a']);
      const { token } = await stage().claim('a');
      const { result } = (await stage().store.once('a', token, '#circles')) as { result: string };
      expect((JSON.parse(result) as string[][][])[0]!.map(([id]) => id).join(' ')).toBe('a c');
    });

    it('refuse a wait that closes a cycle through two keys', async () => {
      await submitAll('a', 'b');
      for (const id of ['x', 'y']) await stage().submit(id, { orderKey: 'other' });
      expect(await stage().run('a', wait('y'))).toEqual([]);
      expect(await stage().store.waitOf('y', 10)).toEqual({ targets: ['x'], any: false });
      expect(await stage().run('x', wait('b'))).toEqual(['x']);
    });

    it('refuse tasks beyond the maximum, and store nothing of them', async () => {
      const keys = Array.from({ length: 500 }, (_, n) => `t${n}`);
      for (let n = 0; n < MAX_PER_ORDER_KEY / 500; n++) await stage().submitTasks(`r${n}`, aRunOf(`r${n}`, keys, K));
      expect(await stage().submit('more', K)).toEqual({ outcome: 'order_full' });
      await cancel('r3.t3');
      const refusal = await stage().submitTasks('two', aRunOf('two', ['a', 'b'], K));
      expect(refusal).toEqual({ outcome: 'order_full', key: K.orderKey });
      expect(await stage().store.findRun('two')).toBeUndefined();
      expect(await stage().submit('more', K)).toEqual({ outcome: 'accepted' });
      expect(await stage().submit('more', K)).toEqual({ outcome: 'duplicate' });
    });

    // The model: per key, the task that has the turn, and the numbers of the others in ascending order.
    it.each(testSeeds(6))('behave like one sorted list per key (seed %i)', async (seed) => {
      const { store, world } = stage();
      const chance = new Chance(seed);
      const lists = new Map<string, number[]>(['p', 'q', 'r'].map((key) => [key, []]));
      const keyOf: string[] = [];
      const dead = new Set<number>();
      const end = (n: number): unknown => lists.get(keyOf[n]!)!.splice(lists.get(keyOf[n]!)!.indexOf(n), 1);
      for (let step = 0; step < 150; step++) {
        const [key, list] = chance.one([...lists]);
        const draw = chance.next();
        if (draw < 0.35 || list.length === 0) {
          const n = keyOf.push(key) - 1;
          const delay = chance.hit(0.2) ? { notBefore: world.now() + 3000 } : {};
          await stage().submit(`t${n}`, { orderKey: key, priority: chance.one([0, 1, 2, 3] as const), ...delay });
          list.push(n);
        } else if (draw < 0.45) {
          const n = chance.one(list);
          await cancel(`t${n}`);
          end(n);
        } else if (draw < 0.55 && dead.size > 0) {
          const n = chance.one([...dead]);
          dead.delete(n);
          await store.redrive({ id: `t${n}` });
          const own = lists.get(keyOf[n]!)!;
          own.push(...[...own.splice(1), n].sort((a, b) => a - b));
        } else {
          world.pass(10_000);
          await stage().releaseAll();
          const n = list[0]!;
          await stage().claim(`t${n}`);
          const verdict = chance.one([COMPLETE, DIE, retry(1000), { ...wait(), afterMs: 500 }, undefined]);
          if (verdict === undefined) await store.rescue('ann-1', 1000, 100);
          else await stage().settle(`t${n}`, verdict);
          if (verdict === DIE) dead.add(n);
          if (verdict === DIE || verdict === COMPLETE) end(n);
        }
        for (const numbers of lists.values()) {
          const states = await stage().statuses(...numbers.map((n) => `t${n}`));
          expect([step, states.map((state) => state === 'blocked')]).toEqual([step, numbers.map((_, i) => i > 0)]);
        }
      }
    });
  });

  describe('debounce', () => {
    const submit = (id: string, parameters: unknown, options: object = {}) => {
      const unique = { key: 'pr', debounce_ms: 1000, max_wait_ms: 2500 };
      const spec = { capability: 'build', parameters, unique, ...options };
      const task = prepareTask(id, spec as never, '', { maxPayload: 10_000 }, POLICIES);
      return stage().store.submit(task, aContext({ root: id }), '');
    };
    const readyAfter = async (ms: number): Promise<string[]> => {
      stage().world.pass(ms);
      return (await stage().releaseAll()).ready;
    };

    it('moves the start with each submission, up to the maximum wait', async () => {
      await submit('a', 1);
      for (const id of ['b', 'c']) {
        expect(await readyAfter(999)).toEqual([]);
        expect(await submit(id, 2)).toEqual({ outcome: 'deduplicated', id: 'a' });
      }
      expect(await readyAfter(501)).toEqual([]);
      expect(await readyAfter(1)).toEqual(['a']);
    });

    it('replaces the parameters and nothing else', async () => {
      await submit('a', { text: 'ü🐎' }, { priority: 'P0', step: 'é "parameters":' });
      const before = JSON.parse((await stage().store.body('a'))!);
      for (const parameters of [{ parameters: [], traceparent: '🐎', n: 2 ** 53 - 1 }, '', 'x'.repeat(500), 0]) {
        await submit('other', parameters, { priority: 'P3', retry: { max_attempts: 9 } });
        expect(JSON.parse((await stage().store.body('a'))!)).toEqual({ ...before, parameters });
      }
      expect(await stage().store.find('a')).toMatchObject({ merged: 4 });
    });

    it('makes a new task once the message of the first may have been published', async () => {
      await submit('a', 1);
      expect(await readyAfter(1000)).toEqual(['a']);
      expect(await submit('b', 2)).toEqual({ outcome: 'accepted' });
      await stage().run('a');
      expect(await submit('c', 3)).toEqual({ outcome: 'deduplicated', id: 'b' });
      expect(await stage().store.find('a')).toMatchObject({ parameters: 1 });
    });

    it('merges into a task that waits for its turn, which still waits for the debounce time', async () => {
      await stage().store.submit(aTask('head', K), aContext(), '');
      await submit('a', 1, { order_key: K.orderKey });
      await readyAfter(1200);
      expect(await submit('b', 2, { order_key: K.orderKey })).toEqual({ outcome: 'deduplicated', id: 'a' });
      expect(await stage().run('head')).toEqual([]);
      expect(await readyAfter(1000)).toEqual(['a']);
    });

    it('does not move an input ahead of a task that was submitted before it with the same order key', async () => {
      const options = { order_key: K.orderKey };
      await submit('a', 1, options);
      await stage().submit('write', K);
      expect(await submit('b', 2, options)).toEqual({ outcome: 'accepted' });
      expect(await submit('c', 3, options)).toEqual({ outcome: 'deduplicated', id: 'b' });
      expect(await readyAfter(1000)).toEqual(['a']);
      expect(await stage().run('a')).toEqual(['write']);
      expect(await stage().run('write')).toEqual(['b']);
    });

    it('does not postpone a task beyond its deadline', async () => {
      await submit('a', 1, { deadline_at: new Date(stage().world.now() + 1500).toISOString() });
      await readyAfter(499);
      expect(await submit('b', 2)).toEqual({ outcome: 'deduplicated', id: 'a' });
      await readyAfter(1);
      expect(await submit('c', 3)).toEqual({ outcome: 'accepted' });
      expect(await readyAfter(999)).toEqual(['a']);
      expect(await readyAfter(1)).toEqual(['c']);
    });

    it('does not merge into a task that has missed its deadline while waiting', async () => {
      const options = { order_key: K.orderKey };
      await stage().submit('head', K);
      await submit('a', 1, { ...options, deadline_at: new Date(stage().world.now() + 3000).toISOString() });
      await readyAfter(2999);
      expect(await submit('b', 2, options)).toEqual({ outcome: 'deduplicated', id: 'a' });
      stage().world.pass(1);
      expect(await submit('c', 3, options)).toEqual({ outcome: 'accepted' });
    });

    it('merges only submissions that have the same owner and need the same resources', async () => {
      const child = { parent: 'one.a', ancestors: ['one'] };
      const scopes = {
        plain: {},
        tenant: { tenant: 'acme' },
        labels: { labels: { customer: 'acme' } },
        budget: { budget: { usd: 1 } },
        submitter: { submitted_by: 'ann' },
        locks: { locks: ['db:x', 'db:y'] },
        limits: { limits: ['openai'] },
        agent: { assigned_to: 'ann' },
        child,
        sibling: { ...child, parent: 'one.b' },
        budgeted: { parent: 'one', budgeted: true },
        detached: { parent: 'one', budgeted: true, detached: true },
        elsewhere: { parent: 'two', budgeted: true, detached: true },
        unique: { unique: { key: 'pr' } },
      };
      const merged = [];
      for (const [id, scope] of Object.entries(scopes))
        if ((await submit(id, 0, scope)).outcome !== 'accepted') merged.push(id);
      expect(merged).toEqual([]);
      expect(await submit('x', 0, child)).toMatchObject({ id: 'child' });
      expect(await submit('x', 0, { ...child, detached: true })).toMatchObject({ id: 'plain' });
      expect(await submit('x', 0, { ...child, detached: true, budgeted: true })).toMatchObject({ id: 'detached' });
      expect(await submit('x', 0, { locks: ['db:y', 'db:x'] })).toMatchObject({ id: 'locks' });
    });
  });
}
