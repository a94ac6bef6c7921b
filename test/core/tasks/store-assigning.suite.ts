// TaskStore contract tests for tasks that are assigned directly to an agent with a free slot, bypassing the queue.

import type { NewTask } from '../../../src/core/queue/submit/store.js';
import type { ReadyTask } from '../../../src/core/queue/task/store-types.js';
import { aContext, aRunOf, aTask, COMPLETE, type Stage } from '../../support/task-stage.js';

export function testAssigning(stage: () => Stage): void {
  const open = async (agent: string, slots: number, urgent = slots, prefetch = 0): Promise<void> => {
    const instance = `${agent}-1`;
    await stage().world.register(instance);
    const capabilities = [{ name: 'build', slots, urgent, prefetch }];
    expect(await stage().store.setOpenings({ instance, capabilities })).toBe(true);
  };
  const submit = async (id: string, over: Partial<NewTask> = {}): Promise<ReadyTask> => {
    const answer = await stage().store.submit(aTask(id, over), aContext({ root: id }), 'd', true);
    if (answer.outcome !== 'accepted' || answer.ready === undefined) throw new Error(JSON.stringify(answer));
    return answer.ready;
  };
  const end = ({ id, assigned }: ReadyTask, verdict: typeof COMPLETE | { readonly do: 'decline' } = COMPLETE) =>
    stage().store.settle({ id, token: assigned!.grant.token, holder: assigned!.holder, verdict, assigns: true });

  describe('assigning tasks', () => {
    it('assigns each task to the agent with the lowest load relative to its slots', async () => {
      await open('ann', 4);
      await open('ben', 2);
      const holders = [];
      for (const id of ['a', 'b', 'c', 'd', 'e', 'f']) holders.push((await submit(id)).assigned?.holder);
      expect(holders.filter((holder) => holder === 'ann-1')).toHaveLength(4);
      expect(holders.filter((holder) => holder === 'ben-1')).toHaveLength(2);
      expect(await stage().store.find('a')).toMatchObject({ status: 'running', attempt: 1 });
    });

    it("fills free slots first, then the agents' prefetch allowance", async () => {
      await open('ann', 2, 2, 4);
      await open('ben', 2, 2, 2);
      await open('cat', 2);
      const holders = [];
      for (let i = 0; i < 12; i++) holders.push((await submit(`t${i}`)).assigned?.holder);
      const count = (some: readonly unknown[], holder: string) => some.filter((one) => one === holder).length;
      const counts = (some: readonly unknown[]) => ['ann-1', 'ben-1', 'cat-1'].map((holder) => count(some, holder));
      expect(counts(holders.slice(0, 6))).toEqual([2, 2, 2]);
      expect(counts(holders)).toEqual([6, 4, 2]);
      expect(await submit('waits')).not.toHaveProperty('assigned');
    });

    it('assigns only free slots while any agent accepts no tasks, because that agent may need a queued task as a probe', async () => {
      await open('ann', 1, 1, 5);
      await open('ben', 0);
      expect((await submit('first')).assigned?.holder).toBe('ann-1');
      expect(await submit('waits')).not.toHaveProperty('assigned');
    });

    it('assigns nothing while tasks may be queued: after one found no free slot, or a bus-only agent started one', async () => {
      const { world, store } = stage();
      await open('ann', 1);
      const first = await submit('first');
      expect(await submit('waits')).not.toHaveProperty('assigned');
      await end(first);
      expect(await submit('later')).not.toHaveProperty('assigned');
      world.pass(100);
      const next = await submit('next');
      expect(next.assigned?.holder).toBe('ann-1');
      await store.claim({ id: 'waits', holder: 'bus:cat', redelivered: false });
      await end(next);
      world.pass(59_999);
      expect(await submit('soon')).not.toHaveProperty('assigned');
      world.pass(1);
      expect((await submit('last')).assigned?.holder).toBe('ann-1');
    });

    it('reserves slots for P0', async () => {
      await open('ann', 0, 1);
      expect((await submit('urgent', { priority: 0 })).assigned?.holder).toBe('ann-1');
      stage().world.pass(100);
      expect(await submit('other')).not.toHaveProperty('assigned');
    });

    it.each<[string, Partial<NewTask>]>([
      ['for one agent', { assignedTo: 'ann' }],
      ['with locks', { locks: ['db'] }],
      ['with a unique key until it starts', { unique: { digest: 'u', until: 'started' } }],
      ['with more than 64 KiB', { body: JSON.stringify('ü'.repeat(32_768)) }],
    ])('queues a task %s', async (_, over) => {
      await open('ann', 9);
      expect(await submit('s', over)).not.toHaveProperty('assigned');
      expect(await stage().status('s')).toBe('ready');
    });

    it('lists a least-connections task, which the least loaded agent picks', async () => {
      await open('ann', 9);
      const task = await submit('s', { leastConnections: true });
      expect([task.isListed, task.assigned]).toEqual([true, undefined]);
    });

    it('assigns the first tasks of a run, and tasks that another task releases', async () => {
      await open('ann', 1);
      const run = { run: 'r', tasks: aRunOf('r', ['a', 'b after a']), labels: {}, digest: 'd', append: false };
      const answer = await stage().store.submitRun({ ...run, assigns: true }, aContext({ root: 'r' }));
      const [first] = answer.outcome === 'accepted' ? answer.ready : [];
      expect(first).toMatchObject({ id: 'r.a', assigned: { holder: 'ann-1' } });
      expect((await end(first!)).ready).toMatchObject([{ id: 'r.b', assigned: { holder: 'ann-1' } }]);
    });

    it('queues a task that the agent declines, without counting an attempt', async () => {
      await open('ann', 1);
      const { ready } = await end(await submit('s'), { do: 'decline' });
      expect(ready).toMatchObject([{ id: 's', attempt: 1 }]);
      expect(ready[0]).not.toHaveProperty('assigned');
      expect(await stage().claim('s')).toMatchObject({ attempt: 1 });
    });

    it('reports which tasks are missing', async () => {
      await submit('s');
      expect(await stage().store.missing(['s', 'never'])).toEqual(['never']);
    });
  });

  describe('assigning the dependents of a settled task', () => {
    /** Runs task a on 'ann'. Its dependents b, c, ... have these fields. */
    const complete = async (dependents: readonly Partial<NewTask>[], assigns = true) => {
      const [first, ...rest] = aRunOf('r', ['a', ...dependents.map((_, n) => `${'bcd'[n]} after a`)]);
      await stage().submitTasks('r', [first!, ...rest.map((task, n) => ({ ...task, ...dependents[n] }))]);
      const { token } = await stage().claim('r.a');
      return (await stage().store.settle({ id: 'r.a', token, holder: 'ann-1', verdict: COMPLETE, assigns })).ready;
    };
    const holdersOf = (ready: readonly ReadyTask[]) => ready.map(({ assigned }) => assigned?.holder);

    it('grants an attempt that the agent can settle', async () => {
      await open('ann', 1);
      const [next] = await complete([{}]);
      const grant = { id: 'r.b', attempt: 1, failedAttempts: 0, maxAttempts: 3, waitedMs: 0 };
      expect(next).toMatchObject({ id: 'r.b', attempt: 1, body: aTask('r.b').body, assigned: { grant } });
      expect(await stage().store.find('r.b')).toMatchObject({ status: 'running', agent: 'ann-1' });
      expect((await end(next!)).outcome).toBe('settled');
    });

    it('prefers the settling agent to a less loaded one, for the first dependent only', async () => {
      await open('ann', 4);
      await submit('long');
      await open('ben', 4);
      expect(holdersOf(await complete([{}, {}]))).toEqual(['ann-1', 'ben-1']);
    });

    it('assigns none among several classes, so that the agents choose', async () => {
      await open('ann', 1);
      const ready = await complete([{ priority: 3 }, { priority: 0 }, { priority: 1 }]);
      expect(ready.map(({ priority, assigned }) => [priority, assigned])).toEqual([0, 1, 3].map((n) => [n, undefined]));
    });

    it.each<[string, Partial<NewTask>]>([
      ['needs another capability', { capability: 'deploy' }],
      ['belongs to one agent', { assignedTo: 'ben' }],
      ['needs a tag that the agent lacks', { requires: 'gpu' }],
      ['is placed by load', { leastConnections: true }],
      ['is past its deadline', { deadlineAt: 1 }],
    ])('leaves a dependent that %s', async (_, over) => {
      await open('ann', 1);
      expect(holdersOf(await complete([over]))).toEqual([undefined]);
    });

    it('assigns nothing while a more urgent task is on its way to the agents', async () => {
      await open('ann', 1);
      await stage().submit('urgent', { priority: 0, capability: 'deploy' });
      expect(holdersOf(await complete([{}]))).toEqual([undefined]);
    });

    it('assigns nothing unless requested', async () => {
      await open('ann', 1);
      expect(holdersOf(await complete([{}], false))).toEqual([undefined]);
    });
  });
}
