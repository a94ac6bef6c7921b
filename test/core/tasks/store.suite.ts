// Contract tests for every TaskStore, in memory and on Redis. This file covers tasks and attempts; the store-*.suite.ts
// files cover the rest. Each test has a separate store and a manual clock.

import { OVERDUE_MS } from '../../../src/core/queue/routing/pick-lists.js';
import type { NewTask } from '../../../src/core/queue/submit/store.js';
import { heldAttempt } from '../../../src/core/tasks/on-behalf/settle.js';
import { testExecutionList } from '../../modules/views/search/executions.suite.js';
import {
  aContext,
  aTask,
  CANCEL,
  COMPLETE,
  DIE,
  ERROR,
  RETENTION,
  retry,
  Stage,
  type TaskStoreWorld,
} from '../../support/task-stage.js';
import { testApprovals } from './store-approvals.suite.js';
import { testAssigning } from './store-assigning.suite.js';
import { testCancellingTrees } from './store-cancelling.suite.js';
import { testCircles } from './store-circles.suite.js';
import { testOrder } from './store-order.suite.js';
import { testPublished } from './store-published.suite.js';
import { testTaskReading } from './store-reading.suite.js';
import { testRedrive } from './store-redrive.suite.js';
import { testTaskRepair } from './store-repair.suite.js';
import { testReplies } from './store-replies.suite.js';
import { testTaskRuns } from './store-runs.suite.js';
import { testTrees } from './store-trees.suite.js';

const PICK = { holder: 'ann-1', agent: 'ann', priority: 2, capabilities: ['build'] } as const;

export function testTaskStore(make: () => Promise<TaskStoreWorld>): void {
  let stage: Stage;
  beforeEach(async () => {
    stage = new Stage(await make());
  });
  afterEach(() => stage.world.close());

  testSubmitting(() => stage);
  testPublished(() => stage);
  testUnique(() => stage);
  testClaiming(() => stage);
  testSettling(() => stage);
  testResultsOfSteps(() => stage);
  testTaskRuns(() => stage);
  testCancellingTrees(() => stage);
  testTaskRepair(() => stage);
  testTaskReading(() => stage);
  testExecutionList(() => stage);
  testTrees(() => stage);
  testRedrive(() => stage);
  testReplies(() => stage);
  testApprovals(() => stage);
  testCircles(() => stage);
  testOrder(() => stage);
  testAssigning(() => stage);
}

function testSubmitting(stage: () => Stage): void {
  describe('submitting a task', () => {
    it('returns everything needed to publish its message', async () => {
      const over = { assignedTo: 'ann', priority: 1 as const };
      const context = aContext({ root: 'elsewhere', hops: 2 });
      const answer = await stage().store.submit(aTask('s', over), context, 'd');
      const body = aTask('s').body;
      const { traceparent } = context;
      expect(answer).toEqual({
        outcome: 'accepted',
        ready: { id: 's', capability: 'build', attempt: 1, body, traceparent, root: 'elsewhere', hops: 2, ...over },
      });
    });

    it('distinguishes a duplicate from a conflict', async () => {
      await stage().submit('s');
      expect(await stage().submit('s')).toEqual({ outcome: 'duplicate' });
      expect(await stage().submit('s', { capability: 'test' }, 'other')).toEqual({ outcome: 'conflict' });
      await stage().complete('s');
      expect(await stage().submit('s')).toEqual({ outcome: 'duplicate' });
      expect(await stage().status('s')).toBe('completed');
    });

    it('accepts one of many concurrent submissions with the same id', async () => {
      const answers = await Promise.all(Array.from({ length: 20 }, () => stage().submit('s')));
      expect(answers.map(({ outcome }) => outcome).sort()).toEqual(['accepted', ...Array(19).fill('duplicate')]);
    });

    it('rejects the id of a run', async () => {
      await stage().submitRun(['a'], { run: 's' });
      expect(await stage().submit('s')).toEqual({ outcome: 'conflict' });
    });

    it('holds a task until its start time', async () => {
      const { world, store } = stage();
      expect(await stage().submit('s', { notBefore: world.now() + 1000 })).toEqual({ outcome: 'accepted' });
      expect(await store.find('s')).toMatchObject({
        status: 'scheduled',
        due_at: new Date(world.now() + 1000).toISOString(),
      });
      world.pass(999);
      expect((await store.release(10)).ready).toEqual([]);
      world.pass(1);
      const released = await store.release(10);
      expect(released).toMatchObject({ ready: [{ id: 's', attempt: 1 }], more: false });
      expect(await stage().status('s')).toBe('ready');
    });

    it('is ready immediately if its start time has passed', async () => {
      expect(await stage().submit('s', { notBefore: stage().world.now() })).toHaveProperty('ready.id', 's');
    });

    it('waits for an approval, once', async () => {
      const { store, world } = stage();
      expect(await stage().submit('s', { requiresApproval: true })).toEqual({ outcome: 'accepted' });
      expect(await store.find('s')).toMatchObject({ status: 'blocked', waiting_for: ['#approval'] });
      expect(await store.approve('s')).toMatchObject({ outcome: 'approved', ready: [{ id: 's' }] });
      expect(await store.approve('s')).toMatchObject({ outcome: 'not_waiting', ready: [] });
      expect(await store.approve('never')).toMatchObject({ outcome: 'unknown', ready: [] });
      await stage().submit('t', { requiresApproval: true, notBefore: world.now() + 5 });
      expect(await store.approve('t')).toMatchObject({ outcome: 'approved', ready: [] });
      expect(await stage().status('t')).toBe('scheduled');
    });
  });
}

