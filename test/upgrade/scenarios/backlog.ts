// Waiting tasks: their caps and repairs, and the address of an agent that has left.
import { capability } from 'muster';
import { ENDS_IN_DOWNTIME_MS, MONTH_MS, type Scenario } from './scenario.js';

export const backlog: Scenario[] = [
  {
    name: 'a tenant whose backlog has reached its cap',
    since: '0.5.0',
    async arrange(s) {
      await s.http.ask('PUT /api/v1/caps/tenant:capped', { body: { max: 1 } });
      s.notes.id = (await s.client.submit('work', s.job('first'), { tenant: 'capped', delayMs: MONTH_MS })).id;
    },
    async check(s) {
      const submit = () => s.client.submit('work', s.job('second'), { tenant: 'capped' });
      await expect(submit()).rejects.toMatchObject({ code: 'BACKLOG_FULL' });
      await s.client.backlog.runNow({ tenant: 'capped' });
      await s.completes('first done', ['first']);
      expect(await s.result((await submit()).id)).toBe('second done');
    },
  },
  {
    name: 'a moved task whose old message is still in its queue',
    since: '0.5.0',
    arrange: async () => undefined,
    async whileDown(s) {
      const labels = { scenario: 'moved' };
      s.notes.id = (await s.client.submit('queued', s.job('moved'), { labels })).id;
      await s.untilStatus('dispatched');
      await s.client.backlog.move({ capability: 'queued', labels }, 'work');
      await s.untilStatus('dispatched');
    },
    async check(s) {
      await s.completes('moved done', ['moved']);
      expect(await s.client.task(s.id)).toMatchObject({ capability: 'work' });
    },
  },
  {
    name: 'a published task with a delay',
    since: '0.5.0',
    async arrange(s) {
      const task = { id: 'delayed', capability: 'work', parameters: s.job('delayed'), delay_ms: ENDS_IN_DOWNTIME_MS };
      await s.publish('task', 'task.work.p2', task);
      s.notes.id = task.id;
      await s.untilStatus('scheduled');
    },
    check: (s) => s.completes('delayed done', ['delayed']),
  },
  {
    name: 'a task published to an agent that has left',
    since: '0.5.0',
    async arrange(s) {
      const idle = capability('addressed').handle(() => 'before');
      await (await s.join('departed', idle, {})).stop();
      await s.publish('agent', 'departed', { id: 'addressed', capability: 'addressed', parameters: {} });
      s.notes.id = 'addressed';
      await s.untilStatus('dispatched');
    },
    async check(s) {
      const returned = capability('addressed').handle(() => 'after');
      await s.join('departed', returned, {});
      expect(await s.result()).toBe('after');
    },
  },
];
