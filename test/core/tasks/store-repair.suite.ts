// TaskStore contract tests for cancellation, the outbox, deadlines, rescue and expiry.
import { DEFERRED_MS, MAX_CHECKS, RECHECK_MS } from '../../../src/core/queue/deliver/rules/outbox.js';
import {
  CANCEL,
  COMPLETE,
  DIE,
  RETENTION,
  ready,
  retry,
  type Stage,
  type TaskStoreWorld,
} from '../../support/task-stage.js';

export function testTaskRepair(stage: () => Stage): void {
  testCancelling(stage);
  testOutbox(stage);
  testOverdue(stage);
  testRescue(stage);
  testExpiring(stage);
  testEpochs(stage);
}

const RESERVED_MS = 2000;

function testOutbox(stage: () => Stage): void {
  describe('the outbox', () => {
    it('gives an undispatched ready task to one relay at a time', async () => {
      const { store, world } = stage();
      await stage().submit('s');
      expect(await store.due(10)).toEqual([]);
      world.pass(RESERVED_MS);
      const due = await store.due(10);
      expect(due).toMatchObject([{ task: { id: 's', attempt: 1 }, confirmed: false, checks: 0 }]);
      expect(await store.due(10)).toEqual([]);
      world.pass(RESERVED_MS);
      expect(await store.due(10)).toEqual(due);
    });

    it('returns the most urgent tasks first', async () => {
      const { store, world } = stage();
      for (const priority of [3, 1, 0, 2, 0] as const) {
        await stage().submit(`p${priority}-${world.now()}`, { priority });
        world.pass(1);
      }
      world.pass(RESERVED_MS);
      expect((await store.due(3)).map(({ task }) => task.priority)).toEqual([0, 0, 1]);
      expect((await store.due(3)).map(({ task }) => task.priority)).toEqual([2, 3]);
    });

    it('skips a dispatched task until it has been unclaimed for a long time', async () => {
      const { store, world } = stage();
      await stage().submit('s');
      await store.dispatched([{ id: 's', priority: 2 }], RECHECK_MS);
      expect(await stage().status('s')).toBe('dispatched');
      world.pass(RECHECK_MS);
      expect(await store.due(10)).toEqual([]);
      world.pass(1);
      expect(await store.due(10)).toMatchObject([{ task: { id: 's' }, confirmed: true }]);
      expect(await stage().status('s')).toBe('dispatched');
    });

    it("keeps a task's check count across relay reservations, until it is claimed", async () => {
      const { store, world } = stage();
      await stage().submit('s');
      for (const checks of [1, 2, 3, MAX_CHECKS]) {
        await store.dispatched([{ id: 's', priority: 2, checks }], RECHECK_MS);
        world.pass(RECHECK_MS + 1);
        for (let relay = 0; relay < 2; relay++) {
          expect(await store.due(10)).toMatchObject([{ task: { id: 's' }, confirmed: true, checks }]);
          world.pass(RESERVED_MS + 1);
        }
      }
      await stage().run('s', { do: 'decline' });
      world.pass(RESERVED_MS);
      expect(await store.due(10)).toMatchObject([{ confirmed: false, checks: 0 }]);
    });

    it('returns a deferred check once it is restored, or after a day', async () => {
      const { store, world } = stage();
      const ids = ['a', 'b', 'c'];
      for (const id of ids) await stage().submit(id);
      const messages = ids.map((id) => ({ id, priority: 2 as const, checks: 2 }));
      await store.dispatched(messages, RECHECK_MS + DEFERRED_MS);
      const group = (await store.backlog()).groups[0]!.name;
      expect([await store.restoreChecks(group, 0, 1), await store.restoreChecks(group, 0, 1)]).toEqual([1, 0]);
      world.pass(RECHECK_MS);
      expect(await store.due(10)).toEqual([]);
      world.pass(1);
      expect(await store.due(10)).toMatchObject([{ task: { id: 'a' }, confirmed: true, checks: 2 }]);
      expect(await store.restoreChecks(group, 1, 1)).toBe(1);
      expect(await store.due(10)).toMatchObject([{ task: { id: 'b' } }]);
      for (const id of ['a', 'b']) await stage().claim(id);
      world.pass(DEFERRED_MS);
      expect(await store.due(10)).toMatchObject([{ task: { id: 'c' }, confirmed: true, checks: 2 }]);
    });

    it('drops a claimed task, even if its dispatch is recorded late', async () => {
      const { store, world } = stage();
      await stage().submit('s');
      await stage().claim('s');
      await store.dispatched([{ id: 's', priority: 2 }], 0);
      world.pass(RECHECK_MS);
      expect(await store.due(10)).toEqual([]);
      expect(await stage().status('s')).toBe('running');
    });

    it('ignores the confirmation of a different message', async () => {
      const { store } = stage();
      const confirmed = (over: object) => store.dispatched([{ id: 's', priority: 2, ...over }], RECHECK_MS);
      await stage().submit('s');
      await confirmed({ attempt: 2 });
      expect(await stage().status('s')).toBe('ready');
      await stage().run('s', { do: 'hand_back' });
      await stage().run('s', DIE);
      await store.redrive({ id: 's' });
      // The same attempt number was dispatched before the redrive; that message is rejected at the claim.
      await confirmed({ attempt: 3 });
      expect(await stage().status('s')).toBe('ready');
      await confirmed({ attempt: 3, deaths: 1 });
      expect(await stage().status('s')).toBe('dispatched');
    });

    it('records thousands of dispatches in one call', async () => {
      const { store } = stage();
      const ids = Array.from({ length: 5000 }, (_, i) => `t${i}`);
      await stage().submitRun(ids);
      await store.dispatched(
        ids.map((key) => ({ id: `r.${key}`, priority: 2 as const })),
        RECHECK_MS,
      );
      expect((await store.readyTasks(6000)).filter(({ dispatched }) => dispatched)).toHaveLength(5000);
    });
  });
}

