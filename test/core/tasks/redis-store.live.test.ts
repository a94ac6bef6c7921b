// Runs the TaskStore contract tests on Redis, plus Redis-specific tests: large runs without any call that blocks Redis
// for 50 ms, concurrent processes, and partly submitted runs.

import { TASK } from '../../../src/core/policies/keys.js';
import { RedisDeadLetterStore } from '../../../src/core/queue/dead-letters/redis-store.js';
import type { ReadyTask } from '../../../src/core/queue/task/store-types.js';
import type { TaskStore } from '../../../src/core/stores.js';
import { type RedisUser, redisUsers } from '../../../src/modules/tenancy/server-users/redis-users.js';
import { eventually } from '../../support/eventually.js';
import { type LiveTasks, liveTasks } from '../../support/live-tasks.js';
import { describeOnRedis } from '../../support/store-server.js';
import {
  aContext,
  aRunOf,
  CANCEL,
  COMPLETE,
  DIE,
  RETENTION,
  ready,
  retry,
  Stage,
  type TaskStoreWorld,
} from '../../support/task-stage.js';
import { testTaskStore } from './store.suite.js';

async function liveWorld(): Promise<TaskStoreWorld & { live: LiveTasks }> {
  const live = await liveTasks({ retentionMs: RETENTION });
  return {
    live,
    store: live.store,
    another: live.another,
    now: () => live.clock.now(),
    pass: (ms) => live.clock.advance(ms),
    register: live.register,
    stored: live.storedKeys,
    close: live.close,
  };
}

testTaskStore(liveWorld);

/** The most commands that a script may run: a batch has up to 500 tasks, at no more than 20 commands each. */
const MAX_CALLS = 10_000;
/** Enough tasks that an unbatched script would exceed the limit: scripts run at least seven commands per task. */
const SIZE = 3000;
const keys = (count: number): string[] => Array.from({ length: count }, (_, i) => `t${i}`);
const accepted = { outcome: 'accepted' };