function testUnique(stage: () => Stage): void {
  describe('submitting a unique task', () => {
    const key = (until: 'started' | 'finished' | number, digest = 'k') => ({ unique: { digest, until } });
    const held = (id: string) => ({ outcome: 'deduplicated', id });
    const accepted = { outcome: 'accepted' };

    it("returns the key's holder until it ends, with any outcome", async () => {
      const { store } = stage();
      await stage().submit('a', key('finished'));
      expect(await stage().submit('b', key('finished'))).toEqual(held('a'));
      expect(await stage().status('b')).toBe('unknown');
      expect(await stage().submit('other', key('finished', 'another'))).toMatchObject(accepted);
      await stage().claim('a');
      expect(await stage().submit('b', key('finished'))).toEqual(held('a'));
      await stage().settle('a', retry(10));
      expect(await stage().submit('b', key('finished'))).toEqual(held('a'));
      stage().world.pass(100);
      await store.release(10);
      await stage().run('a', DIE);
      expect(await stage().submit('b', key('finished'))).toMatchObject(accepted);
      await store.cancel('b', { state: 'cancelled', reason: 'cancelled_by_request' });
      expect(await stage().submit('c', key('finished'))).toMatchObject(accepted);
      await stage().complete('c');
      expect(await stage().submit('d', key('finished'))).toMatchObject(accepted);
    });

    it("returns the key's holder until it starts, and its end does not release a later holder's key", async () => {
      await stage().submit('a', key('started'));
      expect(await stage().submit('b', key('started'))).toEqual(held('a'));
      await stage().claim('a');
      expect(await stage().submit('b', key('started'))).toMatchObject(accepted);
      await stage().settle('a', COMPLETE);
      expect(await stage().submit('c', key('started'))).toEqual(held('b'));
    });

    it('cleans up an expired window, even with many pending dead letters', async () => {
      const { store, world } = stage();
      await stage().submit('a', key(1000));
      const ids = Array.from({ length: 1001 }, (_, i) => `t${i}`);
      await stage().submitRun(ids);
      await Promise.all(ids.map((id) => store.cancel(`r.${id}`, { state: 'dead', reason: 'deadline' })));
      world.pass(RETENTION + 1000);
      expect(await store.expire(10)).toBe(0);
      expect((await world.stored()).filter((name) => /uniques|windows/.test(name) || name === 'k')).toEqual([]);
      expect(await stage().status('r.t0')).toBe('dead deadline');
    });

    it('returns the task submitted within the window, finished or not', async () => {
      await stage().submit('a', key(1000));
      await stage().complete('a');
      stage().world.pass(999);
      expect(await stage().submit('b', key(1000))).toEqual(held('a'));
      stage().world.pass(1);
      expect(await stage().submit('b', key(1000))).toMatchObject(accepted);
      stage().world.pass(1000);
      await stage().store.expire(10);
      expect((await stage().world.stored()).filter((name) => /uniques|windows/.test(name) || name === 'k')).toEqual([]);
    });

    it('retains a task for as long as its key returns it', async () => {
      const { store, world } = stage();
      await stage().submit('a', key(3 * RETENTION));
      await stage().complete('a');
      world.pass(2 * RETENTION);
      expect(await store.expire(10)).toBe(0);
      expect(await stage().submit('b', key(3 * RETENTION))).toEqual(held('a'));
      world.pass(RETENTION);
      expect(await store.expire(10)).toBe(1);
    });

    it('keeps the id of a merged submission as an alias for as long as the surviving task is stored', async () => {
      const { store, world } = stage();
      const submit = (id: string, mergeDigest = 'same') =>
        store.submit(aTask(id, key('finished')), { ...aContext(), mergeDigest }, mergeDigest);
      await submit('a');
      const ids = ['b', 'c', 'd'];
      for (const id of ids) expect(await submit(id)).toEqual(held('a'));
      world.pass(2 * RETENTION);
      expect([await store.expire(2), await store.expire(2)]).toEqual([2, 0]);
      await stage().complete('a');
      world.pass(RETENTION - 1);
      await store.expire(10);
      expect(await submit('b')).toEqual({ ...held('a'), isRepeat: true });
      expect(await submit('b', 'other')).toEqual({ outcome: 'conflict' });
      expect(await Promise.all(['a', 'b', 'e'].map((id) => store.survivorOf(id)))).toEqual([undefined, 'a', undefined]);
      world.pass(1);
      await store.expire(10);
      expect(await store.survivorOf('b')).toBeUndefined();
      expect(await world.stored()).toEqual([]);
    });

    it('names the other task that holds a key, until its window ends', async () => {
      const { store, world } = stage();
      const claim = key(1000);
      const holderFor = (id: string) => store.uniqueHolder(id, claim.unique.digest);
      await stage().submit('a', claim);
      expect([await holderFor('b'), await holderFor('a')]).toEqual(['a', undefined]);
      world.pass(1000);
      expect(await holderFor('b')).toBeUndefined();
    });

    it('does not apply an alias to a later task with the id of the surviving task', async () => {
      const { store, world } = stage();
      await stage().submit('a', key(RETENTION));
      await stage().complete('a');
      world.pass(RETENTION - 1);
      await store.submit(aTask('b', key(1000)), { ...aContext(), mergeDigest: 'b' }, 'b');
      expect(await store.survivorOf('b')).toBe('a');
      world.pass(1);
      await store.expire(10);
      expect(await stage().submit('a')).toMatchObject(accepted);
      expect(await store.survivorOf('b')).toBeUndefined();
    });

    it('accepts one of many concurrent submissions', async () => {
      const ids = Array.from({ length: 20 }, (_, i) => `t${i}`);
      const answers = await Promise.all(ids.map((id) => stage().submit(id, key('finished'))));
      expect(answers.filter(({ outcome }) => outcome === 'accepted')).toHaveLength(1);
      expect(answers.filter(({ outcome }) => outcome === 'deduplicated')).toHaveLength(19);
    });

    it('reports a resubmission of the holder as a duplicate', async () => {
      await stage().submit('a', key('finished'));
      expect(await stage().submit('a', key('finished'))).toEqual({ outcome: 'duplicate' });
    });
  });
}

