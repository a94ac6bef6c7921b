// Locks whose holders were killed, and tasks that wait for them.
import type { Scenario } from './scenario.js';

export const locks: Scenario[] = [
  {
    name: 'a lock that a killed handler held, and a task that waits for it',
    handler: (context, { hangs }) => context.lock('env:production', () => hangs('deploy')),
    async arrange(s) {
      await s.start('handler');
      await s.untilEffect('deploy');
      s.notes.token = String((await s.client.locks.get('env:production'))!.holders[0]!.token);
      s.notes.waiter = (await s.client.submit('work', s.job('migrate'), { locks: ['env:production'] })).id;
      await s.untilStatus('limited', s.notes.waiter);
    },
    async check(s) {
      expect([await s.result(), await s.result(s.notes.waiter)]).toEqual(['deploy done', 'migrate done']);
      expect(s.effects.toSorted()).toEqual(['deploy', 'migrate']);
      const token = await s.client.locks.acquire('env:production', (held) => held.token, { waitMs: 30_000 });
      expect(token).toBeGreaterThan(Number(s.notes.token));
    },
  },
  {
    name: 'a queued task that holds two locks, and a task that waits for one of them',
    goneIn: '0.3.0',
    async arrange(s) {
      s.notes.id = (await s.client.submit('queued', s.job('holder'), { locks: ['db:orders', 'db:stock'] })).id;
      await s.untilStatus('dispatched');
      s.notes.waiter = (await s.client.submit('work', s.job('waiter'), { locks: ['db:stock'] })).id;
      await s.untilStatus('limited', s.notes.waiter);
    },
    async check(s) {
      expect(await s.result(s.notes.waiter)).toBe('waiter done');
      await s.completes('holder done', ['holder', 'waiter']);
      expect(await s.client.locks.list({ type: 'db' })).toEqual([]);
    },
  },
  {
    name: 'a queued task whose lock another task has used meanwhile',
    since: '0.3.0',
    async arrange(s) {
      s.notes.id = (await s.client.submit('queued', s.job('queued'), { locks: ['table:orders', 'table:stock'] })).id;
      await s.client.result(await s.client.submit('work', s.job('other'), { locks: ['table:stock'] }));
    },
    async check(s) {
      await s.completes('queued done', ['queued']);
      expect(await s.client.locks.list({ type: 'table' })).toEqual([]);
    },
  },
  {
    name: 'a shared lock that a client held',
    arrange: (s) => s.client.locks.acquire('file:report', { mode: 'shared' }),
    async check(s) {
      expect(await s.client.locks.acquire('file:report', () => 'granted', { waitMs: 30_000 })).toBe('granted');
    },
  },
];
