// Contract tests for a published task that its agent stores and starts in one call.

import type { NewTask } from '../../../src/core/queue/submit/store.js';
import { aContext, aTask, COMPLETE, RETENTION, type Stage } from '../../support/task-stage.js';

export function testPublished(stage: () => Stage): void {
  const take = (id: string, over: Partial<NewTask> = {}, claimer = 'ann-1') =>
    stage().store.submit(aTask(id, { fingerprint: `of-${id}`, ...over }), aContext({ root: id, claimer }), 'adopted');
  const assignedOf = (answer: Awaited<ReturnType<typeof take>>) =>
    answer.outcome === 'accepted' ? answer.ready?.assigned : undefined;

  describe('storing a published task for its claimer', () => {
    it('grants the first attempt, which can be settled', async () => {
      const deadlineAt = stage().world.now() + 60_000;
      const { holder, grant } = assignedOf(await take('p', { deadlineAt }))!;
      expect([holder, grant]).toMatchObject(['ann-1', { attempt: 1, failedAttempts: 0, maxAttempts: 3, deadlineAt }]);
      expect(await stage().store.held('ann-1')).toEqual(['p']);
      expect((await stage().store.backlog()).groups).toEqual([]);
      await stage().store.settle({ id: 'p', token: grant.token, holder, verdict: COMPLETE });
      expect(await stage().status('p')).toBe('completed');
    });

    it('grants a message that is delivered twice only once', async () => {
      const answers = await Promise.all([take('p'), take('p', {}, 'bob-1')]);
      expect(answers.map(({ outcome }) => outcome)).toEqual(['accepted', 'duplicate']);
      expect(await stage().store.held('bob-1')).toEqual([]);
    });

    it('does not start a task that must wait', async () => {
      await take('later', { notBefore: stage().world.now() + 1000 });
      await take('asks', { requiresApproval: true });
      expect(await stage().statuses('later', 'asks')).toEqual(['scheduled', 'blocked']);
    });

    it('does not store a task again from its message, after a repair has cancelled it and its record is gone', async () => {
      const { store, world } = stage();
      await stage().submit('p');
      await store.cancel('p', { state: 'cancelled', reason: 'cancelled_by_request', backlogStates: ['ready'] });
      world.pass(RETENTION);
      expect(await store.expire(10)).toBe(1);
      expect(await take('p', { source: { name: '1' } })).toEqual({ outcome: 'ended' });
      expect(await stage().status('p')).toBe('unknown');
    });

    it('reports the fingerprints of published tasks only', async () => {
      await take('p');
      await stage().submit('s');
      expect(await stage().store.fingerprints(['s', 'p', 'unknown', ''])).toEqual(['', 'of-p', '', '']);
    });
  });
}
