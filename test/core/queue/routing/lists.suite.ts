// Contract tests for pick lists: which tasks are listed, in which order agents get them, and who is notified.

import { workIndexes } from '../../../../src/core/pending-work.js';
import * as reserved from '../../../../src/core/ports/reserved-names.js';
import { NO_PICKS } from '../../../../src/core/queue/routing/pick-lists.js';
import type { NewTask } from '../../../../src/core/queue/submit/store.js';
import { isRunByManagers } from '../../../../src/core/queue/task/rules/of-managers.js';
import { LIST_CHECK_MS } from '../../../support/script-constants.js';
import { aContext, aRunOf, aTask, CANCEL, retry } from '../../../support/task-stage.js';
import { BALANCED, type Fleet } from './fleet.js';

const HAND_BACK = { do: 'hand_back' } as const;
const OF_MANAGERS = Object.values(reserved).flatMap((name) =>
  typeof name === 'string' && isRunByManagers(name) ? [name] : [],
);
const STARTED = { kind: 'started' } as const;

export function testLists(fleet: () => Fleet): void {
  const claim = (agent: string, id: string, shelves = false) =>
    fleet().tasks.claim({ id, holder: fleet().instanceOf(agent), redelivered: false, shelves });
  const handBack = async (agent: string, id: string, over: Partial<NewTask> = {}) =>
    fleet().settle(agent, await fleet().start(agent, id, over), HAND_BACK);

  describe('a ready task', () => {
    beforeEach(() => fleet().join('ann', { tags: ['gpu'] }));

    it.each<[string, Partial<NewTask>]>([
      ['has no route', {}],
      ['is addressed', { assignedTo: 'ann' }],
      ['has the message of its publisher', { hasMessage: true, requires: 'gpu' }],
    ])('is not listed if it is new and %s', async (_, over) => {
      expect((await fleet().submit('t', over))?.isListed).toBeUndefined();
      expect(await fleet().counts('ann')).toEqual(NO_PICKS);
      expect(await fleet().pick('ann')).toBeUndefined();
    });

    it.each<[string, Partial<NewTask>]>([
      ['tags', { requires: 'gpu' }],
      ['least-connections', BALANCED],
    ])('is listed if it needs %s', async (_, over) => {
      expect(await fleet().submit('t', over)).toMatchObject({ isListed: true });
      expect(await fleet().tasks.find('t')).toMatchObject({ status: 'dispatched' });
      const request = {
        agent: 'ann',
        holder: 'ann-aaaaaa',
        kind: 'new',
        priority: 2,
        capabilities: ['build'],
      } as const;
      const { task } = await fleet().tasks.pick(request);
      expect(task).toMatchObject({ id: 't', body: aTask('t').body, assigned: { grant: { attempt: 1 } } });
    });

    it.each(OF_MANAGERS)('gets a message again if it is of %s, since managers do not pick', async (capability) => {
      const { ready } = await handBack('ann', 't', { capability });
      expect(ready.map(({ isListed, body }) => [isListed, body])).toEqual([[undefined, aTask('t').body]]);
    });

    it('is listed once an unfit agent has read its message', async () => {
      await fleet().join('bob');
      await fleet().submit('t', { hasMessage: true, requires: 'gpu' });
      expect(await claim('bob', 't')).toMatchObject({ outcome: 'obsolete', state: 'unfit' });
      expect(await fleet().notified()).toEqual(['ann']);
      expect(await fleet().counts('bob')).toEqual(NO_PICKS);
      expect(await fleet().pick('ann')).toBe('t');
    });

    it.each<[string, (id: string) => Promise<unknown>]>([
      ['its agent shelves its message', (id) => claim('ann', id, true)],
      ['its message has left the inbox', (id) => fleet().tasks.messageGone(id)],
    ])('moves to the list of its agent, once, when %s', async (_, move) => {
      await fleet().join('bob');
      for (const id of ['a', 'b']) await fleet().submit(id, { assignedTo: 'ann' });
      for (const id of ['a', 'b', 'a']) await move(id);
      expect(await fleet().notified()).toEqual(['ann']);
      expect([(await fleet().counts('ann')).new, await fleet().counts('bob')]).toEqual([[0, 0, 2, 0], NO_PICKS]);
      expect([await fleet().pick('ann'), await fleet().pick('ann')]).toEqual(['a', 'b']);
    });

    it('moves to the list of its capability if it has no address and its message is gone', async () => {
      await fleet().submit('t');
      await fleet().tasks.dispatched([{ id: 't', priority: 2 }], 600_000);
      await fleet().tasks.messageGone('t');
      expect(await fleet().tasks.due(10)).toEqual([]);
      expect(await fleet().pick('ann')).toBe('t');
    });

    it('is not listed by a shelved copy of its message after it has started', async () => {
      await fleet().start('ann', 't', { assignedTo: 'ann' });
      expect(await claim('ann', 't', true)).toEqual({ outcome: 'held', by: 'ann-aaaaaa' });
      await fleet().tasks.messageGone('t');
      expect(await fleet().counts('ann')).toEqual(NO_PICKS);
    });

    it.each<[string, () => Promise<unknown>]>([
      ['claimed', () => claim('ann', 't')],
      ['cancelled', () => fleet().tasks.cancel('t', CANCEL)],
    ])('leaves its list when it is %s', async (_, end) => {
      await fleet().submit('t', BALANCED);
      await end();
      expect(await fleet().counts('ann')).toEqual(NO_PICKS);
      expect(await fleet().pick('ann')).toBeUndefined();
    });

    it('is not picked after its deadline, and does not block the next one', async () => {
      await fleet().submit('late', { ...BALANCED, deadlineAt: fleet().live.clock.now() + 10 });
      await fleet().submit('next', BALANCED);
      fleet().pass(10);
      expect([await fleet().pick('ann'), await fleet().pick('ann')]).toEqual(['next', undefined]);
    });
  });

  describe('the lists of an agent', () => {
    beforeEach(() => fleet().join('ann', { capacity: 9, tags: ['gpu'] }));

    it('are counted by kind and class', async () => {
      await handBack('ann', 'started', { priority: 3 });
      await handBack('ann', 'addressed', { priority: 0, assignedTo: 'ann' });
      await handBack('ann', 'other', { capability: 'deploy' });
      for (const [n, priority] of ([0, 2, 2] as const).entries())
        await fleet().submit(`t${n}`, { requires: 'gpu', priority });
      await fleet().submit('unfit', { requires: 'eu' });
      expect(await fleet().counts('ann')).toEqual({ started: [1, 0, 0, 1], new: [1, 0, 2, 0] });
      expect(await fleet().counts('ann', [])).toEqual({ started: [1, 0, 0, 0], new: [0, 0, 0, 0] });
    });

    it('yield the task of the requested band that has waited longest in any of them', async () => {
      const needs = [BALANCED, { assignedTo: 'ann' }, {}, { requires: 'gpu' }, {}, BALANCED];
      await fleet().submit('new', BALANCED);
      await handBack('ann', 'urgent', { priority: 1 });
      for (const [n, over] of needs.entries()) await fleet().start('ann', `t${n}`, over);
      for (const n of needs.keys()) {
        fleet().pass(1);
        await fleet().settle('ann', `t${n}`, HAND_BACK);
      }
      const picked = await Promise.all([...needs, {}].map(() => fleet().pick('ann', STARTED)));
      expect(picked).toEqual([...needs.map((_, n) => `t${n}`), undefined]);
    });

    it('keep the order of tasks that arrive in the same millisecond', async () => {
      const ids = ['z', 'b', 'y', 'a'];
      for (const id of ids) await fleet().submit(id, BALANCED);
      expect(await Promise.all(ids.map(() => fleet().pick('ann')))).toEqual(ids);
    });

    it('keep the age of a task whose priority changes', async () => {
      await fleet().submit('old', { ...BALANCED, priority: 3 });
      fleet().pass(1);
      await fleet().submit('new', BALANCED);
      await fleet().tasks.setPriority('old', 2);
      expect((await fleet().counts('ann')).new).toEqual([0, 0, 2, 0]);
      expect(await fleet().pick('ann')).toBe('old');
    });

    it('yield a later task in place of a retry that waits for another agent', async () => {
      await fleet().join('bob');
      await fleet().settle('ann', await fleet().start('ann', 'failed'), retry(1));
      fleet().pass(1);
      await fleet().tasks.release(10);
      await handBack('ann', 'later');
      const picked = [await fleet().pick('ann', STARTED), await fleet().pick('ann', STARTED)];
      expect([...picked, await fleet().pick('bob', STARTED)]).toEqual(['later', undefined, 'failed']);
    });

    it('leave work for a manager until it has dropped an empty one from the index', async () => {
      const { redis, keys } = fleet().live;
      const hasWork = async () => (await redis.exists(workIndexes(keys).ready)) > 0;
      await fleet().submit('t', BALANCED);
      await fleet().tasks.cancel('t', CANCEL);
      expect(await hasWork()).toBe(true);
      fleet().pass(LIST_CHECK_MS);
      await fleet().tasks.due(10);
      expect(await hasWork()).toBe(false);
    });

    it('regain an entry that was lost when a manager checks its task', async () => {
      const { redis, keys } = fleet().live;
      await handBack('ann', 't');
      await redis.del(keys.pickList('build'), keys.routes);
      fleet().pass(2001);
      await fleet().tasks.due(10);
      expect(await fleet().pick('ann', STARTED)).toBe('t');
    });
  });

  describe('notices of a list', () => {
    it('reach every agent that fits a task for which none has a free slot', async () => {
      for (const agent of ['ann', 'bob']) await fleet().join(agent, { capacity: 1, tags: ['gpu'] }, 1);
      await fleet().join('cat');
      expect(await fleet().offer('first', { requires: 'gpu' })).toEqual(['ann', 'bob']);
      expect(await fleet().offer('second', { requires: 'gpu' })).toEqual([]);
      expect(await fleet().offer('urgent', { requires: 'gpu', priority: 1 })).toEqual(['ann', 'bob']);
    });

    it('reach every agent that fits a P0 task, although one is free', async () => {
      await fleet().join('ann');
      await fleet().join('bob', { capacity: 1 }, 1);
      expect(await fleet().offer('t', { priority: 0 })).toEqual(['ann', 'bob']);
    });

    it('reach an agent that frees a slot while tasks wait', async () => {
      const [ann] = await fleet().join('ann', { capacity: 1 }, 1);
      const [bob] = await fleet().join('bob', { capacity: 1 }, 1);
      await fleet().offer('t');
      await fleet().settle('ann', ann!);
      expect(await fleet().notified()).toEqual(['ann']);
      await fleet().pick('ann');
      await fleet().settle('bob', bob!);
      expect(await fleet().notified()).toEqual([]);
    });

    it.each([
      ['is offered to a free agent', false],
      ['is assigned', true],
    ])('reach the full agents if only the first task of a fan-out %s', async (_, assigns) => {
      const { tasks } = fleet();
      for (const agent of ['ann', 'bob']) {
        await fleet().join(agent, { capacity: 1, tags: ['gpu'] }, agent === 'ann' ? 0 : 1);
        const capabilities = [{ name: 'build', slots: 1, urgent: 1 }];
        await tasks.setOpenings({ instance: fleet().instanceOf(agent), capabilities });
      }
      const run = aRunOf('r', ['a', 'b after a', 'c after a'], { requires: 'gpu', priority: 1 });
      await tasks.submitRun({ run: 'r', tasks: run, labels: {}, digest: 'd', append: false }, aContext({ root: 'r' }));
      await fleet().pick('ann', { priority: 1 });
      await fleet().notified();
      const token = (await tasks.token('r.a', 'ann-aaaaaa'))!;
      await tasks.settle({ id: 'r.a', token, holder: 'ann-aaaaaa', verdict: { do: 'complete', output: '1' }, assigns });
      expect(await fleet().notified()).toEqual(['ann', 'bob']);
    });
  });
}