function testOverdue(stage: () => Stage): void {
  describe('overdue', () => {
    it('finds attempts that exceeded their timeout and grace period', async () => {
      const { store, world } = stage();
      await stage().submit('s', { timeoutMs: 1000 });
      const { token } = await stage().claim('s');
      world.pass(1499);
      expect(await store.overdue(500, 10)).toEqual([]);
      world.pass(1);
      expect(await store.overdue(500, 10)).toEqual([
        {
          id: 's',
          cause: 'timeout',
          capability: 'build',
          token,
          holder: 'ann-1',
          attempt: 1,
          failedAttempts: 0,
          maxAttempts: 3,
          timeoutMs: 1000,
          body: await store.body('s'),
        },
      ]);
    });

    it.each([
      ['settled', COMPLETE],
      ['waiting for another attempt', retry(60_000)],
      ['given back', { do: 'hand_back' } as const],
    ])('does not time out an attempt that is %s', async (_, verdict) => {
      await stage().submit('s', { timeoutMs: 1000 });
      await stage().run('s', verdict);
      stage().world.pass(5000);
      expect(await stage().store.overdue(0, 10)).toEqual([]);
    });

    it('immediately finds tasks past their deadline, running or not', async () => {
      const { store, world } = stage();
      const deadlineAt = world.now() + 1000;
      await stage().submit('blocked', { deadlineAt, requiresApproval: true });
      await stage().submit('done', { deadlineAt });
      await stage().submit('given-back', { deadlineAt, timeoutMs: 60_000 });
      await stage().submit('running', { deadlineAt, timeoutMs: 60_000 });
      await stage().complete('done');
      await stage().run('given-back', { do: 'hand_back' });
      await stage().claim('running');
      world.pass(1000);
      const found = await store.overdue(60_000, 10);
      expect(found.map(({ id }) => id).sort()).toEqual(['blocked', 'given-back', 'running']);
      expect(new Set(found.map(({ cause }) => cause))).toEqual(new Set(['deadline']));
      for (const { id } of found) await store.cancel(id, { state: 'dead', reason: 'deadline' });
      expect(await store.overdue(60_000, 10)).toEqual([]);
    });
  });
}

