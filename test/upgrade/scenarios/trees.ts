// What the tasks of a tree share: labels, costs, a budget and the untrusted mark.
import type { Scenario } from './scenario.js';

export const trees: Scenario[] = [
  {
    name: 'a tree with labels and costs that is cancelled after the upgrade',
    async handler(context, { job }) {
      await context.once('paid', () => context.spend({ usd: 0.25 }));
      await context.subtask('finished', 'work', job('finished'));
      await context.subtask('waiting', 'work', job('waiting'), { requiresApproval: true });
    },
    async arrange(s) {
      await s.start('handler', { labels: { customer: 'Globex' } });
      s.notes.child = await s.untilJob('waiting', 'blocked');
      await s.untilStatus('suspended');
    },
    async check(s) {
      expect(await s.client.tasks({ labels: { customer: 'Globex' } })).toHaveLength(3);
      expect(await s.client.tasks({ parent: s.id })).toHaveLength(2);
      const { items } = await s.client.costs({ by: 'label:customer', root: s.id });
      expect(items).toMatchObject([{ key: 'Globex', cost: { usd: 0.25 } }]);
      const daily = await s.client.costs({ by: 'capability', label: { customer: 'Globex' } });
      expect(daily.items).toMatchObject([{ key: 'handler', cost: { usd: 0.25 } }]);
      await s.client.cancel(s.id, { tree: true });
      await s.untilStatus('cancelled', s.notes.child);
    },
  },
  {
    name: 'a budget that asks for more',
    async handler(context) {
      await context.once('first', () => context.spend({ tokens: 600 }));
      return context.once('second', async () => (await context.reserve({ tokens: 600 })).settle({ tokens: 500 }));
    },
    async arrange(s) {
      await s.startUntilSuspended('handler', { budget: { tokens: 1000 }, onBudgetSpent: 'ask' });
      await s.untilAsking();
    },
    async check(s) {
      expect(await s.client.approve(s.id, { data: { tokens: 2000 } })).toBe(true);
      await s.completes({ tokens: 900 }, []);
    },
  },
  {
    name: 'a reservation that a killed handler held',
    async handler(context, { hangs }) {
      const reservation = await context.reserve({ tokens: 800 });
      await hangs('call');
      return reservation.settle({ tokens: 700 });
    },
    async arrange(s) {
      await s.start('handler', { budget: { tokens: 1000 } });
      await s.untilEffect('call');
    },
    async check(s) {
      // Level 0.2 releases an interrupted reservation, and level 0.3 charges it.
      if (s.isBefore07) return s.completes({ tokens: 300 }, ['call']);
      await expect(s.result()).rejects.toThrow('its tasks have used 800 of 1000 tokens');
      expect(s.effects).toEqual([]);
    },
  },
  {
    name: 'an untrusted task in the queue of a guarded capability',
    async handler(context, { job }) {
      await context.markUntrusted('web:example.com');
      return context.subtask('deploy', 'guarded', job('deploy'));
    },
    async arrange(s) {
      await s.startUntilSuspended('handler');
      s.notes.child = await s.untilJob('deploy', 'dispatched');
    },
    async check(s) {
      await s.untilStatus('suspended', s.notes.child);
      expect(await s.client.task(s.notes.child!)).toMatchObject({ untrusted: { source: 'web:example.com' } });
      await s.client.approve(s.notes.child!);
      await s.completes('deploy done', ['deploy']);
    },
  },
];
