// TaskStore contract tests for dead tasks: no dead letter is lost, each death is redriven at most once, and a redrive
// revives the dependents that failed with the task.
import { aRunOf, aTask, CANCEL, COMPLETE, DIE, ERROR, ready, retry, type Stage } from '../../support/task-stage.js';

const RESERVED_MS = 2000;

export function testRedrive(stage: () => Stage): void {
  testBurying(stage);
  testRedriving(stage);
  testReviving(stage);
  testHistory(stage);
}

function testBurying(stage: () => Stage): void {
  describe('pending dead letters', () => {
    it('are assigned to one manager at a time, until the broker confirms them', async () => {
      const { store, world } = stage();
      await stage().submit('s');
      await stage().run('s', DIE);
      expect(await store.reserveDeadLetters(10)).toEqual([{ id: 's', death: 1 }]);
      expect(await store.reserveDeadLetters(10)).toEqual([]);
      world.pass(RESERVED_MS);
      expect(await store.reserveDeadLetters(10)).toEqual([{ id: 's', death: 1 }]);
      await store.markDeadLettersPublished([{ id: 's', death: 1 }]);
      world.pass(RESERVED_MS);
      expect(await store.reserveDeadLetters(10)).toEqual([]);
    });

    it('stay with a manager that renews its reservation', async () => {
      const { store, world } = stage();
      for (const id of ['s', 't']) {
        await stage().submit(id);
        await stage().run(id, DIE);
      }
      expect(await store.reserveDeadLetters(10)).toHaveLength(2);
      world.pass(RESERVED_MS - 1);
      expect(await store.reserveDeadLetters(0, ['s', 'unknown'])).toEqual([]);
      world.pass(1);
      expect(await store.reserveDeadLetters(10)).toEqual([{ id: 't', death: 1 }]);
      expect([...(await store.unpublishedDeadLetters())].sort()).toEqual(['s', 't']);
      await store.markDeadLettersPublished([{ id: 's', death: 1 }]);
      expect(await store.reserveDeadLetters(0, ['s'])).toEqual([]);
      expect(await store.unpublishedDeadLetters(['s', 't', 'unknown'])).toEqual(['t']);
    });

    it('are not created for completed or cancelled tasks, or for failed dependents', async () => {
      const { store } = stage();
      await stage().submitRun(['a', 'b after a', 'c', 'd']);
      await stage().run('r.a', DIE);
      await stage().complete('r.c');
      await store.cancel('r.d', CANCEL);
      expect(await stage().status('r.b')).toBe('dead dependency_failed');
      expect((await store.reserveDeadLetters(10)).map(({ id }) => id)).toEqual(['r.a']);
    });

    it('keep their task data until published, however long that takes', async () => {
      const { store, world } = stage();
      await stage().submit('s');
      await stage().submit('other');
      await stage().submitRun(['a', 'b after a']);
      await stage().run('s', DIE);
      await stage().run('r.a', DIE);
      await stage().complete('other');
      world.pass(100_000_000);
      // Other tasks expire without waiting for them.
      expect(await store.expire(10)).toBe(1);
      expect(await stage().statuses('s', 'r.b', 'other')).toEqual([
        'dead attempts_exhausted',
        'dead dependency_failed',
        'unknown',
      ]);
      await store.markDeadLettersPublished(['s', 'r.a'].map((id) => ({ id, death: 1 })));
      expect(await store.expire(10)).toBe(0);
      world.pass(60_000);
      expect(await store.expire(10)).toBe(3);
    });

    it('do not block the expiry of other tasks, however many the broker rejects', async () => {
      const { store, world } = stage();
      const refused = Array.from({ length: 1200 }, (_, i) => `refused-${i}`);
      for (const id of refused) {
        await stage().submit(id);
        await stage().run(id, DIE);
      }
      world.pass(1);
      await stage().submitRun(['a', 'b']);
      await stage().complete('r.a', 'r.b');
      world.pass(100_000_000);
      for (let more = true; more;) more = (await store.expire(100)) === 100;
      expect(await store.findRun('r')).toBeUndefined();
      expect(await stage().statuses('refused-0', 'refused-1199', 'r.b')).toEqual([
        'dead attempts_exhausted',
        'dead attempts_exhausted',
        'unknown',
      ]);
    });

    it('keep their whole run from expiring, however many tasks precede them', async () => {
      const { store, world } = stage();
      const keys = Array.from({ length: 30 }, (_, i) => `t${i}`);
      await stage().submitRun(keys);
      for (const key of keys.slice(0, -1)) await stage().complete(`r.${key}`);
      await stage().run('r.t29', DIE);
      world.pass(100_000_000);
      for (let turn = 0; turn < 5; turn++) expect(await store.expire(10)).toBe(0);
      expect(await store.runTasks('r')).toHaveLength(30);
      expect(await stage().statuses('r.t0')).toEqual(['completed']);
      await store.markDeadLettersPublished([{ id: 'r.t29', death: 1 }]);
      world.pass(60_000);
      for (let more = true; more;) more = (await store.expire(10)) === 10;
      expect(await store.findRun('r')).toBeUndefined();
      expect(await world.stored()).toEqual([]);
    });

    it('of a later death stay when the broker confirms an earlier one', async () => {
      const { store } = stage();
      await stage().submit('s');
      await stage().run('s', DIE);
      await store.redrive({ id: 's' });
      await stage().run('s', DIE);
      await store.markDeadLettersPublished([{ id: 's', death: 1 }]);
      expect(await store.reserveDeadLetters(10)).toEqual([{ id: 's', death: 2 }]);
    });
  });
}