function testRescue(stage: () => Stage): void {
  describe('rescue', () => {
    it('requeues exactly the tasks that an instance holds, without using an attempt', async () => {
      const { store } = stage();
      for (const id of ['s', 't', 'u']) await stage().submit(id, { timeoutMs: 1000 });
      await stage().claim('s', 'ann-1');
      await stage().claim('t', 'ann-1');
      await stage().claim('u', 'ben-1');
      const answer = await store.rescue('ann-1', 5, 10);
      expect(ready(answer.rescued).sort()).toEqual(['s', 't']);
      expect(answer).toMatchObject({ ended: [], more: false });
      expect(answer.rescued[0]).toMatchObject({ attempt: 2 });
      expect(await store.find('s')).toMatchObject({ status: 'dispatched', failed_attempts: 0, lost_attempts: 1 });
      expect(await stage().status('u')).toBe('running');
      stage().world.pass(60_000);
      expect((await store.overdue(0, 10)).map(({ id }) => id)).toEqual(['u']);
    });

    it('starts the wait for a heartbeat again when a request to start is repeated, but not for another request', async () => {
      const { store, world } = stage();
      const ask = (id: string, nonce: number) => store.claim({ id, holder: 'bus:ann', redelivered: false, nonce });
      const beat = async () =>
        ready((await store.rescue('bus:ann', 5, 10, false, { holding: [], leaseMs: 30_000 })).rescued);
      for (const id of ['s', 't']) {
        await stage().submit(id);
        await ask(id, 7);
      }
      world.pass(29_000);
      await ask('s', 7);
      await ask('t', 8);
      world.pass(1000);
      expect(await beat()).toEqual(['t']);
      world.pass(29_000);
      expect(await beat()).toEqual(['s']);
    });

    it('works in batches', async () => {
      const { store } = stage();
      for (const id of ['s', 't', 'u']) {
        await stage().submit(id);
        await stage().claim(id);
      }
      const first = await store.rescue('ann-1', 5, 2);
      expect(first).toMatchObject({ more: true });
      const second = await store.rescue('ann-1', 5, 2);
      expect(second).toMatchObject({ more: false });
      expect(ready([...first.rescued, ...second.rescued]).sort()).toEqual(['s', 't', 'u']);
      expect(await store.rescue('nobody', 5, 2)).toEqual({ rescued: [], ended: [], more: false });
    });

    it('takes nothing from an instance that regained its lease, if asked to spare live instances', async () => {
      const { store, world } = stage();
      for (const holder of ['ann-1', 'ben-1']) {
        await stage().submit(holder);
        await stage().claim(holder, holder);
      }
      await world.register('ann-1');
      expect(await store.rescue('ann-1', 5, 10, true)).toEqual({ rescued: [], ended: [], more: false });
      expect(ready((await store.rescue('ben-1', 5, 10, true)).rescued)).toEqual(['ben-1']);
      expect(ready((await store.rescue('ann-1', 5, 10)).rescued)).toEqual(['ann-1']);
    });

    it('fails a task that lost too many agents, and its dependents with it', async () => {
      const { store } = stage();
      await stage().submitRun(['a', 'b after a']);
      for (const holder of ['h-1', 'h-2']) {
        await stage().claim('r.a', holder);
        expect((await store.rescue(holder, 2, 10)).rescued).toHaveLength(1);
      }
      await stage().claim('r.a', 'h-3');
      expect(await store.rescue('h-3', 2, 10)).toEqual({
        rescued: [],
        ended: [
          { id: 'r.a', capability: 'build', state: 'dead', reason: 'agents_lost' },
          { id: 'r.b', capability: 'build', state: 'dead', reason: 'dependency_failed' },
        ],
        more: false,
      });
      expect(await store.find('r.a')).toMatchObject({
        lost_attempts: 3,
        error: { code: 'AGENTS_LOST', message: '3 agents vanished while running it, the last was h-3.' },
      });
    });
  });
}

