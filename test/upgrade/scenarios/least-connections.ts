// Tasks that are routed to the least loaded agent: one for which a slot is reserved, and some that wait for an agent.
import { capability } from 'muster';
import type { Scenario } from './scenario.js';
import type { Stage } from './stage.js';

const route = 'least-connections';

const joinBalanced = (s: Stage, ran: string[] = []) =>
  s.join(
    'balancer',
    capability('balanced').handle((input) => void ran.push((input as { name: string }).name)),
    { concurrency: 1 },
  );

export const leastConnections: Scenario[] = [
  {
    name: 'a least-connections task with a reservation at a killed agent',
    since: '0.7.0',
    arrange: async () => undefined,
    async whileDown(s) {
      // The lease of the agent has not expired yet.
      s.notes.id = (await s.client.submit('work', s.job('reserved'), { route })).id;
      await s.untilStatus('dispatched');
    },
    async check(s) {
      await s.completes('reserved done', ['reserved']);
      expect(await s.client.task(s.id)).toMatchObject({ attempt: 1 });
    },
  },
  {
    name: 'least-connections tasks of two priorities that wait for an agent',
    since: '0.7.0',
    async arrange(s) {
      await (await joinBalanced(s)).stop();
      for (const priority of ['P3', 'P1'] as const)
        s.notes[priority] = (await s.client.submit('balanced', s.job(priority), { priority, route })).id;
    },
    async check(s) {
      const ran: string[] = [];
      await joinBalanced(s, ran);
      await Promise.all([s.result(s.notes.P3), s.result(s.notes.P1)]);
      expect(ran).toEqual(['P1', 'P3']);
    },
  },
];