describeOnRedis('the task store on a real Redis', () => {
  let stage: Stage;
  let live: LiveTasks;
  beforeEach(async () => {
    const world = await liveWorld();
    live = world.live;
    stage = new Stage(world);
  });
  afterEach(() => stage.world.close());

  it('grants each task to one of two processes, and each dependent to one of two concurrent settlements', async () => {
    const other = await live.another();
    const lines = keys(300).flatMap((key) => [key, `${key}x`, `${key}j after ${key} ${key}x`]);
    await stage.submitRun(lines);
    const released: string[] = [];
    const work = async (store: typeof other, holder: string, ids: readonly string[]): Promise<void> => {
      await Promise.all(
        ids.map(async (id) => {
          const claim = await store.claim({ id, holder, redelivered: false });
          if (claim.outcome !== 'granted') return;
          released.push(...ready((await store.settle({ id, token: claim.token, holder, verdict: COMPLETE })).ready));
        }),
      );
    };
    const ids = keys(300).flatMap((key) => [`r.${key}`, `r.${key}x`]);
    await Promise.all([work(live.store, 'ann-1', ids), work(other, 'ben-1', [...ids].reverse())]);
    expect(released.sort()).toEqual(
      keys(300)
        .map((key) => `r.${key}j`)
        .sort(),
    );
    expect(await live.store.findRun('r')).toMatchObject({ done: 600 });
  });

  it('does not count a run as active if the previous version ended it without updating the index', async () => {
    const { redis, keys } = live;
    await stage.submitRun(['a']);
    await stage.submitRun(['a'], { run: 'q' });
    await stage.complete('r.a');
    await redis.hset(keys.underway, 'r', '');
    expect(await live.store.underway()).toEqual(new Map([['', 1]]));
    stage.world.pass(RETENTION);
    await live.store.expire(9);
    expect(await redis.hkeys(keys.underway)).toEqual(['q']);
    // Also a run that the previous version has deleted.
    await redis.hset(keys.underway, 'r', '');
    expect(await live.store.underway()).toEqual(new Map([['', 1]]));
  });

  it('finds approvals that an earlier version did not list', async () => {
    const { redis, keys, store } = live;
    const approval = { requiresApproval: true };
    await stage.submit('alone', approval);
    await stage.submitTasks('r', [...aRunOf('r', ['a']), ...aRunOf('r', ['b after a'], approval)]);
    await stage.submit('handler');
    await stage.run('handler', { do: 'suspend', for: ['#approval:ship'] });
    await stage.submit('over', approval);
    await store.cancel('over', CANCEL);
    const found = (await store.approvals(10)).tasks;
    expect(found.map(({ id }) => id).sort()).toEqual(['alone', 'handler']);
    await redis.del(keys.approvals);
    for (const id of ['alone', 'r.b', 'handler']) await redis.hdel(keys.task(id), TASK.approval.stored);
    const signal = new AbortController().signal;
    expect(await store.completeIndexes(signal)).toBe(2);
    expect((await store.approvals(10)).tasks).toEqual(found);
    expect(await store.completeIndexes(signal)).toBe(0);
    await stage.complete('r.a');
    expect((await store.approvals(10)).tasks.map(({ id }) => id)).toContain('r.b');
  });

  it('lets the Redis user of an agent retire a dead task and record a success', async () => {
    const { redis, keys } = live;
    const [{ name, rules }] = redisUsers(keys.prefix, {
      agents: [{ id: 'ann', pool: false, kind: 'full', capabilities: [] }],
      users: [],
    }) as [RedisUser];
    await stage.submit('s');
    await stage.run('s', DIE);
    await redis.call('ACL', 'SETUSER', name, 'reset', 'on', '>secret', ...rules);
    const own = redis.duplicate({ username: name, password: 'secret' });
    try {
      expect(await (await live.over(own)).retire('s', 'w')).toEqual({ outcome: 'retired' });
      const success = { capability: 'c', at: '2026-01-01T00:00:00.000Z', agent: 'ann', schema: 's' };
      await new RedisDeadLetterStore(own, keys).recordSuccess(success);
      expect(await redis.hkeys(keys.successes)).toEqual(['c']);
    } finally {
      own.disconnect();
      await redis.call('ACL', 'DELUSER', name);
    }
  });

  it('keeps the settlements in a batch that precede a failing one', async () => {
    const { redis, keys, store } = live;
    await stage.submitRun(['a', 'b', 'c']);
    const ids = ['r.a', 'r.b', 'r.c'];
    for (const id of ids) await stage.claim(id);
    const settle = () => Promise.allSettled(ids.map((id) => stage.settle(id, id === 'r.c' ? DIE : COMPLETE)));
    const notices: unknown[] = [];
    const off = await store.onNotice('client-1', (notice) => notices.push(notice));
    // Redis cannot append the failed attempt to this value.
    await redis.set(keys.history('r.c'), 'no list');
    for (const answer of await settle())
      expect(answer).toMatchObject({ reason: { message: expect.stringContaining('settle: WRONGTYPE') } });
    expect(await store.findRun('r')).toMatchObject({ done: 2 });
    expect(await store.held('ann-1')).toEqual(['r.c']);
    await eventually(
      () => Promise.resolve(notices),
      (all) => all.length === 2,
    );
    await off();
    await redis.del(keys.history('r.c'));
    const again = (await settle()).map((answer) => answer.status === 'fulfilled' && answer.value.outcome);
    expect(again).toEqual(['stale', 'stale', 'settled']);
    expect(await store.findRun('r')).toMatchObject({ status: 'failed', done: 3 });
  });

  it('keeps the submissions in a batch that precede a failing one', async () => {
    const { redis, keys } = live;
    // Redis refuses to write the fields of this task.
    await redis.set(keys.task('second'), 'no hash');
    await Promise.allSettled(['first', 'second'].map((id) => stage.submit(id)));
    expect(await redis.zrange(keys.runs, '0', '-1')).toContain('first');
  });

  it('leaves a task ready if its claim or pick is denied because the Redis user belongs to another agent', async () => {
    const { redis, keys, store } = live;
    const [{ name, rules }] = redisUsers(keys.prefix, {
      agents: [{ id: 'ann', pool: false, kind: 'full', capabilities: [] }],
      users: [],
    }) as [RedisUser];
    await redis.call('ACL', 'SETUSER', name, 'reset', 'on', '>secret', ...rules);
    const own = redis.duplicate({ username: name, password: 'secret' });
    try {
      await stage.submit('s');
      await stage.submit('late');
      await stage.run('late', retry(1000));
      stage.world.pass(1000);
      await store.release(10);
      const ben = await live.over(own);
      for (const id of ['s', 'late'])
        await expect(ben.claim({ id, holder: 'ben-k3j9x2', redelivered: false })).rejects.toMatchObject({
          code: 'STORE_UNAVAILABLE',
        });
      const request = { agent: 'ben', kind: 'started', priority: 2, capabilities: ['build'] } as const;
      await expect(ben.pick({ ...request, holder: 'ben-k3j9x2' })).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
      expect((await store.pick({ ...request, holder: 'ben-k3j9x2' })).task?.id).toBe('late');
      expect(await store.claim({ id: 's', holder: 'ann-1', redelivered: false })).toMatchObject({
        outcome: 'granted',
        attempt: 1,
      });
    } finally {
      own.disconnect();
      await redis.call('ACL', 'DELUSER', name);
    }
  });

  describe('between two calls of a submission', () => {
    // The script is cached by now, so calls execute in the order sent.
    beforeEach(() => stage.submitRun(['a'], { run: 'warm' }));
    /**
     * More tasks than fit in one call. The first call is in flight when this returns, and the rest follow its response.
     */
    const begin = () => stage.submitRun(['a', 'b after a', ...keys(1200), 'z after a t0']);

    it('is busy for a second submitter, and a duplicate once complete', async () => {
      const submitted = begin();
      const [again, added, run] = await Promise.all([
        stage.submitRun(['a']),
        stage.append(['y']),
        live.store.findRun('r'),
      ]);
      expect([again, added]).toEqual([{ outcome: 'busy' }, { outcome: 'busy' }]);
      expect(run).toMatchObject({ status: 'open', total: 1203 });
      expect(await submitted).toMatchObject(accepted);
      expect(await stage.submitRun(['a'])).toEqual({ outcome: 'duplicate' });
    });

    it('has no tasks yet that could be cancelled, approved or claimed', async () => {
      const submitted = begin();
      const [cancelled, approved, claimed] = await Promise.all([
        live.store.cancel('r.a', CANCEL),
        live.store.approve('r.a'),
        live.store.claim({ id: 'r.a', holder: 'ann-1', redelivered: false }),
      ]);
      expect(cancelled).toMatchObject({ outcome: 'unknown' });
      expect(approved).toMatchObject({ outcome: 'unknown' });
      expect(claimed).toEqual({ outcome: 'obsolete', state: 'blocked' });
      await submitted;
      expect(await stage.run('r.a')).toEqual(['r.b']);
      await stage.claim('r.t0');
      expect(ready((await stage.settle('r.t0', COMPLETE)).ready)).toEqual(['r.z']);
    });

    it('is not sealed if Redis rejected a chunk, and is reported as accepted when resubmitted', async () => {
      const redis = await live.connect('refused');
      const other = await live.over(redis);
      const connection: { evalsha(...args: unknown[]): Promise<unknown> } = redis;
      const evalsha = connection.evalsha.bind(redis);
      let calls = 0;
      // Simulates Redis having memory for a small chunk but not a large one.
      connection.evalsha = (...args) => {
        calls += 1;
        return calls === 2 ? Promise.reject(new Error('OOM command not allowed')) : evalsha(...args);
      };
      const refused = new Stage({ ...stage.world, store: other });
      const tasks = aRunOf('r', keys(1600));
      await expect(refused.submitTasks('r', tasks)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
      expect(calls).toBeGreaterThan(1);
      expect(await live.store.findRun('r')).toMatchObject({ status: 'open' });
      expect(await stage.submitTasks('r', tasks)).toEqual({ outcome: 'busy' });
    });

    it('is deleted completely when its submitter is gone', async () => {
      const before = await live.storedKeys();
      const connection = await live.connect('gone');
      const gone = new Stage({ ...stage.world, store: await live.over(connection) });
      const cut = gone.submitTasks('r', aRunOf('r', keys(10_000), { deadlineAt: 1 })).catch((error) => error);
      await eventually(
        () => live.store.findRun('r'),
        (run) => run !== undefined,
        { everyMs: 1 },
      );
      connection.disconnect();
      expect(await cut).toMatchObject({ code: 'STORE_UNAVAILABLE' });
      expect(await live.store.findRun('r')).toMatchObject({ status: 'open' });
      // Past its deadline but not yet accepted, so nothing may end it.
      expect(await live.store.overdue(0, 10)).toEqual([]);
      stage.world.pass(600_000);
      for (let deleted = 1; deleted > 0;) deleted = await live.store.expire(500);
      expect(await live.storedKeys()).toEqual(before);
      expect(await stage.submitRun(['a'])).toMatchObject(accepted);
    });
  });

  it("treats any copy as the bus-only agent's own if the granting version did not record the copy", async () => {
    const again = { id: 's', holder: 'ben-1', redelivered: true, attempt: 2, copy: 0 };
    const begin = (attempt: number) =>
      live.store.claim({ id: 's', holder: 'bus:cat', redelivered: false, attempt, copy: 0 });
    await stage.submit('s');
    await begin(1);
    const task = live.keys.task('s');
    const noted = (await live.redis.hget(task, 'mb')) ?? '';
    await live.store.rescue('bus:cat', 5, 10);
    await begin(7);
    expect(await live.store.claim(again)).toEqual({ outcome: 'held', by: 'bus:cat' });
    // Left over from an earlier attempt.
    await live.redis.hset(task, 'mb', noted);
    expect(await live.store.claim(again)).toMatchObject({ outcome: 'granted' });
  });

  it('keeps a task adopted from a message out of the run that its id names', async () => {
    await stage.submit('r.a', {}, 'adopted');
    await stage.claim('r.a');
    await stage.submitTasks('r', aRunOf('r', ['a', 'b after a']));
    expect(await stage.settle('r.a', COMPLETE)).toMatchObject({ outcome: 'stale' });
    await stage.submit('r.x', {}, 'adopted');
    await stage.complete('r.x', 'r.a');
    expect(await live.store.findRun('r')).toMatchObject({ status: 'running', total: 2, done: 1 });
  });

  it('reports the store as unavailable for every call', async () => {
    const connection = await live.connect('closed');
    const other = await live.over(connection);
    connection.disconnect();
    const calls: Promise<unknown>[] = [
      other.submit(aRunOf('r', ['a'])[0]!, aContext(), 'd'),
      other.claim({ id: 's', holder: 'ann-1', redelivered: false }),
      other.due(1),
      other.find('s'),
      other.findRun('s'),
      other.list({ limit: 1 }),
      other.counts(),
      other.readyTasks(1),
      other.runTasks('s'),
      other.dependencies('s'),
      other.overdue(0, 1),
      other.body('s'),
      other.token('s', 'ann-1'),
    ];
    const answers = await Promise.allSettled(calls);
    const codes = answers.map((answer) => answer.status === 'rejected' && answer.reason.code);
    expect(codes).toEqual(Array(calls.length).fill('STORE_UNAVAILABLE'));
  });

  describe('with runs of thousands of tasks', () => {
    /** Measures each script by the server's command count, which does not depend on machine speed or load. */
    const longest = { calls: 0, script: '' };
    async function measured(): Promise<TaskStore> {
      const redis = await live.connect('measured');
      const evalsha = async (...args: [string, number, ...(string | number | Buffer)[]]): Promise<unknown> => {
        // In one transaction: Redis may serve other clients between the parts of a long pipeline.
        const transaction = redis
          .multi()
          .info('stats')
          .evalsha(...args)
          .info('stats');
        const [before, reply, after] = (await transaction.exec())!;
        if (reply![0] !== null) throw reply![0];
        const calls = commandsRun(after![1] as string) - commandsRun(before![1] as string);
        if (calls > longest.calls) Object.assign(longest, { calls, script: args.slice(0, 12).join(' ') });
        return reply![1];
      };
      return live.over(Object.assign(Object.create(redis), { evalsha }));
    }
    beforeEach(async () => {
      Object.assign(longest, { calls: 0, script: '' });
      stage = new Stage({ ...stage.world, store: await measured() });
    });
    afterEach(() => {
      if (longest.calls > MAX_CALLS) throw new Error(`${longest.calls} commands in one script: ${longest.script}`);
    });

    it('completes a chain in which each task releases the next', async () => {
      const lines = keys(SIZE).map((key, i) => (i === 0 ? key : `${key} after t${i - 1}`));
      expect(await stage.submitRun(lines)).toMatchObject(accepted);
      await live.register('ann-1');
      const capabilities = [{ name: 'build', slots: 1, urgent: 1 }];
      await stage.store.setOpenings({ instance: 'ann-1', capabilities });
      let grant = await stage.claim('r.t0');
      let done = 0;
      for (;;) {
        const { id, token } = grant;
        const settlement = { id, token, holder: 'ann-1', verdict: COMPLETE, assigns: true };
        const answer = await stage.store.settle(settlement);
        done += 1;
        if (answer.ready.length === 0) break;
        grant = answer.ready[0]!.assigned!.grant;
      }
      expect(done).toBe(SIZE);
      expect(await stage.store.findRun('r')).toMatchObject({ status: 'completed', done: SIZE });
    }, 120_000);

    it('fans out and in, releasing each task once with two concurrent stores', async () => {
      const middle = keys(SIZE);
      const lines = ['root', ...middle.map((key) => `${key} after root`), `join after ${middle.join(' ')}`];
      expect(await stage.submitRun(lines)).toMatchObject(accepted);
      const released: string[] = [];
      const note = (tasks: readonly ReadyTask[]) => released.push(...ready(tasks));
      await stage.claim('r.root');
      note((await stage.settle('r.root', COMPLETE)).ready);
      const stores = [stage.store, await measured()];
      await Promise.all(
        stores.map(async (store) => {
          for (let more = true; more;) {
            const answer = await store.release(500);
            note(answer.ready);
            more = answer.more;
          }
        }),
      );
      expect(released.sort()).toEqual(middle.map((key) => `r.${key}`).sort());

      released.length = 0;
      for (let from = 0; from < SIZE; from += 200) {
        await Promise.all(
          middle.slice(from, from + 200).map(async (key, i) => {
            const [store, holder, id] = [stores[i % 2]!, `h-${i % 2}`, `r.${key}`];
            const claim = await store.claim({ id, holder, redelivered: false });
            if (claim.outcome !== 'granted') throw new Error(`${id} is ${claim.outcome}`);
            note((await store.settle({ id, token: claim.token, holder, verdict: COMPLETE })).ready);
          }),
        );
      }
      expect(released).toEqual(['r.join']);
    }, 120_000);

    it('propagates a failure to thousands of dependents, chained and parallel', async () => {
      const chain = keys(SIZE).map((key, i) => (i === 0 ? key : `${key} after t${i - 1}`));
      const wide = keys(SIZE).map((key) => `w${key} after t0:skip`);
      expect(await stage.submitRun([...chain, ...wide])).toMatchObject(accepted);
      await stage.claim('r.t0');
      const answer = await stage.settle('r.t0', DIE);
      expect(answer).toMatchObject({ more: true });
      const rest = await stage.releaseAll();
      const ended = [...ready(answer.ended), ...rest.ended];
      expect(ended).toHaveLength(2 * SIZE - 1);
      expect(new Set(ended).size).toBe(2 * SIZE - 1);
      expect(await stage.statuses('r.t2999', 'r.wt2999')).toEqual([
        'dead dependency_failed',
        'cancelled dependency_skipped',
      ]);
      // A redrive revives all of them in batches; then they fail again.
      while ((await stage.store.redrive({ id: 'r.t0', death: 1 })).outcome === 'more');
      expect(await stage.statuses('r.t0', 'r.t2999', 'r.wt2999')).toEqual(['ready', 'blocked', 'blocked']);
      expect(await stage.store.findRun('r')).toMatchObject({ status: 'running', done: 0, failed: 0 });
      await stage.run('r.t0', DIE);
      await stage.releaseAll();
      await stage.store.markDeadLettersPublished([{ id: 'r.t0', death: 2 }]);
      // While an unrelated dead letter is pending, every task is checked for one before any is deleted, over several
      // calls.
      await stage.submit('other');
      await stage.run('other', DIE);
      stage.world.pass(RETENTION);
      expect(await stage.store.expire(500)).toBe(500);
      expect(await stage.statuses('r.t0', 'other')).toEqual(Array(2).fill('dead attempts_exhausted'));
      for (let deleted = 500; deleted === 500;) deleted = await stage.store.expire(500);
      expect(await stage.statuses('r.t0', 'other')).toEqual(['unknown', 'dead attempts_exhausted']);
      await stage.store.markDeadLettersPublished([{ id: 'other', death: 1 }]);
      stage.world.pass(60_000);
      expect(await stage.store.expire(500)).toBe(1);
      expect(await live.storedKeys()).toEqual([]);
    }, 120_000);
  });
});

/** How many commands the server has run so far, in scripts and outside. */
function commandsRun(info: string): number {
  return Number(/^total_commands_processed:(\d+)/m.exec(info)![1]);
}