function testExpiring(stage: () => Stage): void {
  describe('expiry', () => {
    it('deletes finished tasks after their retention period, and leaves nothing behind', async () => {
      const { store, world } = stage();
      await stage().submitRun(['a', 'b after a', 'c after b:continue', 'd']);
      await stage().submit('s', { timeoutMs: 10, deadlineAt: world.now() + 10_000_000 });
      await store.watch('r.b', 'client-2');
      await stage().run('r.a', DIE);
      await stage().complete('s', 'r.c', 'r.d');
      await stage().submit('t');
      await stage().append(['b'], 't');
      await stage().complete('t', 't.b');
      world.pass(RETENTION - 1);
      expect(await store.expire(100)).toBe(0);
      expect(await stage().status('r.a')).not.toBe('unknown');
      await store.markDeadLettersPublished([{ id: 'r.a', death: 1 }]);
      world.pass(1);
      expect(await store.expire(100)).toBe(7);
      expect(await stage().statuses('r.a', 'r.d', 's', 't.b')).toEqual(Array(4).fill('unknown'));
      expect(await store.findRun('r')).toBeUndefined();
      expect(await world.stored()).toEqual([]);
      expect(await stage().submit('s')).toMatchObject({ outcome: 'accepted' });
    });

    it('works in batches, and rejects additions to a partly deleted run', async () => {
      const { store, world } = stage();
      await stage().submitRun(['a', 'b', 'c']);
      await stage().complete('r.a', 'r.b', 'r.c');
      world.pass(RETENTION);
      expect(await store.expire(2)).toBe(2);
      expect(await stage().append(['d'])).toEqual({ outcome: 'no_run' });
      expect(await store.expire(2)).toBe(1);
      expect(await store.expire(2)).toBe(0);
      expect(await world.stored()).toEqual([]);
    });

    it('spares unfinished tasks', async () => {
      const { store, world } = stage();
      await stage().submitRun(['a', 'b']);
      await stage().complete('r.a');
      await stage().submit('s');
      world.pass(RETENTION * 10);
      expect(await store.expire(100)).toBe(0);
      expect(await stage().statuses('r.a', 's')).toEqual(['completed', 'ready']);
    });
  });
}

function testCancelling(stage: () => Stage): void {
  describe('cancelling', () => {
    const states: Record<string, (world: TaskStoreWorld) => Promise<unknown>> = {
      blocked: () => stage().submit('s', { requiresApproval: true }),
      scheduled: (world) => stage().submit('s', { notBefore: world.now() + 1000 }),
      ready: () => stage().submit('s'),
      running: async () => {
        await stage().submit('s', { timeoutMs: 1000 });
        await stage().claim('s');
      },
      retrying: async () => {
        await stage().submit('s');
        await stage().run('s', retry(1000));
      },
    };

    it.each(Object.keys(states))('permanently ends a task that is %s', async (state) => {
      const { store, world } = stage();
      await states[state]!(world);
      const answer = await store.cancel('s', { ...CANCEL, note: 'no longer needed' });
      expect(answer).toMatchObject({ outcome: 'cancelled', state, capability: 'build' });
      expect(answer.holder).toBe(state === 'running' ? 'ann-1' : undefined);
      expect(await store.find('s')).toMatchObject({
        status: 'cancelled',
        reason: 'cancelled_by_request',
        error: { code: 'CANCELLED_BY_REQUEST', message: 'no longer needed' },
      });
      world.pass(10_000);
      expect(ready((await store.release(10)).ready)).toEqual([]);
      expect(await store.due(10)).toEqual([]);
      expect(await store.overdue(0, 10)).toEqual([]);
      expect(await store.approve('s')).toMatchObject({ outcome: 'not_waiting', ready: [] });
      expect(await stage().settle('s', COMPLETE)).toMatchObject({ outcome: 'stale' });
      expect(await store.cancel('s', CANCEL)).toMatchObject({ outcome: 'already_final', state: 'cancelled' });
      expect(await stage().status('s')).toBe('cancelled cancelled_by_request');
    });

    it('reports finished and unknown tasks', async () => {
      const { store } = stage();
      await stage().submit('s');
      await stage().complete('s');
      const answer = await store.cancel('s', CANCEL);
      expect(answer).toMatchObject({ outcome: 'already_final', state: 'completed' });
      expect(answer.released).toEqual({ outcome: 'settled', ready: [], ended: [], more: false });
      expect(await store.cancel('never', CANCEL)).toMatchObject({ outcome: 'unknown', state: '' });
      expect(await stage().status('s')).toBe('completed');
    });

    it('can end a task as dead with a generated message', async () => {
      await stage().submit('s');
      await stage().store.cancel('s', { state: 'dead', reason: 'deadline' });
      const error = { code: 'DEADLINE', message: 'Task s: deadline.' };
      expect(await stage().store.find('s')).toMatchObject({ status: 'dead', reason: 'deadline', error });
    });
  });
}

