// Contract tests for every LimitStore, in memory and on Redis, together with its task store.

import type { LimitStore } from '../../../../src/core/policies/limits/redis-store.js';
import type { LockStore } from '../../../../src/core/policies/locks/redis-store.js';
import type { Verdict } from '../../../../src/core/queue/attempt/store.js';
import type { NewTask } from '../../../../src/core/queue/submit/store.js';
import {
  aContext,
  aTask,
  CANCEL,
  COMPLETE,
  DIE,
  retry,
  Stage,
  type TaskStoreWorld,
} from '../../../support/task-stage.js';

export interface LimitStoreWorld extends TaskStoreWorld {
  readonly limits: LimitStore;
  readonly locks: LockStore;
  /** A second process that shares the same limits. */
  anotherLimits(): Promise<LimitStore>;
}

/** The stored keys that belong to limits. */
export async function limitState(world: LimitStoreWorld): Promise<string[]> {
  return (await world.stored()).filter((key) => /:(limits?|using|turns|waiting|resumed|refills)(:|$)/.test(key));
}

export function testLimitStore(make: () => Promise<LimitStoreWorld>): void {
  let world: LimitStoreWorld;
  let stage: Stage;
  beforeEach(async () => {
    world = await make();
    stage = new Stage(world);
  });
  afterEach(() => world.close());

  const state = async (id: string) => (await world.store.find(id))?.status;
  const states = (...ids: string[]) => Promise.all(ids.map(state));
  const submit = (id: string, over: Partial<NewTask> = {}) => stage.submit(id, { limit: 'gpu', ...over });
  const submitAll = async (ids: readonly string[], over: Partial<NewTask> = {}): Promise<void> => {
    for (const id of ids) await submit(id, over);
  };
  const release = () => world.store.release(250);
  const limited = async () => (await world.store.list({ states: ['limited'], limit: 100 })).map(({ id }) => id);
  const settle = (id: string, verdict = COMPLETE) => stage.settle(id, verdict);

  describe('a limit', () => {
    it('is visible to all processes until it is cleared', async () => {
      expect(await world.limits.set('gpu', { concurrency: 2 })).toBe('set');
      expect(await world.limits.set('api', { rate: { tokens: 3, perMs: 1000 } })).toBe('set');
      expect(await world.limits.set('gpu', { concurrency: 3, rate: { tokens: 1, perMs: 50 } })).toBe('changed');
      const [api, gpu] = await (await world.anotherLimits()).list();
      expect(api).toEqual({
        key: 'api',
        definition: { rate: { tokens: 3, perMs: 1000 } },
        inUse: 0,
        waiting: [],
        tokenInMs: 0,
      });
      expect(gpu!.definition).toEqual({ concurrency: 3, rate: { tokens: 1, perMs: 50 } });
      expect(await world.limits.find('gpu')).toEqual(gpu);
      expect([await world.limits.clear('gpu'), await world.limits.clear('gpu')]).toEqual([true, false]);
      expect(await world.limits.find('gpu')).toBeUndefined();
      expect(await world.limits.list()).toEqual([api]);
    });

    it('blocks nothing while undefined, and counts existing holders once defined', async () => {
      await submitAll(['t1', 't2']);
      expect(await stage.startReady()).toEqual(['t1', 't2']);
      expect(await world.limits.find('gpu')).toEqual({ key: 'gpu', inUse: 2, waiting: [], tokenInMs: 0 });
      await world.limits.set('gpu', { concurrency: 2 });
      await submit('t3');
      expect(await state('t3')).toBe('limited');
    });

    it('does not affect tasks that do not name it', async () => {
      await world.limits.set('gpu', { concurrency: 0 });
      await stage.submit('free');
      await stage.submit('other', { limit: 'api' });
      expect(await states('free', 'other')).toEqual(['ready', 'ready']);
    });

    it('leaves nothing behind', async () => {
      await world.limits.set('gpu', { concurrency: 1, rate: { tokens: 5, perMs: 1000 } });
      await submitAll(['t1', 't2', 't3'], { tenant: 'acme' });
      for (const id of ['t1', 't2', 't3']) await world.store.cancel(id, CANCEL);
      await world.limits.clear('gpu');
      world.pass(5000);
      await release();
      expect(await limitState(world)).toEqual([]);
    });
  });

  describe('a pause', () => {
    it('stops queued and new tasks of an undefined limit until it ends', async () => {
      await submit('queued');
      expect([await world.limits.pause('gpu', 1000), await world.limits.pause('gpu', 10)]).toEqual([1000, 1000]);
      await submit('new');
      const claim = await world.store.claim({ id: 'queued', holder: 'ann-1', redelivered: false });
      expect(claim).toEqual({ outcome: 'obsolete', state: 'limited' });
      world.pass(999);
      await release();
      expect(await states('queued', 'new')).toEqual(['limited', 'limited']);
      expect([await world.limits.pausedMs('gpu'), await world.limits.pausedMs('other')]).toEqual([1, undefined]);
      world.pass(1);
      expect(await world.limits.pausedMs('gpu')).toBeUndefined();
      await release();
      expect(await states('queued', 'new')).toEqual(['ready', 'ready']);
    });

    it('stops a task whose agent was lost, and can be ended early', async () => {
      await submit('t1');
      await stage.claim('t1');
      await world.limits.pause('gpu', 1000);
      await world.store.rescue('ann-1', 3, 100);
      expect(await state('t1')).toBe('limited');
      expect([await world.limits.resume('gpu'), await world.limits.resume('gpu')]).toEqual([true, false]);
      await release();
      expect(await state('t1')).toBe('dispatched');
    });
  });

  describe('concurrency', () => {
    beforeEach(() => world.limits.set('gpu', { concurrency: 2 }));

    it('is never exceeded: a task waits until a slot is released', async () => {
      await submitAll(['t1', 't2', 't3', 't4']);
      expect(await states('t1', 't2', 't3', 't4')).toEqual(['ready', 'ready', 'limited', 'limited']);
      expect(await world.store.claim({ id: 't3', holder: 'ann-1', redelivered: false })).toEqual({
        outcome: 'obsolete',
        state: 'limited',
      });
      await stage.startReady();
      const { ready } = await settle('t1');
      expect(ready.map(({ id }) => id)).toEqual(['t3']);
      expect(await states('t3', 't4')).toEqual(['ready', 'limited']);
      expect(await limited()).toEqual(['t4']);
      expect(await world.limits.find('gpu')).toMatchObject({
        inUse: 1,
        waiting: [{ tenant: '', priority: 2, tasks: 1 }],
      });
    });

    async function cancelAndStop(id: string): Promise<void> {
      const token = await world.store.token(id, 'ann-1');
      await world.store.cancel(id, CANCEL);
      await world.store.extend(id, token!, 0);
      await world.store.release(100);
    }

    it.each([
      ['completes', async () => void (await settle('t1'))],
      ['dies', async () => void (await settle('t1', DIE))],
      ['is to be retried', async () => void (await settle('t1', retry(1000)))],
      ['is cancelled and its handler has ended', () => cancelAndStop('t1')],
      ['was lost too often', async () => void (await world.store.rescue('ann-1', 0, 100))],
    ])('releases a slot when its task %s', async (_, end) => {
      await submitAll(['t1', 't2', 't3']);
      await stage.claim('t1');
      await end();
      expect(await state('t3')).toBe('ready');
    });

    it('a task keeps its position when it is handed back or rescued', async () => {
      await submitAll(['t1', 't2', 't3']);
      await stage.claim('t1');
      await settle('t1', { do: 'hand_back' });
      expect(await states('t1', 't3')).toEqual(['dispatched', 'limited']);
      await stage.claim('t1');
      await world.store.rescue('ann-1', 5, 100);
      expect(await states('t1', 't3')).toEqual(['dispatched', 'limited']);
    });

    it('a retry waits in the store, and goes through admission again', async () => {
      await submitAll(['t1', 't2', 't3']);
      await stage.claim('t1');
      expect((await settle('t1', retry(1000))).retryInMs).toBe(1000);
      expect(await states('t1', 't3')).toEqual(['retrying', 'ready']);
      world.pass(1000);
      expect((await release()).ready).toEqual([]);
      expect(await state('t1')).toBe('limited');
      await stage.claim('t2');
      expect((await settle('t2')).ready.map(({ id }) => id)).toEqual(['t1']);
    });

    it('a pick obeys a limit that was lowered after its task was listed', async () => {
      await submitAll(['t1', 't2', 't3']);
      for (const id of ['t1', 't2']) await stage.run(id, { do: 'hand_back' });
      await world.limits.set('gpu', { concurrency: 1 });
      const request = { holder: 'ann-1', agent: 'ann', kind: 'started', priority: 2, capabilities: ['build'] } as const;
      const picked = await Promise.all([world.store.pick(request), world.store.pick(request)]);
      expect(picked.map(({ task }) => task?.id)).toEqual(['t1', undefined]);
      expect(await states('t1', 't2', 't3')).toEqual(['running', 'limited', 'limited']);
    });

    it('a redriven task goes through admission like any other', async () => {
      await submitAll(['t1', 't2', 't3']);
      await stage.claim('t1');
      await settle('t1', DIE);
      expect(await state('t3')).toBe('ready');
      expect(await world.store.redrive({ id: 't1' })).toEqual({ outcome: 'redriven', ready: [] });
      expect(await state('t1')).toBe('limited');
    });

    it('a task that leaves the wait queue early uses no slot and no turn', async () => {
      await submitAll(['t1', 't2']);
      await submitAll(['t3'], { tenant: 'acme', deadlineAt: world.now() + 50 });
      await submitAll(['t4'], { tenant: 'bits' });
      world.pass(50);
      expect((await world.store.overdue(0, 10)).map(({ id }) => id)).toEqual(['t3']);
      await world.store.cancel('t3', { state: 'dead', reason: 'deadline' });
      expect((await world.limits.find('gpu'))!.waiting).toEqual([{ tenant: 'bits', priority: 2, tasks: 1 }]);
      await stage.claim('t1');
      expect((await settle('t1')).ready.map(({ id }) => id)).toEqual(['t4']);
    });

    it('applies to tasks of runs, dependent tasks and delayed tasks', async () => {
      await submitAll(['t1', 't2']);
      await stage.submitTasks('r', [
        aTask('r.a'),
        aTask('r.b', { limit: 'gpu', dependencies: [{ key: 'a', rule: 'fail' }] }),
      ]);
      await submit('later', { notBefore: world.now() + 100 });
      await stage.complete('r.a');
      world.pass(100);
      await release();
      expect(await states('r.b', 'later')).toEqual(['limited', 'limited']);
      await stage.complete('t1', 't2');
      expect(await states('r.b', 'later')).toEqual(['ready', 'ready']);
    });

    it('admits more tasks when raised, and does not stop running tasks when lowered', async () => {
      await submitAll(['t1', 't2', 't3', 't4', 't5']);
      await world.limits.set('gpu', { concurrency: 4 });
      expect((await release()).ready.map(({ id }) => id)).toEqual(['t3', 't4']);
      await stage.startReady();
      await world.limits.set('gpu', { concurrency: 1 });
      for (const id of ['t1', 't2', 't3']) await stage.finish(id);
      expect(await states('t4', 't5')).toEqual(['running', 'limited']);
      await stage.finish('t4');
      expect(await state('t5')).toBe('ready');
    });

    it('admits all waiting tasks in batches when cleared', async () => {
      const ids = Array.from({ length: 600 }, (_, i) => `t${i}`);
      for (const id of ids) await world.store.submit(aTask(id, { limit: 'gpu' }), aContext({ root: id }), 'd');
      await world.limits.clear('gpu');
      expect((await world.limits.find('gpu'))!.definition).toBeUndefined();
      const steps: number[] = [];
      for (let more = true; more;) {
        const step = await release();
        steps.push(step.ready.length);
        more = step.more;
      }
      expect(steps).toEqual([250, 250, 98]);
      expect(await limited()).toEqual([]);
    });
  });

  describe('a rate', () => {
    beforeEach(() => world.limits.set('gpu', { rate: { tokens: 2, perMs: 1000 } }));

    it('admits a full burst immediately, then one task per accrued token', async () => {
      await submitAll(['t1', 't2', 't3', 't4']);
      expect(await states('t1', 't2', 't3', 't4')).toEqual(['ready', 'ready', 'limited', 'limited']);
      await stage.startReady();
      expect((await world.limits.find('gpu'))!.tokenInMs).toBe(500);
      world.pass(499);
      expect((await release()).ready).toEqual([]);
      world.pass(1);
      expect((await release()).ready.map(({ id }) => id)).toEqual(['t3']);
      await stage.startReady();
      world.pass(500);
      expect((await release()).ready.map(({ id }) => id)).toEqual(['t4']);
    });

    const SLEEP: Verdict = { do: 'suspend', for: [], afterMs: 100 };

    it('is not charged when a suspended task resumes, which overtakes tasks that wait for a token', async () => {
      await submitAll(['t1', 't2', 't3']);
      await stage.startReady();
      await stage.finish('t1', SLEEP);
      world.pass(100);
      expect((await release()).ready.map(({ id }) => id)).toEqual(['t1']);
      world.pass(400);
      expect((await release()).ready.map(({ id }) => id)).toEqual(['t3']);
    });

    it.each([
      ['while there is no token', 100],
      ['while there is a token', 1000],
    ])('is not charged to a resumed task that had to wait for a slot, %s', async (_, laterMs) => {
      await world.limits.set('gpu', { concurrency: 1, rate: { tokens: 2, perMs: 1000 } });
      await submitAll(['t1', 't2']);
      expect(await stage.finish('t1', SLEEP)).toEqual(['t2']);
      await stage.startReady();
      world.pass(laterMs);
      await release();
      expect(await state('t1')).toBe('limited');
      world.pass(1);
      await submitAll(['t3', 't4']);
      expect(await stage.finish('t2')).toEqual(['t1']);
      expect(await stage.finish('t1')).toEqual(laterMs === 100 ? [] : ['t3']);
      if (laterMs > 100) expect(await stage.finish('t3')).toEqual(['t4']);
    });

    it('lets a resumed task have a freed slot before an earlier task that waits for a token', async () => {
      await world.limits.set('gpu', { concurrency: 1, rate: { tokens: 2, perMs: 1000 } });
      await submitAll(['t1', 't2', 't3']);
      await stage.finish('t1', SLEEP);
      world.pass(100);
      await release();
      expect(await stage.finish('t2')).toEqual(['t1']);
      // The retry of the resumed task needs a token again.
      await stage.finish('t1', retry(100));
      world.pass(100);
      await release();
      expect(await states('t1', 't3')).toEqual(['limited', 'limited']);
    });

    it('is not refunded when an attempt ends, and is charged for each attempt', async () => {
      await submitAll(['t1', 't2', 't3']);
      await stage.startReady();
      expect((await settle('t1', retry(100))).ready).toEqual([]);
      world.pass(500);
      // It keeps its age.
      await release();
      expect(await stage.startReady()).toEqual(['t1']);
      world.pass(500);
      expect((await release()).ready.map(({ id }) => id)).toEqual(['t3']);
    });

    it('returns to the default burst when it is set again without one', async () => {
      await world.limits.set('gpu', { rate: { tokens: 2, perMs: 1000, burst: 1 } });
      await world.limits.set('gpu', { rate: { tokens: 2, perMs: 1000 } });
      await submitAll(['t1', 't2', 't3']);
      expect(await states('t1', 't2', 't3')).toEqual(['ready', 'ready', 'limited']);
    });

    it('does not grant a new burst when changed', async () => {
      await submitAll(['t1', 't2']);
      await stage.startReady();
      await world.limits.set('gpu', { rate: { tokens: 3, perMs: 1000 } });
      await submit('t3');
      expect(await state('t3')).toBe('limited');
    });

    it('does not delay tasks for the old interval after it is shortened', async () => {
      await world.limits.set('gpu', { rate: { tokens: 2, perMs: 86_400_000 } });
      await submitAll(['t1', 't2', 't3']);
      expect(await stage.startReady()).toEqual(['t1', 't2']);
      await world.limits.set('gpu', { rate: { tokens: 2, perMs: 1000 } });
      await release();
      expect(await state('t3')).toBe('limited');
      world.pass(500);
      expect((await release()).ready.map(({ id }) => id)).toEqual(['t3']);
    });

    it('does not let a new task overtake waiting tasks', async () => {
      await submitAll(['t1', 't2', 't3']);
      await stage.startReady();
      world.pass(500);
      await submit('t4');
      expect(await states('t3', 't4')).toEqual(['limited', 'limited']);
      expect((await release()).ready.map(({ id }) => id)).toEqual(['t3']);
    });
  });

  describe('round-robin', () => {
    beforeEach(() => world.limits.set('gpu', { concurrency: 1 }));

    const order = async (first: string): Promise<string[]> => {
      const seen: string[] = [];
      for (let id: string | undefined = first; id !== undefined;) {
        await stage.claim(id);
        const { ready }: { readonly ready: readonly { readonly id: string }[] } = await settle(id);
        id = ready[0]?.id;
        if (id !== undefined) seen.push(id);
      }
      return seen;
    };

    it('alternates between tenants regardless of backlog', async () => {
      await submit('first');
      await submitAll(['a1', 'a2', 'a3', 'a4', 'a5'], { tenant: 'acme' });
      await submitAll(['b1', 'b2'], { tenant: 'bits' });
      expect(await order('first')).toEqual(['a1', 'b1', 'a2', 'b2', 'a3', 'a4', 'a5']);
    });

    it('applies per priority class, most urgent first', async () => {
      await submit('first');
      await submitAll(['a1', 'a2'], { tenant: 'acme' });
      await submitAll(['u1', 'u2'], { tenant: 'bits', priority: 0 });
      expect(await order('first')).toEqual(['u1', 'u2', 'a1', 'a2']);
    });

    it('reports the tasks ahead of a task and the number of competing tenants', async () => {
      await submit('first');
      await submitAll(['a1', 'a2', 'a3'], { tenant: 'acme' });
      const came = world.now();
      world.pass(10);
      await submitAll(['b1'], { tenant: 'bits' });
      await submitAll(['u1'], { tenant: 'bits', priority: 0 });
      expect(await world.limits.place('a3')).toEqual({
        limit: 'gpu',
        since: came,
        ahead: 2,
        tenants: 2,
        urgent: 1,
        invited: 1,
        oldestInvited: 'first',
        waitsForAgents: false,
      });
      expect(await world.limits.place('first')).toBeUndefined();
      expect((await world.limits.find('gpu'))!.waiting).toEqual([
        { tenant: 'bits', priority: 0, tasks: 1 },
        { tenant: 'acme', priority: 2, tasks: 3 },
        { tenant: 'bits', priority: 2, tasks: 1 },
      ]);
      expect(await world.store.find('a3')).toMatchObject({ status: 'limited', limits: ['gpu'], tenant: 'acme' });
    });
  });
}