function testRedriving(stage: () => Stage): void {
  describe('a redrive', () => {
    it('takes place only while its premises hold', async () => {
      const { store } = stage();
      for (const id of ['s', 'p']) await stage().submit(id);
      await stage().run('s', DIE);
      await store.once('p', (await stage().claim('p')).token, 'read', '1');
      await stage().finish('p', DIE);
      await store.retire('p', 'w');
      const premise = { id: 'p', attempt: 1, isRetired: true, values: { read: '1', other: '' } };
      for (const outdated of [{ attempt: 0 }, { isRetired: false }, { values: { read: '' } }])
        expect(await store.redrive({ id: 's', premises: [{ ...premise, ...outdated }] })).toEqual({
          outcome: 'changed',
        });
      const premises = [premise, { ...premise, id: 'deleted' }];
      expect(await store.redrive({ id: 's', premises })).toMatchObject({ outcome: 'redriven' });
    });

    it('makes a dead task ready with the same id, a reset attempt count and a greater token', async () => {
      const { store } = stage();
      await stage().submit('s', { maxAttempts: 2 });
      await stage().run('s', retry(1));
      stage().world.pass(100);
      await store.release(10);
      const last = await stage().claim('s');
      await stage().settle('s', DIE);
      const answer = await store.redrive({ id: 's', death: 1 });
      expect(answer).toMatchObject({ outcome: 'redriven', ready: [{ id: 's', attempt: 3, capability: 'build' }] });
      expect(await store.find('s')).toMatchObject({ status: 'ready', failed_attempts: 0, deaths: 1, attempt: 2 });
      const again = await stage().claim('s');
      expect(again).toMatchObject({ attempt: 3, failedAttempts: 0 });
      expect(again.token).toBeGreaterThan(last.token);
      await stage().settle('s', COMPLETE);
      expect(await store.watch('s', 'anyone')).toMatchObject({ status: 'completed', output: { ok: true } });
    });

    it('happens once per death, whichever caller requests it', async () => {
      const { store } = stage();
      const other = await stage().world.another();
      await stage().submit('s');
      await stage().run('s', DIE);
      const answers = await Promise.all([store, other, store].map((each) => each.redrive({ id: 's', death: 1 })));
      expect(answers.map(({ outcome }) => outcome).sort()).toEqual(['redriven', 'superseded', 'superseded']);
      await stage().run('s', DIE);
      expect(await store.redrive({ id: 's', death: 1 })).toEqual({ outcome: 'superseded', state: 'dead', deaths: 2 });
      expect(await store.redrive({ id: 's', death: 2 })).toMatchObject({ outcome: 'redriven' });
    });

    it('can require an approval', async () => {
      const { store } = stage();
      await stage().submit('s');
      await stage().run('s', DIE);
      expect(await store.redrive({ id: 's', needsApproval: true })).toEqual({ outcome: 'redriven', ready: [] });
      expect(await store.find('s')).toMatchObject({ status: 'blocked', waiting_for: ['#approval'] });
      expect(await store.approve('s')).toMatchObject({ outcome: 'approved', ready: [{ id: 's' }] });
    });

    it('can change the body, the capability and the agent', async () => {
      const { store } = stage();
      await stage().submit('s', { assignedTo: 'ann' });
      await stage().run('s', DIE);
      const body = JSON.stringify({ id: 's', parameters: { n: 2 } });
      const answer = await store.redrive({ id: 's', body, capability: 'test', assignedTo: null });
      expect(answer).toMatchObject({ outcome: 'redriven', ready: [{ body, capability: 'test' }] });
      const task = await store.find('s');
      expect(task).toMatchObject({ capability: 'test', parameters: { n: 2 } });
      expect(task?.assigned_to).toBeUndefined();
    });

    it('invalidates earlier messages, which may carry a different payload', async () => {
      const { store } = stage();
      const claim = (deaths?: number) =>
        store.claim({ id: 's', holder: 'ann-1', redelivered: false, ...(deaths === undefined ? {} : { deaths }) });
      await stage().submit('s');
      await stage().run('s', DIE);
      const answer = await store.redrive({ id: 's', body: '{"id":"s"}' });
      expect(answer).toMatchObject({ ready: [{ deaths: 1 }] });
      expect(await claim(0)).toEqual({ outcome: 'obsolete', state: 'ready' });
      expect(await claim(1)).toMatchObject({ outcome: 'granted' });
    });

    it.each(['started', 'finished', 5000] as const)('needs its unique key, held until %s', async (until) => {
      const { store, world } = stage();
      const unique = { digest: 'account', until };
      await stage().submit('old', { unique });
      await stage().run('old', DIE);
      world.pass(5000);
      await stage().submit('new', { unique });
      expect(await store.redrive({ id: 'old', unique })).toEqual({ outcome: 'deduplicated', id: 'new' });
      expect(await stage().status('old')).toBe('dead attempts_exhausted');
      await stage().run('new', DIE);
      world.pass(5000);
      expect(await store.redrive({ id: 'old', unique })).toMatchObject({ outcome: 'redriven' });
      expect(await store.redrive({ id: 'new', unique })).toEqual({ outcome: 'deduplicated', id: 'old' });
    });

    it('does not start a task before its start time', async () => {
      const { store, world } = stage();
      await stage().submit('s', { notBefore: world.now() + 5000 });
      await store.cancel('s', { state: 'dead', reason: 'deadline' });
      expect(await store.redrive({ id: 's' })).toEqual({ outcome: 'redriven', ready: [] });
      expect(await stage().status('s')).toBe('scheduled');
    });

    it('removes an expired deadline, and keeps a future deadline', async () => {
      const { store, world } = stage();
      const now = world.now();
      await stage().submit('past', { deadlineAt: now + 100 });
      await stage().submit('later', { deadlineAt: now + 5000 });
      await stage().run('past', DIE);
      await stage().run('later', DIE);
      world.pass(1000);
      for (const id of ['past', 'later']) await store.redrive({ id });
      expect(await store.overdue(0, 10)).toEqual([]);
      expect((await store.find('past'))?.deadline_at).toBeUndefined();
      // The claim returns the current values, regardless of the message.
      expect((await stage().claim('past')).deadlineAt).toBeUndefined();
      expect((await stage().claim('later')).deadlineAt).toBe(now + 5000);
      world.pass(5000);
      expect(await store.overdue(0, 10)).toMatchObject([{ id: 'later', cause: 'deadline' }]);
    });

    describe('of a task that died while waiting', () => {
      const LATE = { state: 'dead', reason: 'deadline' } as const;

      it('makes it wait for approval again', async () => {
        const { store, world } = stage();
        await stage().submit('s', { requiresApproval: true, deadlineAt: world.now() + 10 });
        world.pass(20);
        await store.cancel('s', LATE);
        expect(await store.redrive({ id: 's', death: 1 })).toEqual({ outcome: 'redriven', ready: [] });
        expect(await store.find('s')).toMatchObject({ status: 'blocked', waiting_for: ['#approval'] });
        expect(ready((await store.approve('s')).ready)).toEqual(['s']);
      });

      it('makes it wait for its unfinished dependencies', async () => {
        const { store } = stage();
        await stage().submitRun(['a', 'b', 'join after a b']);
        await store.cancel('r.join', LATE);
        await stage().complete('r.a');
        expect(await store.redrive({ id: 'r.join', death: 1 })).toEqual({ outcome: 'redriven', ready: [] });
        expect(await store.find('r.join')).toMatchObject({ status: 'blocked', waiting_for: ['b'] });
        expect(await stage().run('r.b')).toEqual(['r.join']);
        await stage().complete('r.join');
        expect(await store.findRun('r')).toMatchObject({ status: 'completed', done: 3, failed: 0 });
      });

      it('makes it ready if its dependencies have since completed', async () => {
        const { store } = stage();
        await stage().submitRun(['a', 'b after a']);
        await store.cancel('r.b', LATE);
        await stage().complete('r.a');
        expect(await store.redrive({ id: 'r.b' })).toMatchObject({ outcome: 'redriven', ready: [{ id: 'r.b' }] });
      });

      it("is rejected while a dependency is dead, and is not triggered by that dependency's redrive", async () => {
        const { store } = stage();
        await stage().submitRun(['a', 'b after a']);
        await store.cancel('r.b', LATE);
        await stage().run('r.a', DIE);
        expect(await store.redrive({ id: 'r.b' })).toEqual({ outcome: 'fell' });
        await store.redrive({ id: 'r.a' });
        expect(await stage().status('r.b')).toBe('dead deadline');
        expect(await store.redrive({ id: 'r.b' })).toEqual({ outcome: 'redriven', ready: [] });
        expect(await stage().run('r.a')).toEqual(['r.b']);
      });
    });

    it('is rejected for a task that is not dead, failed through a dependency, or is unknown', async () => {
      const { store } = stage();
      await stage().submitRun(['a', 'b after a', 'c']);
      await stage().run('r.a', DIE);
      expect(await store.redrive({ id: 'r.b' })).toEqual({ outcome: 'fell' });
      expect(await store.redrive({ id: 'r.c' })).toEqual({ outcome: 'not_dead', state: 'ready' });
      expect(await store.redrive({ id: 'r.c', death: 1 })).toEqual({
        outcome: 'superseded',
        state: 'ready',
        deaths: 0,
      });
      expect(await store.redrive({ id: 'never' })).toEqual({ outcome: 'unknown' });
    });
  });
}

