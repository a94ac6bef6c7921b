// Several limits per task, limits with locks, patterns and weights, on both stores.

import * as fc from 'fast-check';
import { POLICIES } from '../../../../src/core/policies/index.js';
import type { Verdict } from '../../../../src/core/queue/attempt/store.js';
import { prepareTask } from '../../../../src/core/queue/submit/prepare.js';
import type { NewTask } from '../../../../src/core/queue/submit/store.js';
import { aContext, CANCEL, retry, Stage } from '../../../support/task-stage.js';
import { type LimitStoreWorld, limitState } from './store.suite.js';

export function testSeveralLimits(make: () => Promise<LimitStoreWorld>): void {
  let world: LimitStoreWorld;
  let stage: Stage;
  beforeEach(async () => {
    world = await make();
    stage = new Stage(world);
  });
  afterEach(() => world.close());

  const states = (...ids: string[]) => Promise.all(ids.map(async (id) => (await world.store.find(id))?.status));
  const submit = async (ids: string, limit: string, over: Partial<NewTask> = {}): Promise<void> => {
    for (const id of ids.split(' ')) {
      await stage.submit(id, { limit, ...over });
      await stage.startReady();
      world.pass(1);
    }
  };
  const many = (prefix: string, count: number): string =>
    Array.from({ length: count }, (_, n) => `${prefix}${n}`).join(' ');
  // The agents are idle, and start every task as soon as it is ready.
  const started = async (ready: string[]): Promise<string[]> => {
    await stage.startReady();
    return ready;
  };
  const release = async () => started((await world.store.release(250)).ready.map(({ id }) => id));
  const finish = async (id: string, verdict?: Verdict) => started(await stage.finish(id, verdict));
  const inUse = async (key: string) => (await world.limits.find(key))?.inUse ?? 0;
  const perSecond = (tokens: number) => ({ rate: { tokens, perMs: 1000 } });

  describe.each(['disk', 'disk,network'])('a rescued task with the limits %s', (limit) => {
    const readyAfter = async (ms: number): Promise<string[]> => {
      world.pass(ms);
      return (await world.store.release(250)).ready.map(({ id }) => id);
    };
    beforeEach(async () => {
      for (const key of limit.split(',')) await world.limits.set(key, { concurrency: 1 });
      await submit('holder', limit);
      await submit('waiter', limit, { capability: 'other' });
      await world.store.rescue('ann-1', 5, 100);
    });

    it('starts before a younger task of another capability, although its message is late', async () => {
      expect(await readyAfter(3999)).toEqual([]);
      await stage.claim('holder');
      expect(await finish('holder')).toEqual(['waiter']);
    });

    it('lets other capabilities pass if no agent takes it', async () => {
      expect(await readyAfter(4000)).toEqual(['waiter']);
    });

    it('does not delay an urgent task for longer than other queued tasks do', async () => {
      await stage.submit('urgent', { limit, capability: 'other', priority: 0 });
      expect(await readyAfter(250)).toEqual(['urgent']);
    });
  });

  describe('several limits', () => {
    beforeEach(async () => {
      await world.limits.set('customer:*', { concurrency: 1 });
      await world.limits.set('api', { concurrency: 2 });
    });

    it.each(['customer:X,api', 'api,customer:X'])('a customer at its own limit blocks no other: %s', async (text) => {
      await submit('a1 a2 a3', text.replace('X', 'Acme'), { tenant: 'Acme' });
      expect(await inUse('api')).toBe(1);
      await submit('b1', text.replace('X', 'Bits'), { tenant: 'Bits' });
      expect(await states('a1', 'a2', 'a3', 'b1')).toEqual(['running', 'limited', 'limited', 'running']);
      expect(await finish('a1')).toEqual(['a2']);
    });

    describe.each(['customer:Acme,api', 'api,customer:Acme'])('a task that waits for its customer: %s', (text) => {
      it('does not make others wait while its tokens accrue', async () => {
        await world.limits.set('api', perSecond(1000));
        await submit('first', 'api=1000');
        await submit('a1 a2', text.replace('api', 'api=500'));
        await submit('b1', 'customer:Bits,api=10');
        world.pass(520);
        expect(await release()).toEqual(['a1', 'b1']);
        world.pass(500);
        expect(await finish('a1')).toEqual(['a2']);
      });

      it.each([
        ['a pattern', undefined, undefined],
        ['a lower concurrency', 1, undefined],
        ['the name of the tenant', 1, 'Acme'],
      ])('has no shared slot kept for it, if its own limit has %s', async (_, concurrency, tenant) => {
        if (concurrency !== undefined) await world.limits.set('customer:Acme', { concurrency });
        const shared = tenant === undefined ? 2 : 1;
        await world.limits.set('api', { concurrency: shared });
        await submit('own0', 'customer:Acme', { tenant });
        await submit('both', text, { tenant });
        for (const round of [0, 1]) {
          const others = many(`other${round}-`, shared);
          await submit(others, 'api');
          await submit(`own${round + 1}`, 'customer:Acme', { tenant, priority: 3 });
          for (const id of [`own${round}`, ...others.split(' ')]) await finish(id);
        }
        await submit(many('last', shared), 'api');
        expect([await inUse('api'), ...(await states('both'))]).toEqual([shared, 'running']);
      });
    });

    it('merges debounced submissions into a waiting task, which keeps its position', async () => {
      const debounce = (id: string, weight: number) => {
        const needs = { limits: [{ key: 'api', weight }, 'customer:Acme'], locks: ['db:a'] };
        const spec = { capability: 'build', parameters: id, unique: { key: 'k', debounce_ms: 100 }, ...needs };
        return world.store.submit(
          prepareTask(id, spec, '', { maxPayload: 1000 }, POLICIES),
          aContext({ root: id }),
          '',
        );
      };
      await submit('holder', 'customer:Acme');
      await debounce('first', 1);
      world.pass(100);
      await release();
      await submit('later', 'customer:Acme');
      expect(await debounce('latest', 2)).toEqual({ outcome: 'deduplicated', id: 'first' });
      expect(await finish('holder')).toEqual(['first']);
      expect(await world.store.find('first')).toMatchObject({ parameters: 'latest' });
    });

    it('spends no token while the task waits for another limit', async () => {
      await world.limits.set('api', perSecond(2));
      await submit('a1 a2 a3', 'api,customer:Acme');
      await submit('b1', 'api,customer:Bits');
      expect(await states('b1')).toEqual(['running']);
    });

    it("does not let a customer's freed slot overtake the tenants that wait at the shared limit", async () => {
      await world.limits.set('api', { concurrency: 1 });
      for (const name of ['a', 'b', 'c']) await submit(many(name, 3), `customer:${name},api`, { tenant: name });
      const order = ['a0'];
      for (const id of order) order.push(...(await finish(id)));
      expect(order).toEqual(['a0', 'a1', 'b0', 'c0', 'a2', 'b1', 'c1', 'b2', 'c2']);
    });

    it('moves only the head of a backlog, so that one call reaches the next tenant', async () => {
      await world.limits.set('api', { concurrency: 0 });
      await submit(many('a', 300), 'customer:a,api', { tenant: 'a' });
      await submit('b0 b1', 'api', { tenant: 'b' });
      await world.limits.set('api', { concurrency: 3 });
      expect(await release()).toEqual(['a0', 'b0', 'b1']);
    });

    it('counts, lists and places the tasks behind a head', async () => {
      await submit('a1 a2 a3 a4', 'api=5,customer:Acme', { tenant: 'Acme' });
      expect((await world.limits.find('customer:Acme'))!.waiting).toEqual([{ tenant: 'Acme', priority: 2, tasks: 3 }]);
      expect((await world.limits.find('api'))!.waiting).toEqual([]);
      expect((await world.store.list({ states: ['limited'], limit: 9 })).map(({ id }) => id)).toEqual([
        'a2',
        'a3',
        'a4',
      ]);
      expect(await world.limits.place('a4')).toMatchObject({ limit: 'customer:Acme', ahead: 2 });
      expect(await world.store.find('a4')).toMatchObject({ limits: ['api', 'customer:Acme'], weights: { api: 5 } });
      await world.store.cancel('a2', CANCEL);
      expect(await finish('a1')).toEqual(['a3']);
    });

    it('does not starve a task whose limits never have a free slot at the same time', async () => {
      for (const key of ['x', 'y']) {
        await world.limits.set(key, { concurrency: 1 });
        await submit(`${key}0 ${key}1`, key, { tenant: 'flood' });
      }
      await submit('both', 'x,y');
      const active = ['x0', 'y0'];
      let rounds = 0;
      while (!active.includes('both') && rounds++ < 50) {
        const id = active.shift()!;
        await submit(`${id[0]}-${rounds}`, id[0]!, { tenant: 'flood' });
        active.push(...(await finish(id)), ...(await release()));
      }
      expect(rounds).toBeLessThan(20);
    });

    it('stops a queued task if any of its limits is paused, and frees its other slots', async () => {
      for (const id of ['a1', 'a2']) await stage.submit(id, { limit: 'customer:Acme,api' });
      await stage.submit('own', { limit: 'customer:Acme' });
      await world.limits.pause('api', 1000);
      expect(await world.store.claim({ id: 'a1', holder: 'ann-1', redelivered: false })).toMatchObject({
        outcome: 'obsolete',
        ready: [{ id: 'own' }],
      });
      await finish('own');
      world.pass(1000);
      expect(await release()).toHaveLength(1);
    });
  });

  describe('a limit with locks', () => {
    const locks = ['db:a'];
    const isLocked = async () => (await world.locks.holdersOf('db:a')).length > 0;
    beforeEach(() => world.limits.set('api', { concurrency: 1 }));

    it('holds no slot while it waits for a lock, and no lock while it waits for a slot', async () => {
      await stage.submit('locker', { locks });
      await submit('t1 t2', 'api', { locks });
      expect(await inUse('api')).toBe(0);
      await submit('user', 'api');
      expect(await finish('locker')).toEqual([]);
      expect(await isLocked()).toBe(false);
      expect(await finish('user')).toEqual(['t1']);
      expect([await inUse('api'), await isLocked()]).toEqual([1, true]);
      expect(await finish('t1')).toEqual(['t2']);
    });

    it('gives up its slot if it is handed back and another task gets the lock', async () => {
      await submit('t1', 'api', { locks });
      await stage.submit('locker', { locks });
      expect(await finish('t1', { do: 'hand_back' })).toEqual(['locker']);
      expect(await inUse('api')).toBe(0);
      expect(await finish('locker')).toEqual(['t1']);
    });

    it('does not queue a task that keeps its locks behind one that waits for them', async () => {
      await submit('keeper', 'api', { locks });
      await finish('keeper', { do: 'suspend', for: [], afterMs: 10, keepsLocks: true });
      await submit('rival', 'api', { locks });
      world.pass(10);
      expect(await release()).toEqual(['keeper']);
      await finish('keeper', retry(100));
      world.pass(100);
      expect(await release()).toEqual(['keeper']);
    });
  });

  describe('a pattern', () => {
    it('gives each key its own limit; a longer pattern and an own definition take precedence', async () => {
      await world.limits.set('customer:*', { concurrency: 1 });
      await world.limits.set('customer:eu:*', { concurrency: 2 });
      await world.limits.set('customer:eu:Big', { concurrency: 3 });
      const keys = ['customer:Acme', 'customer:acme', 'customer:eu:Acme', 'customer:eu:Big', 'customers'];
      for (const [n, key] of keys.entries()) await submit(many(`t${n}-`, 4), key);
      expect(await Promise.all(keys.map(inUse))).toEqual([1, 1, 2, 3, 4]);
      expect(await world.limits.find('customer:eu:New')).toMatchObject({
        pattern: 'customer:eu:*',
        definition: { concurrency: 2 },
      });
    });

    it('applies its changes to waiting tasks', async () => {
      await world.limits.set('customer:*', { rate: { tokens: 1, perMs: 86_400_000 } });
      await submit('t1 t2 t3 t4', 'customer:Acme');
      await world.limits.set('customer:*', perSecond(1));
      await release();
      world.pass(1000);
      expect(await release()).toEqual(['t2']);
      await world.limits.clear('customer:*');
      expect(await release()).toEqual(['t3', 't4']);
    });

    it('remembers the tokens of an idle key until they have accrued again, and then deletes its state', async () => {
      await world.limits.set('customer:*', perSecond(1));
      const before = await limitState(world);
      await submit('t1', 'customer:Acme');
      await finish('t1');
      await submit('t2', 'customer:Acme');
      expect(await states('t2')).toEqual(['limited']);
      await world.store.cancel('t2', CANCEL);
      world.pass(1000);
      await release();
      expect((await world.limits.list()).map(({ key }) => key)).toEqual(['customer:*']);
      expect(await limitState(world)).toEqual(before);
    });
  });

  describe('a weight', () => {
    beforeEach(() => world.limits.set('api', perSecond(1000)));

    it('counts against the rate, and lighter tasks of its tenant do not overtake it', async () => {
      await submit('t1 t2', 'api=700');
      await submit('light', 'api');
      expect(await world.limits.place('light')).toMatchObject({ nextInMs: 397 });
      world.pass(396);
      expect(await release()).toEqual([]);
      world.pass(2);
      expect(await release()).toEqual(['t2', 'light']);
    });

    it('counts as the whole rate if it is larger', async () => {
      await submit('t1 t2', 'api=999999999');
      expect(await states('t1', 't2')).toEqual(['running', 'limited']);
      world.pass(998);
      expect(await release()).toEqual(['t2']);
    });

    it('lets the next task start as soon as a heavy one is cancelled', async () => {
      await submit('t1 heavy', 'api=900');
      await submit('light', 'api=10');
      await release();
      await world.store.cancel('heavy', CANCEL);
      expect(await release()).toEqual(['light']);
    });

    it('is refunded exactly if the handler does not start', async () => {
      const weight = fc.integer({ min: 1, max: 500 });
      let runs = 0;
      await fc.assert(
        fc.property(weight, weight, async (used, unused) => {
          const key = `api-${runs++}`;
          // At one token per minute, no token is refilled during a run.
          await world.limits.set(key, { rate: { tokens: 1000, perMs: 1000 * 60_000 } });
          await submit(`${key}-used`, `${key}=${used}`);
          await submit(`${key}-unused`, `${key}=${unused}`);
          await stage.settle(`${key}-unused`, { do: 'decline' });
          await world.store.cancel(`${key}-unused`, CANCEL);
          await submit(`${key}-rest`, `${key}=${1000 - used}`);
          await submit(`${key}-excess`, key);
          expect(await states(`${key}-rest`, `${key}-excess`)).toEqual(['running', 'limited']);
        }),
        { numRuns: 10 },
      );
    });

    it('makes tenants share the rate by tokens, not by tasks', async () => {
      await submit('first', 'api=1000');
      await submit(many('h', 20), 'api=500', { tenant: 'heavy' });
      await submit(many('l', 60), 'api=100', { tenant: 'light' });
      const started: string[] = [];
      for (let n = 0; n < 60; n++) {
        world.pass(100);
        started.push(...(await release()));
      }
      const tasksOf = (letter: string) => started.filter((id) => id.startsWith(letter)).length;
      expect(tasksOf('h')).toBeGreaterThan(4);
      expect(Math.abs(tasksOf('h') * 500 - tasksOf('l') * 100)).toBeLessThanOrEqual(500);
    });
  });
}
