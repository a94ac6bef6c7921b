// Muster's tables in the application's database.
import type { Scenario } from './scenario.js';
import { createSubscription, nextEvents } from './subscriptions.js';

export const outbox: Scenario[] = [
  {
    name: 'a task and an event in the outbox that no manager has relayed',
    since: '0.4.0',
    arrange: (s) => createSubscription(s, 'orders'),
    whileDown: (s) =>
      s.transaction('order', async (transaction) => {
        s.notes.task = (await s.client.submit('work', s.job('fulfil'), { transaction, priority: 'P1' })).id;
        await s.client.publish('orders.placed', 'order 42', { transaction });
      }),
    async check(s) {
      await s.untilStatus('completed', s.notes.task);
      expect(await s.client.task(s.notes.task!)).toMatchObject({ priority: 'P1' });
      expect(s.effects).toEqual(['fulfil']);
      expect(await nextEvents(s, 'orders', 1)).toEqual(['order 42']);
    },
  },
  {
    name: 'a committed transaction, which is not repeated',
    since: '0.4.0',
    arrange: async () => undefined,
    whileDown: (s) => s.transaction('credit', async () => 'before the upgrade'),
    async check(s) {
      expect(await s.transaction('credit', async () => 'after the upgrade')).toBe('before the upgrade');
    },
  },
];