function testReviving(stage: () => Stage): void {
  const redriveWhole = async (id: string): Promise<void> => {
    while ((await stage().store.redrive({ id, death: 1 })).outcome === 'more');
  };

  describe('a dependent that failed with a dead task', () => {
    it('waits for it again and runs when it completes, with the run reopened', async () => {
      const { store } = stage();
      await stage().submitRun(['a', 'b after a', 'c after b:skip', 'd after c', 'e after a:continue']);
      await stage().run('r.a', DIE);
      await stage().complete('r.e');
      expect(await store.findRun('r')).toMatchObject({ status: 'failed', done: 5, failed: 4 });
      expect(await store.redrive({ id: 'r.a' })).toMatchObject({ outcome: 'redriven' });
      expect(await stage().statuses('r.a', 'r.b', 'r.c', 'r.d', 'r.e')).toEqual([
        'ready',
        'blocked',
        'blocked',
        'blocked',
        'completed',
      ]);
      expect(await store.findRun('r')).toMatchObject({ status: 'running', done: 1, failed: 0 });
      expect(await stage().run('r.a')).toEqual(['r.b']);
      await stage().complete('r.b', 'r.c', 'r.d');
      expect(await store.findRun('r')).toMatchObject({ status: 'completed', done: 5, failed: 0 });
    });

    it('stays failed while another dependency is still failed', async () => {
      const { store } = stage();
      await stage().submitRun(['a', 'b', 'c', 'join after a b c']);
      await stage().run('r.a', DIE);
      await stage().run('r.b', DIE);
      await store.redrive({ id: 'r.a' });
      expect(await stage().status('r.join')).toBe('dead dependency_failed');
      await stage().complete('r.a', 'r.c');
      await store.redrive({ id: 'r.b' });
      expect(await store.find('r.join')).toMatchObject({ status: 'blocked', waiting_for: ['b'] });
      expect(await stage().run('r.b')).toEqual(['r.join']);
    });

    it('fails again when the task dies again, and can be revived again', async () => {
      const { store } = stage();
      await stage().submitRun(['a', 'b after a']);
      for (let death = 1; death <= 3; death++) {
        await stage().run('r.a', DIE);
        expect(await stage().status('r.b')).toBe('dead dependency_failed');
        expect(await store.redrive({ id: 'r.a', death })).toMatchObject({ outcome: 'redriven' });
      }
      expect(await stage().run('r.a')).toEqual(['r.b']);
    });

    it('still waits for its approval', async () => {
      const { store } = stage();
      await stage().submitRun(['a']);
      await stage().append(['b after a']);
      await stage().submitTasks(
        'r',
        [aTask('r.held', { requiresApproval: true, dependencies: [{ key: 'a', rule: 'fail' }] })],
        'more',
        true,
      );
      await stage().run('r.a', DIE);
      await store.redrive({ id: 'r.a' });
      await stage().complete('r.a');
      expect(await store.find('r.held')).toMatchObject({ status: 'blocked', waiting_for: ['#approval'] });
      expect(ready((await store.approve('r.held')).ready)).toEqual(['r.held']);
    });

    it('keeps its own deadline while it waits again', async () => {
      const { store, world } = stage();
      const dependents = aRunOf('r', ['b after a'], { deadlineAt: world.now() + 5000 });
      await stage().submitTasks('r', [aTask('r.a'), ...dependents]);
      await stage().run('r.a', DIE);
      await store.redrive({ id: 'r.a' });
      world.pass(4999);
      expect(await store.overdue(0, 10)).toEqual([]);
      world.pass(1);
      expect(await store.overdue(0, 10)).toMatchObject([{ id: 'r.b', cause: 'deadline' }]);
    });

    it('is also revived if it was added after the failure', async () => {
      const { store } = stage();
      await stage().submitRun(['a']);
      await stage().run('r.a', DIE);
      await stage().append(['late after a']);
      expect(await stage().status('r.late')).toBe('dead dependency_failed');
      await store.redrive({ id: 'r.a' });
      expect(await stage().run('r.a')).toEqual(['r.late']);
    });

    it('is revived in batches, before the task itself is ready', async () => {
      const { store } = stage();
      const many = Array.from({ length: 700 }, (_, i) => `t${i} after a`);
      await stage().submitRun(['a', ...many, 'last after t0 t699']);
      await stage().run('r.a', DIE);
      await stage().releaseAll();
      const outcomes: string[] = [];
      for (let outcome = ''; outcome !== 'redriven'; outcomes.push(outcome)) {
        outcome = (await store.redrive({ id: 'r.a', death: 1 })).outcome;
        if (outcome === 'more') expect(await stage().status('r.a')).toBe('dead attempts_exhausted');
      }
      expect(outcomes).toEqual(['more', 'more', 'redriven']);
      expect(await stage().status('r.last')).toBe('blocked');
      expect(await store.findRun('r')).toMatchObject({ done: 0, failed: 0 });
    });

    it('fails again a minute after the redriving process dies between batches, and is revived by the next redrive', async () => {
      const { store, world } = stage();
      const many = Array.from({ length: 300 }, (_, i) => `t${i} after a`);
      await stage().submitRun(['a', ...many, 'last after t0']);
      await stage().run('r.a', DIE);
      await stage().releaseAll();
      expect(await store.redrive({ id: 'r.a', death: 1 })).toEqual({ outcome: 'more' });
      expect(await stage().statuses('r.t0', 'r.last')).toEqual(['blocked', 'dead dependency_failed']);
      // The failure is not propagated while the redrive may still continue.
      world.pass(59_999);
      expect(await stage().releaseAll()).toEqual({ ready: [], ended: [] });
      world.pass(1);
      await stage().releaseAll();
      expect(await stage().statuses('r.a', 'r.t0', 'r.t299', 'r.last')).toEqual([
        'dead attempts_exhausted',
        'dead dependency_failed',
        'dead dependency_failed',
        'dead dependency_failed',
      ]);
      expect(await store.findRun('r')).toMatchObject({ status: 'failed', done: 302, failed: 302 });
      await redriveWhole('r.a');
      expect((await stage().run('r.a')).length + (await stage().releaseAll()).ready.length).toBe(300);
      expect(await stage().run('r.t0')).toEqual(['r.last']);
    });

    it('stays failed if an intermediate task is cancelled during the redrive', async () => {
      const { store } = stage();
      const many = Array.from({ length: 300 }, (_, i) => `t${i} after b`);
      await stage().submitRun(['a', 'b after a', ...many]);
      await stage().run('r.a', DIE);
      await stage().releaseAll();
      expect(await store.redrive({ id: 'r.a', death: 1 })).toEqual({ outcome: 'more' });
      expect(await stage().status('r.b')).toBe('blocked');
      await store.cancel('r.b', CANCEL);
      await stage().releaseAll();
      await redriveWhole('r.a');
      await stage().releaseAll();
      const ends = await stage().statuses('r.b', 'r.t0', 'r.t299');
      expect(ends).toEqual([
        'cancelled cancelled_by_request',
        'cancelled dependency_cancelled',
        'dead dependency_failed',
      ]);
      await stage().run('r.a');
      expect(await store.findRun('r')).toMatchObject({ status: 'failed', done: 302 });
    });

    it('is no longer failed once the redrive has started', async () => {
      const { store, world } = stage();
      const many = Array.from({ length: 700 }, (_, i) => `t${i} after a`);
      await stage().submitRun(['a', ...many]);
      await stage().run('r.a', DIE);
      world.pass(1);
      // 500 dependents have failed by now; the rest are pending.
      expect((await store.release(250)).ended).toHaveLength(250);
      expect(await store.redrive({ id: 'r.a', death: 1 })).toEqual({ outcome: 'more' });
      expect(await store.release(250)).toMatchObject({ ended: [], more: false });
      await redriveWhole('r.a');
      expect(await stage().statuses('r.t0', 'r.t699')).toEqual(['blocked', 'blocked']);
      expect(await store.findRun('r')).toMatchObject({ done: 0, failed: 0 });
    });
  });
}