function testClaiming(stage: () => Stage): void {
  describe('claiming', () => {
    it('grants an attempt with the data that its agent needs', async () => {
      await stage().submit('s', { maxAttempts: 7 });
      stage().world.pass(250);
      const grant = await stage().claim('s');
      expect(grant).toMatchObject({ id: 's', attempt: 1, failedAttempts: 0, maxAttempts: 7, waitedMs: 250 });
      expect(Number.isSafeInteger(grant.token)).toBe(true);
      expect(await stage().store.find('s')).toMatchObject({ status: 'running', agent: 'ann-1', attempt: 1 });
      expect(await stage().store.token('s', 'ann-1')).toBe(grant.token);
      expect(await stage().store.token('s', 'ben-1')).toBeUndefined();
    });

    it('reads running attempts concurrently, and no task in another state', async () => {
      const { store } = stage();
      for (const id of ['waits', 'runs', 'done']) await stage().submit(id, { maxAttempts: 7 });
      const [runs, done] = [await stage().claim('runs'), await stage().claim('done')];
      await store.settle({ ...done, holder: 'ann-1', verdict: { do: 'complete', output: '1' } });
      const read = await Promise.all(['never', 'waits', 'runs', 'done'].map((id) => store.runningAttempt(id)));
      const expected = await heldAttempt(store, (await store.find('runs'))!, 'ann-1', runs);
      expect(read).toEqual([undefined, undefined, expected, undefined]);
    });

    it('grants to only one of many claimants', async () => {
      await stage().submit('s');
      const claims = Array.from({ length: 10 }, (_, i) => ({ id: 's', holder: `h-${i}`, redelivered: false }));
      const answers = await Promise.all(claims.map((claim) => stage().store.claim(claim)));
      const winner = (await stage().store.find('s'))?.agent;
      expect(answers.filter(({ outcome }) => outcome === 'granted')).toHaveLength(1);
      expect(answers.filter((answer) => answer.outcome === 'held' && answer.by === winner)).toHaveLength(9);
    });

    it('explains why a task cannot be claimed', async () => {
      const { store, world } = stage();
      const claim = (id: string) => store.claim({ id, holder: 'ann-1', redelivered: false });
      expect(await claim('never')).toEqual({ outcome: 'unknown' });
      await stage().submit('blocked', { requiresApproval: true });
      expect(await claim('blocked')).toEqual({ outcome: 'obsolete', state: 'blocked' });
      await stage().submit('scheduled', { notBefore: world.now() + 5 });
      expect(await claim('scheduled')).toEqual({ outcome: 'obsolete', state: 'scheduled' });
      await stage().submit('s');
      await stage().run('s', retry(100));
      expect(await claim('s')).toEqual({ outcome: 'obsolete', state: 'retrying' });
      world.pass(100);
      await store.release(10);
      await stage().complete('s');
      expect(await claim('s')).toEqual({ outcome: 'obsolete', state: 'completed' });
    });

    it('starts nothing past its deadline', async () => {
      const { store, world } = stage();
      for (const id of ['s', 't']) await stage().submit(id, { deadlineAt: world.now() + 10 });
      await stage().claim('t', 'bus:cat');
      world.pass(10);
      const claim = (id: string) => store.claim({ id, holder: 'bus:dan', redelivered: true });
      expect(await claim('s')).toEqual({ outcome: 'obsolete', state: 'ready' });
      // Its agent lost the task, but no further attempt starts: the sweep ends it.
      expect(await claim('t')).toEqual({ outcome: 'held', by: 'bus:cat' });
    });

    it('leaves a running task with its agent when the broker delivers it again', async () => {
      await stage().submit('s');
      await stage().claim('s');
      const again = await stage().store.claim({ id: 's', holder: 'ben-1', redelivered: true });
      expect(again).toEqual({ outcome: 'held', by: 'ann-1' });
    });

    it("treats a redelivery as the end of a bus-only agent's attempt", async () => {
      const { store } = stage();
      await stage().submit('s', { timeoutMs: 100 });
      const first = await stage().claim('s', 'bus:cat');
      expect(await store.claim({ id: 's', holder: 'bus:dan', redelivered: false })).toEqual({
        outcome: 'held',
        by: 'bus:cat',
      });
      const second = await store.claim({ id: 's', holder: 'bus:dan', redelivered: true });
      expect(second).toMatchObject({ outcome: 'granted', attempt: 2, failedAttempts: 0 });
      expect(second).toHaveProperty('token', expect.any(Number));
      expect(await store.find('s')).toMatchObject({ agent: 'bus:dan', lost_attempts: 1 });
      expect(await stage().settle('s', COMPLETE)).toMatchObject({ outcome: 'stale' });
      expect(first.token).toBeLessThan((second as { token: number }).token);
    });

    it('leaves a task with its bus-only agent when another copy of its message is delivered again', async () => {
      const { store } = stage();
      await stage().submit('s');
      const began = { attempt: 2, copy: 0 };
      const again = (came: object) => store.claim({ id: 's', holder: 'ben-1', redelivered: true, ...came });
      const first = await store.claim({ id: 's', holder: 'bus:cat', redelivered: true, ...began });
      // A report identifies its attempt.
      expect(await store.token('s', 'bus:cat', 'running', 2)).toBe((first as { token: number }).token);
      expect(await store.token('s', 'bus:cat', 'running', 1)).toBeUndefined();
      expect(first).toMatchObject({ outcome: 'granted', attempt: 1 });
      for (const copy of [{ attempt: 1 }, { attempt: 1, copy: 0 }, { attempt: 2, copy: 1_766_038_682_000 }])
        expect(await again(copy)).toEqual({ outcome: 'held', by: 'bus:cat' });
      expect(await again(began)).toMatchObject({ outcome: 'granted', attempt: 2 });
      expect(await again(began)).toEqual({ outcome: 'held', by: 'ben-1' });
      expect(await store.find('s')).toMatchObject({ agent: 'ben-1', lost_attempts: 1 });
    });

    it('notifies a busy bus-only agent that it received a duplicate message', async () => {
      const { store } = stage();
      await stage().submit('s');
      const came = (copy: object) => store.claim({ id: 's', holder: 'bus:cat', redelivered: false, ...copy });
      await came({ attempt: 1, copy: 0 });
      const held = { outcome: 'held', by: 'bus:cat' };
      for (const same of [{ attempt: 1, copy: 0 }, { attempt: 1 }, { attempt: 2, copy: 7 }])
        expect(await came(same)).toEqual(held);
      expect(await came({ attempt: 1, copy: 7 })).toEqual({ ...held, second: true });
    });

    it.each([
      ['did not say with which copy it began', {}, { attempt: 1, copy: 7 }],
      ['said for which attempt it was, and no more', { attempt: 1 }, { attempt: 1, copy: 7 }],
    ])('treats any copy as belonging to a bus-only agent that %s', async (_, began, came) => {
      const { store } = stage();
      await stage().submit('s');
      const earlier = { attempt: 5, copy: 5 };
      await store.claim({ id: 's', holder: 'bus:cat', redelivered: false, ...earlier });
      await store.rescue('bus:cat', 5, 10);
      await store.claim({ id: 's', holder: 'bus:cat', redelivered: false, ...began });
      expect(await store.claim({ id: 's', holder: 'ben-1', redelivered: true, ...came })).toMatchObject({
        outcome: 'granted',
      });
    });
  });
}

