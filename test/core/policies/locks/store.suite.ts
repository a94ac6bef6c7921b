// Contract tests for every LockStore, in memory and on Redis.

import { FORCED_MS, GONE_MS } from '../../../../src/core/policies/locks/store.js';
import { EXPIRED_MS } from '../../../support/script-constants.js';
import { LEASE, type LockStoreWorld, Session } from './world.js';

export function testLockStore(make: () => Promise<LockStoreWorld>): void {
  let world: LockStoreWorld;
  let ann: Session;
  let bob: Session;
  let cid: Session;
  beforeEach(async () => {
    world = await make();
    const open = (instance: string) => Session.open(world.store, instance);
    [ann, bob, cid] = await Promise.all([open('ann-aaaaaa'), open('bob-bbbbbb'), open('client-cccccc')]);
  });
  afterEach(() => world.close());

  describe('a lock', () => {
    it('has one exclusive holder, and notifies the next holder with a greater token', async () => {
      const first = await ann.ask('env:production');
      expect(first).toMatchObject({ outcome: 'held' });
      const second = await bob.ask('env:production');
      expect(second).toMatchObject({ outcome: 'waits' });
      await ann.end();
      await world.heard();
      expect(bob.notices).toEqual([{ kind: 'held', ticket: second.ticket, token: expect.any(Number) }]);
      const [{ token }] = bob.notices as unknown as [{ token: number }];
      expect(token).toBeGreaterThan((first as { token: number }).token);
      expect(await bob.states()).toEqual(['held']);
    });

    it('admits all shared requests, but none overtakes an exclusive waiter', async () => {
      expect((await ann.ask('db:orders', 'shared')).outcome).toBe('held');
      expect((await bob.ask('db:orders', 'shared')).outcome).toBe('held');
      const writer = await Session.open(world.store, 'writer-dddddd');
      expect((await writer.ask('db:orders')).outcome).toBe('waits');
      expect((await cid.ask('db:orders', 'shared')).outcome).toBe('waits');
      await ann.end();
      expect(await writer.states()).toEqual(['waits']);
      await bob.end();
      expect([await writer.states(), await cid.states()]).toEqual([['held'], ['waits']]);
      await writer.end();
      expect(await cid.states()).toEqual(['held']);
    });

    it('rejects a non-blocking request immediately, and stores nothing', async () => {
      await ann.ask('env:production');
      expect(await bob.ask('env:production', 'shared', { waits: false })).toMatchObject({ outcome: 'busy' });
      await ann.end();
      expect(await world.store.find('env:production')).toBeUndefined();
    });

    it('returns the same response for the same ticket', async () => {
      const first = await ann.ask('env:production', 'exclusive', { ticket: 'same', ttlMs: 1000 });
      expect(await ann.ask('env:production', 'exclusive', { ticket: 'same', ttlMs: 1000 })).toEqual(first);
      await bob.ask('env:production', 'exclusive', { ticket: 'later' });
      expect(await bob.ask('env:production', 'exclusive', { ticket: 'later' })).toMatchObject({ outcome: 'waits' });
      expect((await world.store.find('env:production'))!.waiting).toBe(1);
    });

    it('is released only by the instance that holds it', async () => {
      const { ticket } = await ann.ask('env:production');
      expect(await world.store.release('bob-bbbbbb', [ticket])).toEqual([false]);
      expect(await world.store.extend('bob-bbbbbb', ticket, 1000)).toBeUndefined();
      expect(await world.store.release('ann-aaaaaa', [ticket, ticket])).toEqual([true, false]);
    });

    it('is listed among the tickets of its instance, held or waiting', async () => {
      const held = await ann.ask('env:production', 'shared', { task: 'run.deploy' });
      const waits = await bob.ask('env:production');
      const about = { lock: 'env:production', ticket: held.ticket, mode: 'shared', task: 'run.deploy' };
      const { token } = held as unknown as { token: number };
      expect(await world.store.ticketsOf('ann-aaaaaa')).toEqual([
        { ...about, instance: 'ann-aaaaaa', held: { token, since: expect.any(Number) } },
      ]);
      expect(await world.store.ticketsOf('bob-bbbbbb')).toEqual([
        { lock: 'env:production', ticket: waits.ticket, mode: 'exclusive', instance: 'bob-bbbbbb' },
      ]);
      expect(await world.store.ticketsOf('client-cccccc')).toEqual([]);
    });

    it('leaves nothing behind', async () => {
      await ann.ask('env:production', 'exclusive', { ttlMs: 1000 });
      await ann.ask('db:orders', 'shared');
      await bob.ask('db:orders');
      await bob.ask('env:production', 'shared', { task: 'run.deploy' });
      await Promise.all([ann.end(), bob.end()]);
      expect(await world.left()).toEqual([]);
    });

    it('is granted to hundreds of shared holders together', async () => {
      await ann.ask('db:orders');
      const readers = Array.from({ length: 600 }, (_, i) => `reader-${i}`);
      const about = { lock: 'db:orders', mode: 'shared', instance: 'bob-bbbbbb', leaseMs: LEASE, priority: 2 } as const;
      for (const ticket of readers) await world.store.acquire({ ...about, ticket, within: [], waits: true });
      await ann.end();
      const { tickets } = await world.store.poll('bob-bbbbbb', LEASE, readers);
      expect(tickets.filter(({ outcome }) => outcome === 'held')).toHaveLength(600);
    });
  });

  describe('a lock with a TTL', () => {
    it('passes to the next waiter shortly after it expires', async () => {
      const { now } = await ann.ask('env:production', 'exclusive', { ttlMs: 1000 });
      await bob.ask('env:production');
      const [{ endsAt }] = (await world.store.find('env:production'))!.holders as unknown as [{ endsAt: number }];
      expect(endsAt).toBe(now + 1000);
      world.pass(1000 + EXPIRED_MS - 1);
      expect(await world.store.sweep()).toEqual([]);
      world.pass(1);
      const party = { lock: 'env:production', mode: 'exclusive', instance: 'ann-aaaaaa' };
      expect(await world.store.sweep()).toEqual([{ ...party, cause: 'expired' }]);
      expect([await ann.states(), await bob.states()]).toEqual([['gone'], ['held']]);
    });

    it('can be extended until it expires', async () => {
      const { ticket, now } = await ann.ask('env:production', 'exclusive', { ttlMs: 1000 });
      world.pass(900);
      const extended = { now: now + 900, endsAt: now + 2900 };
      expect(await world.store.extend('ann-aaaaaa', ticket, 2000)).toEqual(extended);
      world.pass(1999);
      expect(await world.store.sweep()).toEqual([]);
      world.pass(1);
      expect(await world.store.extend('ann-aaaaaa', ticket, 2000)).toBeUndefined();
    });

    it('extending a lock without a TTL has no effect', async () => {
      const { ticket, now } = await ann.ask('env:production');
      expect(await world.store.extend('ann-aaaaaa', ticket, 2000)).toEqual({ now });
    });
  });

  describe('a process without a lease', () => {
    it('loses its locks and queue positions', async () => {
      await ann.ask('env:production', 'exclusive', { task: 'run.deploy' });
      await bob.ask('env:production');
      world.pass(10_000);
      await cid.ask('env:production');
      world.pass(5000);
      const lost = { lock: 'env:production', mode: 'exclusive', instance: 'ann-aaaaaa', task: 'run.deploy' };
      expect(await world.store.sweep()).toEqual([{ ...lost, cause: 'lease_expired' }]);
      // Bob's lease also expired: he gets nothing and blocks no one.
      expect(await cid.states()).toEqual(['held']);
      expect(await bob.states()).toEqual(['gone']);
    });

    it('keeps its locks while it refreshes them', async () => {
      await ann.ask('env:production');
      await bob.ask('env:production');
      for (let i = 0; i < 4; i++) {
        world.pass(10_000);
        expect([await ann.states(), await bob.states()]).toEqual([['held'], ['waits']]);
        expect(await world.store.sweep()).toEqual([]);
      }
    });

    it('never gets a lock that becomes free', async () => {
      await ann.ask('env:production');
      await bob.ask('env:production');
      await cid.ask('env:production');
      await world.giveUp('bob-bbbbbb', 'agent_gone');
      await ann.end();
      expect(await cid.states()).toEqual(['held']);
    });

    it('is warned first if it appears dead, and keeps everything if it is alive', async () => {
      await ann.ask('env:production');
      await bob.ask('env:production');
      await world.giveUp('ann-aaaaaa', 'agent_gone');
      expect(await world.store.sweep()).toEqual([]);
      await world.heard();
      expect(ann.notices).toEqual([{ kind: 'look' }]);
      expect(await ann.states()).toEqual(['held']);
      world.pass(GONE_MS);
      expect(await world.store.sweep()).toEqual([]);
      await world.giveUp('ann-aaaaaa', 'agent_gone');
      await world.store.sweep();
      world.pass(GONE_MS - 1);
      expect(await world.store.sweep()).toEqual([]);
      world.pass(1);
      expect(await world.store.sweep()).toMatchObject([{ instance: 'ann-aaaaaa', cause: 'agent_gone' }]);
      expect(await bob.states()).toEqual(['held']);
    });

    it('a waiting request does not revive an HTTP agent that has left the registry', async () => {
      // Once its tasks are rescued, it has no lease at all.
      expect(await world.store.poll('http:ann-aaaaaa', LEASE, [])).toMatchObject({ alive: false });
      await world.giveUp('http:ann-aaaaaa', 'lease_expired');
      expect(await world.store.poll('http:ann-aaaaaa', LEASE, [])).toMatchObject({ alive: false });
    });

    it('gets no lock as an agent that was declared dead, until it rejoins', async () => {
      await world.join('ann-aaaaaa');
      await ann.ask('db:orders');
      await world.giveUp('ann-aaaaaa', 'lease_expired');
      expect(await ann.ask('env:production')).toMatchObject({ outcome: 'no_lease' });
      expect(await world.store.poll('ann-aaaaaa', LEASE, [])).toMatchObject({ alive: false });
      expect(await world.store.sweep()).toMatchObject([{ lock: 'db:orders', cause: 'lease_expired' }]);
      await world.join('ann-aaaaaa');
      expect(await ann.ask('env:production')).toMatchObject({ outcome: 'held' });
    });

    it('may have hundreds of tickets', async () => {
      for (let i = 0; i < 300; i++) await ann.ask(`item:${i}`, 'exclusive', { within: [] });
      world.pass(LEASE);
      expect(await world.store.sweep()).toHaveLength(300);
      expect(await world.left()).toEqual([]);
    });
  });

  describe('a forced release', () => {
    const order = { by: 'ops', reason: 'its host is "gone"' };

    it('notifies the holder, and passes the lock on when the holder releases it', async () => {
      const { ticket } = await ann.ask('env:production');
      await bob.ask('env:production');
      expect(await world.store.force({ lock: 'env:production' }, order)).toMatchObject([{ instance: 'ann-aaaaaa' }]);
      await world.heard();
      expect(ann.notices).toEqual([{ kind: 'forced', ticket, lock: 'env:production', ...order }]);
      expect(await bob.states()).toEqual(['waits']);
      await ann.end();
      expect(await bob.states()).toEqual(['held']);
    });

    it('does not wait long for a hung holder', async () => {
      const { ticket } = await ann.ask('env:production', 'exclusive', { ttlMs: 60_000 });
      await bob.ask('env:production');
      await world.store.force({ lock: 'env:production' }, order);
      expect(await world.store.extend('ann-aaaaaa', ticket, 60_000)).toBeUndefined();
      world.pass(FORCED_MS);
      expect(await world.store.sweep()).toMatchObject([{ instance: 'ann-aaaaaa', cause: 'forced' }]);
      expect(await bob.states()).toEqual(['held']);
    });

    it('releases all locks of an agent or task', async () => {
      const task = 'run.deploy';
      await ann.ask('a:1', 'exclusive', { task });
      await ann.ask('a:2');
      await bob.ask('a:3', 'exclusive', { task });
      await bob.ask('a:1');
      const locks = async (choice: Parameters<typeof world.store.force>[0]) =>
        (await world.store.force(choice, order)).map(({ lock }) => lock);
      expect(await locks({ agent: 'ann' })).toEqual(['a:1', 'a:2']);
      expect(await locks({ task })).toEqual(['a:1', 'a:3']);
      expect(await locks({ agent: 'nobody' })).toEqual([]);
      expect(await locks({ lock: 'a:4' })).toEqual([]);
    });
  });

  describe('lists', () => {
    it('are sorted by name, with holders and waiters', async () => {
      const { now } = await ann.ask('env:production', 'shared', { task: 'run.deploy' });
      await bob.ask('env:production');
      await bob.ask('db:orders');
      await cid.ask('db:a:b ü');
      const names = async (...about: Parameters<typeof world.store.list>) =>
        (await world.store.list(...about)).map(({ lock }) => lock);
      expect(await names({}, 10)).toEqual(['db:a:b ü', 'db:orders', 'env:production']);
      expect(await names({}, 1)).toEqual(['db:a:b ü']);
      expect(await names({}, 10, 'db:a:b ü')).toEqual(['db:orders', 'env:production']);
      expect(await names({ type: 'db' }, 10)).toEqual(['db:a:b ü', 'db:orders']);
      expect(await names({ type: 'db' }, 10, 'db:orders')).toEqual([]);
      expect(await names({ type: 'd' }, 10)).toEqual([]);
      expect(await names({ agent: 'bob' }, 10)).toEqual(['db:orders', 'env:production']);
      expect(await names({ agent: 'bob', type: 'env' }, 10)).toEqual(['env:production']);
      expect(await names({ task: 'run.deploy' }, 10)).toEqual(['env:production']);
      expect(await world.store.count()).toBe(3);
      const party = { lock: 'env:production', mode: 'shared', instance: 'ann-aaaaaa', task: 'run.deploy' };
      expect(await world.store.find('env:production')).toEqual({
        lock: 'env:production',
        holders: [{ ...party, token: expect.any(Number), since: now }],
        waiting: 1,
        line: [{ lock: 'env:production', mode: 'exclusive', instance: 'bob-bbbbbb', since: now }],
      });
    });
  });
}