function testHistory(stage: () => Stage): void {
  describe('the attempt history', () => {
    it('records every failed or lost attempt with its error, and continues after a redrive', async () => {
      const { store, world } = stage();
      await stage().submit('s', { maxAttempts: 5 });
      const began = world.now();
      await stage().claim('s', 'ann-1');
      world.pass(40);
      await stage().settle('s', retry(1));
      world.pass(100);
      await store.release(10);
      await stage().claim('s', 'ben-1');
      await store.rescue('ben-1', 5, 10);
      await stage().run('s', DIE);
      await store.redrive({ id: 's' });
      await stage().run('s', DIE);
      const history = await store.history('s');
      expect(history.map(({ attempt, agent, error }) => [attempt, agent, error.code])).toEqual([
        [1, 'ann-1', 'HANDLER_FAILED'],
        [2, 'ben-1', 'AGENT_LOST'],
        [3, 'ann-1', 'HANDLER_FAILED'],
        [4, 'ann-1', 'HANDLER_FAILED'],
      ]);
      const iso = (ms: number): string => new Date(ms).toISOString();
      expect(history[0]).toEqual({
        attempt: 1,
        agent: 'ann-1',
        started_at: iso(began),
        ended_at: iso(began + 40),
        error: ERROR,
      });
    });

    it('keeps the last twenty attempts, and omits deferred attempts', async () => {
      const { store, world } = stage();
      await stage().submit('s', { maxAttempts: 100 });
      for (let i = 1; i <= 25; i++) {
        await stage().run('s', i === 3 ? { do: 'put_off', afterMs: 1, error: ERROR } : retry(1));
        world.pass(100);
        await store.release(10);
      }
      expect(await store.find('s')).toMatchObject({ attempt: 25, failed_attempts: 24 });
      expect((await store.history('s')).map(({ attempt }) => attempt)).toEqual(
        Array.from({ length: 20 }, (_, i) => i + 6),
      );
      expect(await store.history('never')).toEqual([]);
    });
  });
}