function testEpochs(stage: () => Stage): void {
  describe('a store that lost recent writes', () => {
    it('is detected by a manager that has seen later state, and one manager is assigned the recovery', async () => {
      const { store, world } = stage();
      expect(await store.detectDataLoss('manager-1', undefined, 1)).toEqual({ epoch: 1 });
      expect(await store.detectDataLoss('manager-2', undefined, 1)).toEqual({ epoch: 1 });
      expect(await store.detectDataLoss('manager-1', 1, 2)).toEqual({ epoch: 1 });
      // A response was lost, so the store is ahead of the manager.
      expect(await store.detectDataLoss('manager-1', 1, 3)).toEqual({ epoch: 1 });
      const told = await store.detectDataLoss('manager-1', 9, 10);
      expect(told).toEqual({ epoch: 2, cause: 'rewound', reconcile: world.now() });
      expect(await store.detectDataLoss('manager-2', 8, 9)).toEqual({ epoch: 2 });
      // The assigned manager died, and another continues.
      world.pass(5001);
      expect(await store.detectDataLoss('manager-2', 9, 10)).toEqual({ epoch: 2, reconcile: told.reconcile });
    });

    it('asks for no message for a listed task, whose entry was lost or kept together with its record', async () => {
      const { store, world } = stage();
      await stage().submit('s');
      await stage().run('s', { do: 'hand_back' });
      await store.detectDataLoss('manager-1', undefined, 1);
      world.pass(1500);
      const { reconcile } = await store.detectDataLoss('manager-1', 5, 6);
      await store.reconcile(reconcile!, RECHECK_MS, 100);
      world.pass(RESERVED_MS);
      expect((await store.due(10)).filter(({ task }) => !task.isListed)).toEqual([]);
      const request = { holder: 'ben-1', agent: 'ben', kind: 'started', priority: 2, capabilities: ['build'] } as const;
      expect((await store.pick(request)).task?.id).toBe('s');
    });

    it("redispatches confirmed tasks even if the new primary's clock is behind", async () => {
      const { store, world } = stage();
      await stage().submit('message');
      await store.detectDataLoss('manager-1', undefined, 1);
      world.pass(1200);
      await store.dispatched([{ id: 'message', priority: 2 }], RECHECK_MS);
      await store.detectDataLoss('manager-1', 1, 2);
      world.pass(-60_000);
      const { cause, reconcile } = await store.detectDataLoss('manager-1', 5, 6);
      expect(cause).toBe('rewound');
      expect(await store.reconcile(reconcile!, RECHECK_MS, 100)).toEqual({ count: 1, more: false });
      expect(await store.due(10)).toMatchObject([{ task: { id: 'message' }, confirmed: false }]);
    });

    it('redispatches the tasks with a deferred check that were confirmed before the loss', async () => {
      const { store, world } = stage();
      const defer = (id: string) => store.dispatched([{ id, priority: 2, checks: 2 }], RECHECK_MS + DEFERRED_MS);
      for (const id of ['overdue', 'before', 'after']) await stage().submit(id);
      await defer('overdue');
      world.pass(3 * RECHECK_MS);
      await defer('before');
      await defer('after');
      await store.detectDataLoss('manager-1', undefined, 1);
      const { reconcile } = await store.detectDataLoss('manager-1', 5, 6);
      world.pass(1);
      await defer('after');
      expect(await store.reconcile(reconcile!, RECHECK_MS, 100)).toEqual({ count: 2, more: false });
      expect(await stage().statuses('overdue', 'before', 'after')).toEqual(['ready', 'ready', 'dispatched']);
    });

    it('redispatches in batches only the tasks confirmed before the loss', async () => {
      const { store, world } = stage();
      for (const id of ['a', 'b', 'c', 'd']) await stage().submit(id);
      await store.detectDataLoss('manager-1', undefined, 1);
      await store.dispatched(
        ['a', 'b'].map((id) => ({ id, priority: 2 as const, checks: id === 'a' ? 0 : MAX_CHECKS })),
        RECHECK_MS,
      );
      const { reconcile } = await store.detectDataLoss('manager-1', 5, 6);
      world.pass(1);
      await store.dispatched(
        ['c', 'd'].map((id) => ({ id, priority: 2 as const, checks: id === 'c' ? 0 : 1 })),
        RECHECK_MS,
      );
      expect(await store.reconcile(reconcile!, RECHECK_MS, 1)).toEqual({ count: 1, more: true });
      expect(await store.reconcile(reconcile!, RECHECK_MS, 100)).toEqual({ count: 1, more: false });
      expect(await store.due(10)).toMatchObject([
        { task: { id: 'a' }, confirmed: false },
        { task: { id: 'b' }, confirmed: false },
      ]);
      world.pass(6000);
      expect(await store.detectDataLoss('manager-1', 6, 7)).toEqual({ epoch: 2 });
    });
  });
}
