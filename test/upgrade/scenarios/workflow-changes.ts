// Patches, forks and the outcomes of earlier tasks.
import type { Scenario } from './scenario.js';

export const workflowChanges: Scenario[] = [
  {
    name: 'a workflow that has taken a patch',
    workflow: async (flow, { effect }) => [
      flow.patched('notify') && (await flow.step('notify', () => effect('notify'))),
      await flow.approval('continue'),
    ],
    arrange: (s) => s.startUntilSuspended('flow'),
    async check(s) {
      await s.client.approve(s.id);
      await s.completes(['notify done', true], []);
    },
  },
  {
    name: 'a fork that waits for approval',
    workflow: async (flow, { effect }) => [
      await flow.step('copied', () => effect('copied')),
      await flow.step('own', () => effect('own')),
      await flow.approval('continue'),
      await flow.step('last', () => effect('last')),
    ],
    async arrange(s) {
      await s.startUntilSuspended('flow');
      s.notes.original = s.id;
      s.notes.id = (await s.client.workflows.fork(s.id, 'copied')).id;
      await s.untilStatus('suspended');
    },
    async check(s) {
      await s.client.approve(s.id);
      await s.completes(['copied done', 'own done', true, 'last done'], ['last']);
      await s.untilStatus('suspended', s.notes.original);
    },
  },
  {
    name: 'a refusal that a later task reads as an outcome',
    async handler(context) {
      const outcomes = await context.recentOutcomes(
        context.labels.reads === 'comments' ? { comments: true } : undefined,
      );
      return outcomes.length > 0 ? outcomes : context.approval('send', { question: 'Send it?' });
    },
    async arrange(s) {
      await s.startUntilSuspended('handler', { tenant: 'learner' });
      await s.client.refuse(s.id, { reason: 'Too long' });
      await s.untilStatus('completed');
    },
    async check(s) {
      const options = { tenant: 'learner', labels: { reads: 'comments' } };
      const { id } = await s.client.submit('handler', { scenario: s.scenario }, options);
      expect(await s.result(id)).toMatchObject([{ kind: 'refused', question: 'Send it?', text: 'Too long' }]);
    },
  },
];