function testSettling(stage: () => Stage): void {
  describe('settling', () => {
    beforeEach(() => stage().submit('s'));

    it('stores the result', async () => {
      expect(await stage().run('s')).toEqual([]);
      const outcome = { id: 's', status: 'completed', attempt: 1, agent: 'ann-1', output: { ok: true } };
      expect(await stage().store.watch('s', 'client-2')).toEqual(outcome);
      const task = await stage().store.find('s');
      expect(task).toMatchObject({ status: 'completed', result: { ok: true } });
      expect(task!.error).toBeUndefined();
    });

    it('ignores a delayed copy of a suspension after the task has resumed under the same token', async () => {
      const { store } = stage();
      await stage().submit('child');
      const { token, attempt } = await stage().claim('s');
      const suspension = { do: 'suspend', for: ['child'], any: true, cached: true, attempt } as const;
      expect(await stage().settle('s', suspension)).toMatchObject({ outcome: 'settled' });
      await stage().complete('child');
      expect(await store.resumeCached({ id: 's', token, holder: 'ann-1' })).toMatchObject({ grant: { token } });

      expect(await stage().settle('s', suspension)).toMatchObject({ outcome: 'stale', ready: [] });
      expect(await store.find('s')).toMatchObject({ status: 'running', suspensions: 1 });
      const next = { ...suspension, for: ['#event:go'], attempt: attempt + 1 };
      expect(await stage().settle('s', next)).toMatchObject({ outcome: 'settled' });
      expect(await stage().status('s')).toBe('suspended');
    });

    it('is idempotent', async () => {
      await stage().claim('s');
      expect(await stage().settle('s', COMPLETE)).toMatchObject({ outcome: 'settled' });
      for (const verdict of [COMPLETE, DIE, retry(1), { do: 'hand_back' } as const]) {
        const again = await stage().settle('s', verdict);
        expect(again).toEqual({ outcome: 'stale', ready: [], ended: [], more: false });
      }
      expect(await stage().status('s')).toBe('completed');
      expect(await stage().settle('never', COMPLETE)).toMatchObject({ outcome: 'unknown' });
    });

    it('grants no claim of a retry until the store has released it', async () => {
      const { store, world } = stage();
      await stage().run('s', retry(1000));
      const claim = () => store.claim({ id: 's', holder: 'ben-1', redelivered: false });
      world.pass(1000);
      expect(await claim()).toEqual({ outcome: 'obsolete', state: 'retrying' });
      await store.release(10);
      expect(await claim()).toMatchObject({ outcome: 'granted', attempt: 2, waitedMs: 0 });
      expect((await store.find('s'))!.due_at).toBeUndefined();
      expect(await claim()).toEqual({ outcome: 'held', by: 'ben-1' });
    });

    it.each([
      ['retry', 'dead', retry(500), 500],
      ['retry', 'retrying', retry(500), 501],
      ['put off', 'dead', { do: 'put_off', afterMs: 500, error: ERROR } as const, 500],
      ['put off', 'retrying', { do: 'put_off', afterMs: 500, error: ERROR } as const, 501],
    ])(
      "immediately ends a task that would wait past its deadline by the store's clock: %s, %s",
      async (_, state, verdict, ms) => {
        const { store, world } = stage();
        await stage().submit('timely', { deadlineAt: world.now() + 100 + ms });
        await stage().claim('timely');
        world.pass(100);
        const answer = await stage().settle('timely', verdict);
        expect(answer).toMatchObject({ outcome: 'settled' });
        expect(answer.late).toBe(state === 'dead' ? true : undefined);
        expect(answer.retryInMs === undefined).toBe(state === 'dead');
        expect(await store.find('timely')).toMatchObject({ status: state });
        if (state === 'dead') {
          expect(await store.find('timely')).toMatchObject({ reason: 'deadline' });
          expect(await store.history('timely')).toMatchObject([{ error: ERROR }]);
        }
      },
    );

    it('reports how long a due retry waited for an agent', async () => {
      await stage().run('s', retry(1000));
      stage().world.pass(1000);
      await stage().store.release(10);
      stage().world.pass(700);
      expect(await stage().claim('s')).toMatchObject({ outcome: 'granted', waitedMs: 700 });
    });

    it('reports a retry that no manager has released in time to an agent that counts its lists', async () => {
      const { store, world } = stage();
      const isOverdue = async () => (await store.countPicks({ agent: 'ann', capabilities: [] })).hasOverdueTimers;
      await stage().run('s', retry(1000));
      world.pass(1000 + OVERDUE_MS - 1);
      expect(await isOverdue()).toBe(false);
      world.pass(1);
      expect(await isOverdue()).toBe(true);
      await store.release(10);
      expect(await isOverdue()).toBe(false);
    });

    it('does not ask for a message for a listed retry, whichever confirmations arrive late', async () => {
      const { store, world } = stage();
      await stage().run('s', retry(1000));
      world.pass(1000);
      await store.release(10);
      const late = { id: 's', priority: 2, isNew: true } as const;
      await store.dispatched([{ ...late, attempt: 1 }, { ...late, attempt: 2 }, late], 0);
      await store.messageGone('s');
      expect(await store.due(10)).toEqual([]);
      world.pass(2001);
      expect(await store.due(10)).toMatchObject([{ task: { id: 's', attempt: 2, isListed: true }, confirmed: true }]);
    });

    it.each<[string, number, Partial<NewTask>]>([
      ['a short delay', 37, {}],
      ['a delay of days', 259_200_001, {}],
      ['a route', 1000, { leastConnections: true }],
      ['an address', 1000, { assignedTo: 'ann' }],
    ])('lists a retry with %s exactly when it is due', async (_, afterMs, over) => {
      const { store, world } = stage();
      await stage().submit('u', over);
      await stage().claim('u');
      expect((await stage().settle('u', retry(afterMs))).retryInMs).toBe(afterMs);
      expect(await store.find('u')).toMatchObject({ due_at: new Date(world.now() + afterMs).toISOString() });
      world.pass(afterMs - 1);
      expect((await store.release(10)).ready).toEqual([]);
      world.pass(1);
      expect((await store.release(10)).ready).toMatchObject([{ id: 'u', attempt: 2, isListed: true, body: '' }]);
      const { task } = await store.pick({ ...PICK, kind: 'started' });
      expect(task).toMatchObject({ id: 'u', body: aTask('u').body, assigned: { grant: { attempt: 2 } } });
    });

    it('does not retry a task that was cancelled in the meantime', async () => {
      const { store, world } = stage();
      await stage().run('s', retry(1000));
      await store.cancel('s', CANCEL);
      world.pass(1000);
      expect((await store.release(10)).ready).toEqual([]);
      const claim = await store.claim({ id: 's', holder: 'ann-1', redelivered: false });
      expect(claim).toEqual({ outcome: 'obsolete', state: 'cancelled' });
    });

    it('retries after the backoff, and keeps the error until the task completes', async () => {
      const { store, world } = stage();
      await stage().claim('s');
      const answer = await stage().settle('s', retry(1000));
      expect(answer).toMatchObject({ ready: [], retryInMs: 1000 });
      const due_at = new Date(world.now() + 1000).toISOString();
      expect(await store.find('s')).toMatchObject({ status: 'retrying', failed_attempts: 1, error: ERROR, due_at });
      expect(await store.counts()).toMatchObject({ ready: [0, 0, 0, 0], timers: 1 });
      world.pass(1000);
      await store.release(10);
      const second = await stage().claim('s');
      expect(await store.counts()).toMatchObject({ ready: [0, 0, 0, 0], timers: 0 });
      expect(second).toMatchObject({ attempt: 2, failedAttempts: 1, waitedMs: 0 });
      await stage().settle('s', COMPLETE);
      expect((await store.find('s'))!.error).toBeUndefined();
    });

    it('ends an abandoned task with its reason', async () => {
      await stage().run('s', DIE);
      const ended = { status: 'dead', reason: 'attempts_exhausted', attempt: 1, error: ERROR };
      expect(await stage().store.find('s')).toMatchObject({ ...ended, failed_attempts: 1 });
      expect(await stage().store.watch('s', 'client-2')).toEqual({ id: 's', agent: 'ann-1', ...ended });
    });

    it('hands a task back without a failed attempt', async () => {
      expect(await stage().run('s', { do: 'hand_back' })).toEqual(['s']);
      expect(await stage().store.find('s')).toMatchObject({ status: 'dispatched', failed_attempts: 0 });
      expect(await stage().claim('s', 'ben-1')).toMatchObject({ attempt: 2, failedAttempts: 0 });
    });

    it('rejects the result of a stale attempt', async () => {
      const { store } = stage();
      const first = await stage().claim('s', 'ann-1');
      await store.rescue('ann-1', 5, 10);
      const second = await stage().claim('s', 'ben-1');
      expect(second.token).toBeGreaterThan(first.token);
      const late = await store.settle({ id: 's', token: first.token, holder: 'ann-1', verdict: COMPLETE });
      expect(late.outcome).toBe('stale');
      expect(await store.progress('s', first.token, 0.9, 'almost')).toBe(false);
      expect(await store.find('s')).toMatchObject({ status: 'running', agent: 'ben-1' });
      expect(await stage().settle('s', COMPLETE)).toMatchObject({ outcome: 'settled' });
    });

    it("extends the current attempt, but never shortens it or passes the task's deadline", async () => {
      const { store, world } = stage();
      await stage().submit('t', { timeoutMs: 1000, deadlineAt: world.now() + 5000 });
      await stage().submit('free');
      const { token } = await stage().claim('t');
      expect(await store.extend('t', token, 500)).toBe(true);
      world.pass(900);
      expect(await store.overdue(0, 10)).toEqual([]);
      expect(await store.extend('t', token, 3000)).toBe(true);
      world.pass(2999);
      expect(await store.overdue(0, 10)).toEqual([]);
      world.pass(1);
      expect(await store.overdue(0, 10)).toMatchObject([{ id: 't', cause: 'timeout' }]);
      expect(await store.extend('t', token, 60_000)).toBe(true);
      expect(await store.overdue(0, 10)).toEqual([]);
      world.pass(1100);
      expect(await store.overdue(0, 10)).toMatchObject([{ id: 't', cause: 'deadline' }]);
      const free = await stage().claim('free');
      expect(await store.extend('free', free.token, 1000)).toBe(true);
      world.pass(2000);
      expect((await store.overdue(0, 10)).map(({ id }) => id)).toEqual(['t']);
    });

    it('does not extend a finished attempt', async () => {
      const { store } = stage();
      await stage().submit('t', { timeoutMs: 1000 });
      const { token } = await stage().claim('t');
      await stage().settle('t', { do: 'hand_back' });
      expect(await store.extend('t', token, 1000)).toBe(false);
      await stage().claim('t');
      expect(await store.extend('t', token, 1000)).toBe(false);
      expect(await store.extend('never', 1, 1000)).toBe(false);
    });

    it.each(['pay', '__proto__', 'constructor', 'a "b"\u0000 ü'])(
      'keeps the first result of an effect named %j across attempts',
      async (key) => {
        const { store, world } = stage();
        await stage().submit('t');
        const { token } = await stage().claim('t');
        expect(await store.once('t', token, key)).toEqual({ outcome: 'none' });
        expect(await store.once('t', token, key, '{"receipt":"\u00fc\u0000"}')).toEqual({ outcome: 'recorded' });
        expect(await store.once('t', token, key, '"another"')).toEqual({
          outcome: 'kept',
          result: '{"receipt":"\u00fc\u0000"}',
        });
        expect(await store.once('t', token, 'other')).toEqual({ outcome: 'none' });
        await stage().settle('t', retry(1000));
        expect(await store.once('t', token, key)).toEqual({ outcome: 'stale' });
        world.pass(1000);
        await store.release(10);
        const second = await stage().claim('t');
        expect(await store.once('t', token, key)).toEqual({ outcome: 'stale' });
        expect(await store.once('t', second.token, key)).toMatchObject({ outcome: 'kept' });
        expect(await store.once('never', 1, key)).toEqual({ outcome: 'stale' });
      },
    );

    it('stores the effects of a task, and deletes them with it', async () => {
      const { store, world } = stage();
      await stage().submit('t');
      const { token } = await stage().claim('t');
      const keys = Array.from({ length: 1000 }, (_, i) => `k${i}`);
      await Promise.all(keys.map((key) => store.once('t', token, key, '1')));
      expect(await store.once('t', token, 'k1000')).toEqual({ outcome: 'none' });
      expect(await store.once('t', token, 'k999')).toEqual({ outcome: 'kept', result: '1' });
      await stage().settle('t', COMPLETE);
      await store.cancel('s', CANCEL);
      world.pass(RETENTION);
      await store.expire(10);
      expect((await world.stored()).filter((name) => name.includes('once'))).toEqual([]);
    });

    it('keeps the latest distinct tool errors of a task, and finds it by them', async () => {
      const { store } = stage();
      const { token } = await stage().claim('s');
      const line = (n: number) => `tool error in pay: Déclined #${n}.`;
      for (const n of [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 0, 10]) await store.addToolError('s', token, line(n));
      await stage().settle('s', COMPLETE);
      expect(await store.addToolError('s', token, line(11))).toBe(false);
      expect((await store.find('s'))?.tool_errors).toEqual([2, 3, 4, 5, 6, 7, 8, 9, 0, 10].map(line));
      const found = async (text: string) => (await store.page({ text, limit: 5 })).tasks.map(({ id }) => id);
      expect([await found('déclined #2.'), await found('déclined #1.')]).toEqual([['s'], []]);
    });

    it('records the progress of the current attempt', async () => {
      const { store } = stage();
      const { token } = await stage().claim('s');
      expect(await store.progress('s', token, 0.5, 'half way')).toBe(true);
      expect(await store.find('s')).toMatchObject({ progress: { fraction: 0.5, note: 'half way' } });
      expect(await store.progress('s', token, 1, undefined)).toBe(true);
      expect((await store.find('s'))?.progress).toEqual({ fraction: 1 });
      await stage().settle('s', COMPLETE);
      expect(await store.progress('s', token, 1, undefined)).toBe(false);
      expect(await store.progress('never', token, 1, undefined)).toBe(false);
    });

    it('settles each task of a batch independently', async () => {
      const ids = Array.from({ length: 150 }, (_, i) => `m${i}`);
      await Promise.all(ids.map((id) => stage().submit(id)));
      await Promise.all(ids.map((id) => stage().claim(id)));
      const answers = await Promise.all([...ids, 'never'].map((id) => stage().settle(id, COMPLETE)));
      expect(answers.map(({ outcome }) => outcome)).toEqual([...ids.map(() => 'settled'), 'unknown']);
    });
  });
}

function testResultsOfSteps(stage: () => Stage): void {
  describe('retention', () => {
    it('keeps results that a suspended handler will read again for as long as its task', async () => {
      const { store, world } = stage();
      for (const id of ['part', 'other', 'whole']) await stage().submit(id);
      await stage().submitRun(['a']);
      await stage().complete('part', 'other', 'r.a');
      await stage().run('whole', { do: 'suspend', for: ['#approval:x'], reads: ['part', 'r.a', 'unknown'] });
      world.pass(10 * RETENTION);
      expect(await store.expire(10)).toBe(1);
      expect(await stage().statuses('part', 'r.a', 'other')).toEqual(['completed', 'completed', 'unknown']);
      await store.approve('whole');
      await stage().run('whole', DIE);
      await store.markDeadLettersPublished([{ id: 'whole', death: 1 }]);
      // It may be replayed.
      world.pass(RETENTION - 1);
      expect(await store.expire(10)).toBe(0);
      world.pass(2);
      expect(await store.expire(10)).toBe(3);
      // A manager drops the empty list from its index.
      await store.due(10);
      expect(await world.stored()).toEqual([]);
    });
  });
}
