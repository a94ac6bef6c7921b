// TaskStore contract tests for approvals: a task is listed while approval is all that it waits for.
import { aContext, aTask, CANCEL, type Stage } from '../../support/task-stage.js';

export function testApprovals(stage: () => Stage): void {
  describe('approvals', () => {
    const listed = async (): Promise<string[]> => (await stage().store.approvals(10)).tasks.map(({ id }) => id);

    it('lists a task until it is approved, rejected or cancelled', async () => {
      const { store, world } = stage();
      const at = world.now();
      for (const id of ['s', 't', 'u']) await stage().submit(id, { requiresApproval: true });
      expect((await store.approvals(10)).tasks).toEqual(
        ['s', 't', 'u'].map((id) => ({ id, capability: 'build', since: at, labels: {}, approvals: [] })),
      );
      await store.approve('s');
      const refusal = { state: 'cancelled', reason: 'refused', onlyUnapproved: true } as const;
      expect((await store.cancel('s', refusal)).outcome).toBe('already_final');
      expect((await store.cancel('t', refusal)).outcome).toBe('cancelled');
      expect(await stage().status('t')).toBe('cancelled refused');
      await store.cancel('u', CANCEL);
      expect(await listed()).toEqual([]);
    });

    it('lists a task of a run once it waits for nothing else, with the labels of the run', async () => {
      const { store, world } = stage();
      await store.submitRun(
        {
          run: 'r',
          labels: { team: 'core' },
          digest: 'd',
          append: false,
          tasks: [
            aTask('r.build'),
            aTask('r.ship', { requiresApproval: true, dependencies: [{ key: 'build', rule: 'fail' }] }),
          ],
        },
        aContext({ root: 'r' }),
      );
      expect(await listed()).toEqual([]);
      world.pass(5000);
      await stage().complete('r.build');
      const { tasks } = await store.approvals(10);
      expect(tasks).toMatchObject([{ id: 'r.ship', since: world.now(), labels: { team: 'core' } }]);
      expect(await store.approve('r.ship')).toMatchObject({ outcome: 'approved', ready: [{ id: 'r.ship' }] });
      expect(await listed()).toEqual([]);
    });

    it('lists the approvals that a handler waits for, until each is answered', async () => {
      const { store } = stage();
      await stage().submit('s');
      await stage().run('s', { do: 'suspend', for: ['#approval:ship', '#approval:legal'] });
      expect((await store.approvals(10)).tasks).toMatchObject([{ id: 's', approvals: ['legal', 'ship'] }]);
      expect(await store.approve('s', { key: 'ship' })).toMatchObject({ outcome: 'approved', ready: [] });
      expect((await store.approvals(10)).tasks).toMatchObject([{ id: 's', approvals: ['legal'] }]);
      expect(await store.approve('s', { key: 'legal', refuse: true })).toMatchObject({
        outcome: 'refused',
        ready: [{ id: 's' }],
      });
      expect(await listed()).toEqual([]);
      const { token } = await stage().claim('s');
      expect(await store.once('s', token, '#refusal:legal')).toMatchObject({ outcome: 'kept' });
      expect(await store.once('s', token, '#approval:legal')).toEqual({ outcome: 'none' });
    });

    it('answers only the pre-run approval if that approval is named', async () => {
      const { store } = stage();
      await stage().submit('s', { requiresApproval: true });
      const first = { key: '#approval' };
      expect(await store.approve('s', first)).toMatchObject({ outcome: 'approved', ready: [{ id: 's' }] });
      await stage().run('s', { do: 'suspend', for: ['#approval:ship'] });
      expect(await store.approve('s', first)).toMatchObject({ outcome: 'not_waiting' });
      expect(await store.approve('s')).toMatchObject({ outcome: 'approved' });
    });

    it('includes the risk and question of each approval, if known', async () => {
      const { store } = stage();
      await stage().submit('s', { requiresApproval: true, risk: 0.25 });
      expect(await store.find('s')).toMatchObject({ risk: 0.25 });
      await stage().submit('t');
      const { token } = await stage().claim('t');
      await store.once('t', token, '#risk:ship', '0.5');
      await store.once('t', token, '#question:legal', '"Is it legal?"');
      await stage().settle('t', { do: 'suspend', for: ['#approval:ship', '#approval:legal'] });
      const { tasks } = await store.approvals(10);
      expect(tasks.map(({ risks }) => risks)).toEqual([{ '': 0.25 }, { ship: 0.5 }]);
      expect(tasks.map(({ questions }) => questions)).toEqual([undefined, { legal: 'Is it legal?' }]);
      expect(await store.question('t', 'legal')).toBe('Is it legal?');
      expect(await store.question('t', 'ship')).toBeUndefined();
      await store.approve('t', { key: 'legal' });
      expect(await store.question('t', 'legal')).toBeUndefined();
    });

    it.each([
      ['question', { question: 'Pay 5?', risk: 0.5 }],
      ['risk', { question: 'Pay 500?', risk: 0.1 }],
    ])('keeps an approval open if the approver saw another %s', async (_, shown) => {
      const { store } = stage();
      await stage().submit('s');
      const { token } = await stage().claim('s');
      await store.once('s', token, '#question:pay', '"Pay 500?"');
      await store.once('s', token, '#risk:pay', '0.5');
      await stage().settle('s', { do: 'suspend', for: ['#approval:pay'] });
      expect(await store.approve('s', shown)).toMatchObject({ outcome: 'not_waiting' });
      expect(await store.approve('s', { question: 'Pay 500?', risk: 0.5 })).toMatchObject({ outcome: 'approved' });
    });

    it('drops an expired approval', async () => {
      const { store, world } = stage();
      await stage().submit('s');
      await stage().run('s', { do: 'suspend', for: ['#approval:ship'], afterMs: 1000 });
      expect(await listed()).toEqual(['s']);
      world.pass(1000);
      await store.release(10);
      expect(await listed()).toEqual([]);
      await stage().complete('s');
    });

    it('accepts no answer to an expired request, whether or not a list has dropped it', async () => {
      const { store, world } = stage();
      await stage().submit('s');
      const { token } = await stage().claim('s');
      await store.observe({ id: 's', token, approvals: [{ key: 'ship', until: world.now() + 1000 }] });
      await stage().settle('s', { do: 'suspend', for: ['#approval:ship'], afterMs: 1000 });
      world.pass(1000);
      expect(await store.approve('s')).toMatchObject({ outcome: 'not_waiting' });
      expect(await listed()).toEqual([]);
      for (const how of [{}, { key: 'ship' }, { key: 'ship', refuse: true }])
        expect(await store.approve('s', how)).toMatchObject({ outcome: 'not_waiting' });
    });

    it('requests approval again for a redriven task', async () => {
      const { store, world } = stage();
      await stage().submit('s', { requiresApproval: true, deadlineAt: world.now() + 1000 });
      world.pass(2000);
      await store.cancel('s', { state: 'dead', reason: 'deadline' });
      expect(await listed()).toEqual([]);
      await store.redrive({ id: 's' });
      expect((await store.approvals(10)).tasks).toMatchObject([{ id: 's', since: world.now() }]);
    });

    it("pages through tasks with the same timestamp, even if the cursor's task is gone", async () => {
      const { store, world } = stage();
      for (const id of ['a', 'b', 'c', 'd']) await stage().submit(id, { requiresApproval: true });
      world.pass(1);
      await stage().submit('0', { requiresApproval: true });
      const first = await store.approvals(2);
      expect(first.tasks.map(({ id }) => id)).toEqual(['a', 'b']);
      await store.approve('b');
      const second = await store.approvals(2, first.next);
      expect(second.tasks.map(({ id }) => id)).toEqual(['c', 'd']);
      expect((await store.approvals(2, second.next)).tasks.map(({ id }) => id)).toEqual(['0']);
    });
  });
}
