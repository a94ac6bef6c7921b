// Contract tests for the listed tasks of bus-only agents, which cannot pick.

import { DISPATCH_MS } from '../../../../src/core/queue/deliver/rules/outbox.js';
import type { ReadyTask } from '../../../../src/core/queue/task/store-types.js';
import { LIST_CHECK_MS } from '../../../support/script-constants.js';
import { aTask } from '../../../support/task-stage.js';
import { BALANCED, type Fleet } from './fleet.js';

const CAT = 'bus:cat';

export function testBusOnly(fleet: () => Fleet): void {
  /** The tasks for which a manager's next check publishes a message. */
  async function relayed(): Promise<ReadyTask[]> {
    fleet().pass(LIST_CHECK_MS);
    return (await fleet().tasks.due(10)).map(({ task }) => task).filter(({ isListed }) => !isListed);
  }
  const ask = (id: string) => fleet().tasks.claim({ id, holder: CAT, redelivered: false, nonce: 7 });

  describe('a bus-only agent', () => {
    beforeEach(() => fleet().join('cat', { capacity: 1 }, 0, 'bus'));

    it('gets a routed task as a message in its inbox, and starts it by asking', async () => {
      await fleet().submit('t', BALANCED);
      expect(await relayed()).toMatchObject([
        { id: 't', attempt: 1, assignedTo: 'cat', isHandedOver: true, body: aTask('t').body },
      ]);
      expect(await fleet().loads()).toEqual({ cat: 0 });
      expect(await ask('t')).toMatchObject({ outcome: 'granted', attempt: 1 });
      expect(await fleet().loads()).toEqual({ cat: 1 });
    });

    it('gets a task for each of its free slots at once', async () => {
      await fleet().join('cat', { capacity: 3 }, 0, 'bus');
      for (const id of ['a', 'b', 'c', 'd']) await fleet().submit(id, BALANCED);
      expect((await relayed()).map(({ id }) => id)).toEqual(['a', 'b', 'c']);
    });

    it('gets one task per free slot, most urgent first, and the next one with its settlement', async () => {
      await fleet().submit('old', BALANCED);
      await fleet().submit('urgent', { ...BALANCED, priority: 1 });
      expect(await relayed()).toMatchObject([{ id: 'urgent' }]);
      expect(await relayed()).toEqual([]);
      await ask('urgent');
      expect((await fleet().settle('cat', 'urgent')).ready).toMatchObject([{ id: 'old', assignedTo: 'cat' }]);
    });

    it('gets the most urgent task of all its lists', async () => {
      await fleet().join('cat', { capacity: 1, tags: ['eu', 'gpu'] }, 0, 'bus');
      await fleet().submit('low', { requires: 'eu', priority: 3 });
      await fleet().submit('middle', { requires: 'eu', priority: 2 });
      await fleet().submit('urgent', { requires: 'gpu', priority: 0 });
      await fleet().submit('high', { requires: 'gpu', priority: 1 });
      expect(await relayed()).toMatchObject([{ id: 'urgent' }]);
      await ask('urgent');
      expect((await fleet().settle('cat', 'urgent')).ready).toMatchObject([{ id: 'high' }]);
    });

    it('gets a listed task without a route as a plain message', async () => {
      await fleet().join('ann', { capacity: 1 });
      await fleet().settle('ann', await fleet().start('ann', 't'), { do: 'hand_back' });
      await fleet().agents.leave('ann', 'ann-aaaaaa', 'stopped');
      const [task] = await relayed();
      expect(task).toMatchObject({ id: 't', attempt: 2, body: aTask('t').body });
      expect([task!.assignedTo, await fleet().loads()]).toEqual([undefined, { cat: 0 }]);
      expect(await ask('t')).toMatchObject({ outcome: 'granted', attempt: 2 });
    });

    it('has a task without a route queued while it is full, unless another kind of agent can take that', async () => {
      await fleet().start('cat', 'long');
      await fleet().join('ann', { capacity: 1 }, 1);
      await fleet().settle('ann', await fleet().start('ann', 't'), { do: 'hand_back' });
      expect(await relayed()).toEqual([]);
      await fleet().agents.setDraining('ann', true);
      expect(await relayed()).toMatchObject([{ id: 't', attempt: 2 }]);
    });

    it('gets the tasks of its own list', async () => {
      await fleet().submit('t', { assignedTo: 'cat' });
      await fleet().tasks.messageGone('t');
      expect(await relayed()).toMatchObject([{ id: 't', assignedTo: 'cat' }]);
      expect(await ask('t')).toMatchObject({ outcome: 'granted', attempt: 1 });
    });

    it('gets no task that a less loaded agent can pick', async () => {
      await fleet().join('cat', { capacity: 2 }, 1, 'bus');
      await fleet().join('ann');
      await fleet().submit('t', BALANCED);
      expect(await relayed()).toEqual([]);
      expect(await fleet().pick('ann')).toBe('t');
    });

    it('loses a task that it does not ask for, which uses no attempt', async () => {
      await fleet().submit('t', BALANCED);
      await relayed();
      await fleet().join('ann');
      expect(await fleet().pick('ann')).toBeUndefined();
      fleet().pass(DISPATCH_MS);
      expect(await relayed()).toEqual([]);
      expect(await fleet().pick('ann')).toBe('t');
      expect(await fleet().tasks.find('t')).toMatchObject({ attempt: 1, failed_attempts: 0, lost_attempts: 0 });
    });

    it('gets no further task while it has not asked for the last one', async () => {
      await fleet().join('cat', { capacity: 2 }, 0, 'bus');
      await fleet().submit('first', BALANCED);
      await relayed();
      await fleet().submit('second', BALANCED);
      expect(await relayed()).toEqual([]);
      await ask('first');
      expect(await relayed()).toMatchObject([{ id: 'second' }]);
    });
  });
}
