// Tasks that another program published to an exchange. Their messages have no x-muster-stored header, so this version
// must recognize each as the task that the release stored.
import type { AfterUpgrade } from './after-upgrade.js';
import type { Job, Scenario } from './scenario.js';
import type { Stage } from './stage.js';

const taskOf = (s: Stage, id: string, capability: string, before?: Job['before']) => ({
  id,
  capability,
  parameters: { ...s.job(id), before },
});

async function runsOnce(s: AfterUpgrade, id: string): Promise<void> {
  expect(await s.result(id)).toBe(`${id} done`);
  expect(s.effects).toEqual([id]);
}

const ADDRESSES = [
  ['task', 'task.work.p2'],
  ['agent', 'main'],
] as const;

const onEitherExchange = ADDRESSES.flatMap(([exchange, key]): Scenario[] => [
  {
    name: `a task published to muster.${exchange} whose agent was killed`,
    since: '0.4.0',
    async arrange(s) {
      await s.publish(exchange, key, taskOf(s, `killed-${exchange}`, 'work', 'hangs'));
      await s.untilEffect(`killed-${exchange}`);
    },
    check: (s) => runsOnce(s, `killed-${exchange}`),
  },
  {
    name: `a task published to muster.${exchange} that no process has stored`,
    since: '0.4.0',
    arrange: async () => undefined,
    whileDown: (s) => s.publish(exchange, key, taskOf(s, `unstored-${exchange}`, 'work')),
    async check(s) {
      await s.untilStatus('completed', `unstored-${exchange}`);
      await runsOnce(s, `unstored-${exchange}`);
    },
  },
  {
    name: `a completed task that is published to muster.${exchange} again`,
    since: '0.4.0',
    async arrange(s) {
      await s.publish(exchange, key, taskOf(s, `repeated-${exchange}`, 'work'));
      await s.untilStatus('completed', `repeated-${exchange}`);
    },
    async check(s) {
      await s.publish(exchange, key, taskOf(s, `repeated-${exchange}`, 'work'));
      // This task follows the duplicate in its queue.
      await s.publish(exchange, key, taskOf(s, `next-${exchange}`, 'work'));
      await s.untilStatus('completed', `next-${exchange}`);
      expect(s.effects).toEqual([`next-${exchange}`]);
    },
  },
  {
    name: `the dead letter of a task published to muster.${exchange}`,
    since: '0.4.0',
    async arrange(s) {
      await s.publish(exchange, key, { ...taskOf(s, `dead-${exchange}`, 'work', 'fails'), retry: { max_attempts: 1 } });
      await s.untilDead(`dead-${exchange}`);
    },
    async check(s) {
      await s.replay(`dead-${exchange}`);
      await runsOnce(s, `dead-${exchange}`);
    },
  },
]);

export const published: Scenario[] = [
  ...onEitherExchange,
  {
    name: 'a published task that a manager has stored, and that waits in its queue',
    since: '0.4.0',
    async arrange(s) {
      await s.publish('task', 'task.queued.p1', taskOf(s, 'stored', 'queued'));
      await s.untilStatus('dispatched', 'stored');
    },
    async check(s) {
      await runsOnce(s, 'stored');
      expect(await s.client.task('stored')).toMatchObject({ priority: 'P1' });
    },
  },
  {
    name: 'a published CloudEvent that a manager has stored',
    since: '0.4.0',
    async arrange(s) {
      const { id, ...data } = taskOf(s, 'cloud-event', 'queued');
      const event = { specversion: '1.0', id, source: '/shop', type: 'shop.task', data };
      await s.publish('task', 'task.queued.p2', event, 'application/cloudevents+json');
      await s.untilStatus('dispatched', id);
    },
    check: (s) => runsOnce(s, 'cloud-event'),
  },
];
