// Locks held across attempts, on both stores: the `locks` of a task that keeps them, and tickets that a task owns.

import type { LockMode } from '../../../../src/core/policies/locks/contract.js';
import { findDeadlock } from '../../../../src/core/policies/locks/deadlocks/detector.js';
import { CHECK_MS, FORCED_MS, type OwnedRequest } from '../../../../src/core/policies/locks/store.js';
import type { Verdict } from '../../../../src/core/queue/attempt/store.js';
import { EXPIRED_MS } from '../../../support/script-constants.js';
import { aTask, CANCEL, COMPLETE, DIE, retry, Stage } from '../../../support/task-stage.js';
import type { KeptWorld } from './kept-world.js';
import { LEASE, Session } from './world.js';

const ORDER = { by: 'olga', reason: 'stuck' };
const waitFor = (...targets: string[]): Verdict => ({ do: 'suspend', for: targets, keepsLocks: true });
const SLEEP = { do: 'suspend', for: [], afterMs: 100, keepsLocks: true } satisfies Verdict;

export function testKeptLocks(make: () => Promise<KeptWorld>): void {
  let world: KeptWorld;
  let stage: Stage;
  const attempts = new Map<string, number>();
  beforeEach(async () => {
    world = await make();
    stage = new Stage(world);
  });
  afterEach(() => world.close());

  const claim = async (id: string, holder = 'ann-1'): Promise<number> => {
    attempts.set(id, (await stage.claim(id, holder)).token);
    return attempts.get(id)!;
  };
  const start = async (id: string, locks?: string[]): Promise<number> => {
    await stage.submit(id, locks === undefined ? {} : { locks });
    return claim(id);
  };
  const own = (task: string, lock: string, over: Partial<OwnedRequest> = {}) =>
    world.locks.own({
      ticket: `${task}#${lock}`,
      lock,
      mode: 'exclusive',
      instance: 'ann-1',
      leaseMs: LEASE,
      task,
      attempt: attempts.get(task)!,
      priority: 2,
      within: [],
      waits: true,
      ...over,
    });
  const holders = async (lock: string) => (await world.locks.find(lock))?.holders.map(({ task }) => task) ?? [];
  const revisionOf = async (task: string) => (await world.locks.revision(task, attempts.get(task)!)).revision;
  const readyAfter = async (ms: number): Promise<string[]> => {
    world.pass(ms);
    await world.locks.sweep();
    return (await stage.releaseAll()).ready;
  };
  const leftOfLocks = async () =>
    (await world.stored()).filter(
      (key) => !/:(task|body|outcome|history|runs|retention|burying|indexed|label:#(dead|outcomes))\b/.test(key),
    );

  describe('the locks of tasks that have not started', () => {
    const locks = ['db:a'];
    const lapse = async (ms = CHECK_MS): Promise<void> => {
      world.pass(ms);
      await world.locks.contended(10);
      await stage.releaseAll();
    };
    /** Runs the holder of the lock, until there is none. */
    const runAll = async (): Promise<string[]> => {
      const order: string[] = [];
      for (let [id] = await holders('db:a'); id !== undefined; [id] = await holders('db:a')) {
        await stage.run(id, COMPLETE);
        order.push(id);
      }
      return order;
    };

    it('go by class, and to a lower class after a bounded number of grants', async () => {
      await start('first', locks);
      await stage.submit('raised', { locks, priority: 3 });
      await stage.submit('low', { locks, priority: 1 });
      for (let n = 0; n < 20; n++) await stage.submit(`urgent${n}`, { locks, priority: 0 });
      await world.store.setPriority('raised', 0);
      await stage.settle('first', COMPLETE);
      const order = await runAll();
      expect([order[0], order.indexOf('low'), order.length]).toEqual(['raised', 16, 22]);
    });

    it('go to a more urgent task immediately', async () => {
      await stage.submit('queued', { locks: ['db:a', 'db:b'] });
      await start('running', ['db:c']);
      await stage.submit('urgent', { locks, priority: 0 });
      await stage.submit('behind', { locks: ['db:c'], priority: 0 });
      expect(await Promise.all(['db:a', 'db:b', 'db:c'].map(holders))).toEqual([['urgent'], [], ['running']]);
    });

    it('pass over the tasks of absent agents, which keep their order', async () => {
      for (const id of ['a', 'b', 'c']) await stage.submit(id, { locks, capability: 'absent' });
      for (const id of ['x', 'y']) await stage.submit(id, { locks });
      await lapse();
      await claim('x');
      const late = await world.store.claim({ id: 'a', holder: 'ben-1', redelivered: false });
      expect(late).toMatchObject({ outcome: 'obsolete', state: 'limited' });
      await stage.settle('x', COMPLETE);
      // Its second invitation lasts longer.
      await lapse(3000);
      expect(await runAll()).toEqual(['a', 'b', 'c', 'y']);
    });

    it('go to a handler that asks, and return at the claim', async () => {
      await stage.submit('queued', { locks, capability: 'absent' });
      await start('w');
      await lapse();
      expect(await own('w', 'db:a', { waits: false })).toMatchObject({ outcome: 'held' });
      await stage.settle('w', COMPLETE);
      expect(await holders('db:a')).toEqual([]);
      await claim('queued');
      expect(await holders('db:a')).toEqual(['queued']);
    });
  });

  describe('the locks with which a task was submitted', () => {
    it('are released by a suspension without keepsLocks', async () => {
      await start('w', ['db:a']);
      await stage.submit('next', { locks: ['db:a'] });
      await stage.settle('w', { ...SLEEP, keepsLocks: false });
      expect(await holders('db:a')).toEqual(['next']);
    });

    it('are kept across a suspension, a retry, a hand-back and a lost agent, with a greater token each time', async () => {
      const tokens = [await start('w', ['db:a', 'db:b'])];
      await stage.submit('next', { locks: ['db:b'] });
      const interruptions = [
        () => stage.settle('w', SLEEP),
        () => stage.settle('w', retry(100)),
        () => stage.settle('w', { do: 'hand_back' }),
        () => world.store.rescue('ann-1', 5, 10),
      ];
      for (const interrupt of interruptions) {
        await interrupt();
        expect((await world.locks.find('db:b'))!.holders).toMatchObject([{ task: 'w', instance: '' }]);
        expect(await world.store.repair({ id: 'w' })).toMatchObject({ done: [] });
        await readyAfter(100);
        expect(await stage.statuses('w', 'next')).toEqual(['dispatched', 'limited']);
        tokens.push(await claim('w'));
      }
      await stage.settle('w', COMPLETE);
      tokens.push(await claim('next'));
      expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
    });

    it('are kept before the first suspension after keep(), unless that attempt has ended', async () => {
      const token = await start('w', ['db:a']);
      await world.locks.keep('w', token - 1);
      await stage.settle('w', retry(100));
      expect(await holders('db:a')).toEqual([]);
      await readyAfter(100);
      await world.locks.keep('w', await claim('w'));
      await stage.settle('w', retry(100));
      expect(await holders('db:a')).toEqual(['w']);
    });

    it('are not kept by a task that has lost its agent, and waits for its limit', async () => {
      await world.limits.set('model', { rate: { tokens: 1, perMs: 60_000 } });
      await stage.submit('w', { locks: ['db:a'], limit: 'model' });
      await claim('w');
      await stage.submit('next', { locks: ['db:a'] });
      await world.store.rescue('ann-1', 5, 10);
      await readyAfter(0);
      expect(await stage.statuses('w', 'next')).toEqual(['limited', 'ready']);
    });

    it('are reacquired after a forced release', async () => {
      await start('w', ['db:a']);
      await stage.submit('next', { locks: ['db:a'] });
      await stage.settle('w', SLEEP);
      expect(await world.locks.force({ agent: 'ann' }, ORDER)).toEqual([]);
      expect(await world.locks.force({ task: 'w' }, ORDER)).toMatchObject([{ lock: 'db:a' }]);
      await readyAfter(100);
      await readyAfter(0);
      expect(await stage.statuses('w', 'next')).toEqual(['limited', 'ready']);
      expect(await stage.run('next')).toEqual(['w']);
    });

    it('stay held during a recovery, and the task resumes after it', async () => {
      await start('w', ['db:a']);
      await stage.submit('next', { locks: ['db:a'] });
      await stage.settle('w', SLEEP);
      await world.restart();
      expect(await readyAfter(100)).toEqual([]);
      expect(await world.store.repair({ id: 'w' })).toMatchObject({ done: [] });
      expect(await readyAfter(LEASE)).toEqual(['w']);
      await claim('w');
      expect(await holders('db:a')).toEqual(['w']);
    });
  });

  describe('a ticket that a task owns', () => {
    it('keeps its lock and token without a lease, across attempts and recoveries', async () => {
      await start('w');
      const { now: _, ...held } = await own('w', 'db:a');
      expect(held.outcome).toBe('held');
      await stage.settle('w', SLEEP);
      await world.restart();
      await readyAfter(10 * LEASE);
      await claim('w', 'ben-1');
      await world.store.rescue('ben-1', 5, 10);
      await claim('w');
      expect(await own('w', 'db:a')).toMatchObject(held);
      expect(await world.locks.list({ task: 'w' }, 10)).toMatchObject([{ lock: 'db:a' }]);
    });

    it('cannot be taken by an attempt that has ended', async () => {
      await start('w');
      await world.store.cancel('w', CANCEL);
      expect(await own('w', 'db:a')).toMatchObject({ outcome: 'stale' });
      expect(await holders('db:a')).toEqual([]);
    });

    it.each<[string, () => Promise<unknown>]>([
      ['completes', () => stage.settle('w', COMPLETE)],
      ['dies', () => stage.settle('w', DIE)],
      ['loses too many agents', () => world.store.rescue('ann-1', 0, 10)],
      ['is cancelled while suspended', () => stage.settle('w', SLEEP).then(() => world.store.cancel('w', CANCEL))],
    ])("is released with the task's locks when the task %s", async (_, end) => {
      await start('w', ['db:c']);
      await own('w', 'db:a');
      await own('w', 'db:a', { ticket: 'w#waits' });
      await own('w', 'db:a', { ticket: 'w#refused', waits: false });
      await stage.submit('next', { locks: ['db:a', 'db:c'] });
      await end();
      await stage.complete('next');
      expect(await leftOfLocks()).toEqual([]);
    });

    it('resumes its suspended task when it is granted, in the order of the queue', async () => {
      for (const id of ['w1', 'w2', 'w3']) {
        await start(id);
        await own(id, 'db:a');
      }
      await stage.settle('w2', waitFor('#lock:w2#db:a'));
      expect(await readyAfter(120_000)).toEqual([]);
      await world.locks.releaseOwned('w3', ['w1#db:a']);
      expect(await holders('db:a')).toEqual(['w1']);
      await world.locks.releaseOwned('w1', ['w1#db:a']);
      expect(await readyAfter(0)).toEqual(['w2']);
      await world.locks.releaseOwned('w2', ['w2#db:a']);
      // Granted before its task suspends.
      await stage.settle('w3', waitFor('#lock:w3#db:a'));
      expect(await stage.status('w3')).toBe('dispatched');
    });

    it('is granted after a recovery, although its task does not poll', async () => {
      await start('w');
      await world.locks.sweep();
      await world.restart();
      expect(await own('w', 'db:a')).toMatchObject({ outcome: 'waits' });
      await stage.settle('w', waitFor('#lock:w#db:a'));
      await readyAfter(LEASE);
      await world.locks.contended(10);
      expect(await readyAfter(0)).toEqual(['w']);
    });

    it('shares a lock with other shared holders', async () => {
      const outcomes: string[] = [];
      for (const [i, mode] of (['shared', 'shared', 'exclusive', 'shared'] satisfies LockMode[]).entries()) {
        await start(`w${i}`);
        outcomes.push((await own(`w${i}`, 'db:a', { mode })).outcome);
      }
      expect(outcomes).toEqual(['held', 'held', 'waits', 'waits']);
    });

    it('stops waiting after waitMs, and is not granted later', async () => {
      await start('w1');
      await own('w1', 'db:a');
      await start('w2');
      await own('w2', 'db:a', { waitMs: 5000 });
      await stage.settle('w2', waitFor('#lock:w2#db:a'));
      expect(await readyAfter(4999)).toEqual([]);
      expect(await readyAfter(1)).toEqual(['w2']);
      await stage.settle('w1', COMPLETE);
      await claim('w2');
      expect(await own('w2', 'db:a', { waitMs: 5000 })).toMatchObject({ why: { cause: 'timeout' } });
    });

    it('records that it timed out or was force-released', async () => {
      await start('w');
      await own('w', 'db:a', { ttlMs: 1000 });
      await own('w', 'db:b');
      world.pass(900);
      expect(await world.locks.extend('ann-1', 'w#db:a', 200)).toMatchObject({ endsAt: world.now() + 200 });
      await stage.settle('w', SLEEP);
      await world.locks.force({ lock: 'db:b' }, ORDER);
      await readyAfter(199 + EXPIRED_MS);
      expect(await world.locks.count()).toBe(2);
      await readyAfter(FORCED_MS);
      expect(await world.locks.count()).toBe(0);
      await claim('w');
      expect(await own('w', 'db:a')).toMatchObject({ why: { cause: 'expired' } });
      expect(await own('w', 'db:b')).toMatchObject({ why: { cause: 'forced', ...ORDER } });
    });

    it('is rejected if its suspended task is the victim of a deadlock', async () => {
      for (const [id, lock, priority] of [
        ['w1', 'db:a', 3],
        ['w2', 'db:b', 1],
      ] as const) {
        await start(id);
        await own(id, lock, { priority });
      }
      await own('w1', 'db:b', { within: ['w1#db:a'], priority: 3 });
      await stage.settle('w1', waitFor('#lock:w1#db:b'));
      expect(await own('w2', 'db:a', { within: ['w2#db:b'], priority: 1 })).toMatchObject({ outcome: 'waits' });
      expect(await readyAfter(0)).toEqual(['w1']);
      await claim('w1');
      expect(await own('w1', 'db:b')).toMatchObject({
        why: {
          cause: 'deadlock',
          circle: [
            { task: 'w2', lock: 'db:a' },
            { task: 'w1', lock: 'db:b' },
          ],
        },
      });
    });
  });

  describe('a deadlock through waits for tasks', () => {
    const find = (lock = 'db:a') => findDeadlock({ locks: world.locks, tasks: world.store }, lock);
    const holdAndWait = async (verdict: Verdict, mode: LockMode = 'exclusive'): Promise<void> => {
      await start('w');
      await own('w', 'db:a', { mode });
      await stage.settle('w', verdict);
    };

    it('is detected through suspended and blocked tasks to a task that was submitted with the lock', async () => {
      await start('middle');
      const dependencies = [{ key: 'a', rule: 'fail' } as const];
      await stage.submitTasks('r', [
        aTask('r.z'),
        aTask('r.a', { locks: ['db:a'], dependencies: [{ key: 'z', rule: 'fail' }] }),
        aTask('r.b', { dependencies }),
      ]);
      await holdAndWait(waitFor('middle'));
      await stage.settle('middle', waitFor('r.b'));
      expect(await find()).toBeUndefined();
      await stage.complete('r.z');
      expect(await world.locks.contended(10)).toEqual([]);
      world.pass(CHECK_MS);
      expect(await world.locks.contended(10)).toEqual(['db:a']);
      expect(await find()).toMatchObject({
        victim: { lock: 'db:a', by: { task: 'r.a' } },
        cycle:
          "'db:a' is held by task w, which waits for task middle (build), which waits for task r.b (build), " +
          "which waits for task r.a (build), which waits for 'db:a'",
      });
    });

    it("is detected if the awaited task's handler waits for the lock, and breakWait() rejects that wait", async () => {
      await start('child');
      await start('w', ['db:a']);
      await stage.settle('w', waitFor('child'));
      const handler = await Session.open(world.locks, 'ann-1', { task: 'child' });
      const { ticket } = await handler.ask('db:a');
      expect(await find()).toMatchObject({ victim: { by: { ticket } } });
      expect(await world.locks.breakWait(ticket, 'the cycle')).toBe(true);
      expect(await handler.states()).toEqual(['gone']);
      expect(await find()).toBeUndefined();
    });

    it('is not reported for a task that keeps its locks while it waits for its limit', async () => {
      await world.limits.set('gpu', { concurrency: 1 });
      await stage.submit('w', { limit: 'gpu', locks: ['db:a'] });
      await claim('w');
      await stage.submit('other', { limit: 'gpu' });
      await stage.submit('rival', { locks: ['db:a'] });
      await stage.settle('w', SLEEP);
      world.pass(100);
      await world.store.release(250);
      expect((await world.store.find('w'))!.status).toBe('limited');
      expect(await find()).toBeUndefined();
      expect(await stage.run('other')).toEqual(['w']);
    });

    it('is resolved without a rejection if a shared wait is only queued behind others', async () => {
      await start('child');
      await holdAndWait(waitFor('child'), 'shared');
      await stage.submit('writer', { locks: ['db:a'] });
      expect(await own('child', 'db:a', { mode: 'shared' })).toMatchObject({ outcome: 'waits' });
      const { victim, cycle } = (await find())!;
      await world.locks.breakWait((victim.by as { ticket: string }).ticket, cycle);
      expect(await holders('db:a')).toEqual(['w', 'child']);
    });

    it.each<[string, Verdict, boolean]>([
      ['for all of its targets', waitFor('child', 'other'), true],
      ['for a run', waitFor('#run:r'), true],
      ['for any of its targets', { do: 'suspend', for: ['child', 'other'], any: true }, false],
      ['with a time limit', { do: 'suspend', for: ['child'], afterMs: 60_000 }, false],
      ['for an unrelated task', waitFor('other'), false],
    ])('with a holder that waits %s', async (_, verdict, isDeadlock) => {
      await stage.submit('other');
      await start('w');
      await own('w', 'db:a');
      await stage.submit('child', { locks: ['db:a'] });
      await stage.submitTasks('r', [aTask('r.a', { locks: ['db:a'] }), aTask('r.b')]);
      await stage.settle('w', verdict);
      expect((await find()) !== undefined).toBe(isDeadlock);
    });
  });

  it('changes the revision only when a held ticket may have lost its lock', async () => {
    const token = await start('a');
    await own('a', 'x');
    const first = await revisionOf('a');
    await own('a', 'y');
    await world.locks.releaseOwned('a', ['a#y']);
    await readyAfter(1000);
    expect(await revisionOf('a')).toBe(first);
    await world.locks.force({ lock: 'x' }, ORDER);
    const forced = await revisionOf('a');
    await readyAfter(FORCED_MS);
    const freed = await revisionOf('a');
    await world.restart();
    expect(new Set([undefined, first, forced, freed, await revisionOf('a')]).size).toBe(5);
    await world.store.settle({ id: 'a', token, holder: 'ann-1', verdict: SLEEP });
    expect(await revisionOf('a')).toBeUndefined();
  });
}
