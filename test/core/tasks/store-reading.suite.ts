// TaskStore contract tests for observers: outcomes are delivered once to their listeners, and all state can be read.
import type { RunCursor, TaskCursor } from '../../../src/core/queue/task/lookup.js';
import { PAGE_BYTES, type PageFilter, type RunFilter } from '../../../src/core/tasks/queries/store.js';
import { aContext, aRunOf, CANCEL, DIE, ready, retry, type Stage } from '../../support/task-stage.js';

const RECHECK_MS = 600_000;

export function testTaskReading(stage: () => Stage): void {
  testWatching(stage);
  testReading(stage);
  testTracedEnds(stage);
}

function testTracedEnds(stage: () => Stage): void {
  describe('the traced end', () => {
    it('of a task names the first task of its run, and its dependencies', async () => {
      await stage().submitRun(['a', 'b', 'c after a b']);
      expect(await stage().store.traceEnd('r.c', 'task')).toMatchObject({
        first: { id: 'r.a' },
        dependencies: [{ id: 'r.a' }, { id: 'r.b' }],
      });
    });

    it('is remembered until the next one, unless the task is not stored', async () => {
      await stage().submit('a');
      const previous = async (id: string, at?: number) => (await stage().store.traceEnd(id, 'task', at)).previous;
      expect([await previous('a', 5), await previous('a'), await previous('a', 9)]).toEqual([undefined, 5, 5]);
      expect([await previous('unknown', 5), await previous('unknown')]).toEqual([undefined, undefined]);
    });
  });
}

function testWatching(stage: () => Stage): void {
  describe('waiting for an outcome', () => {
    it('notifies the owner of each task and of the run', async () => {
      const owner = await stage().listen('client-1');
      const other = await stage().listen('client-2');
      await stage().submitRun(['a', 'b after a']);
      await stage().run('r.a', DIE);
      expect(await owner.hear(3)).toEqual([
        {
          kind: 'ended',
          id: 'r.a',
          status: 'dead',
          reason: 'attempts_exhausted',
          attempt: 1,
          agent: 'ann-1',
          error: expect.anything(),
        },
        { kind: 'ended', id: 'r.b', status: 'dead', reason: 'dependency_failed', attempt: 0, error: expect.anything() },
        { kind: 'run_ended', run: 'r', status: 'failed' },
      ]);
      expect(other.heard).toEqual([]);
    });

    it('notifies a watcher once, across processes', async () => {
      const another = await stage().world.another();
      const listener = await stage().listen('client-2');
      expect(await another.watch('s', 'client-2')).toBe('unknown');
      await stage().submit('s');
      expect(await another.watch('s', 'client-2')).toBe('pending');
      expect(await another.watch('s', 'client-2')).toBe('pending');
      await stage().complete('s');
      await stage().submit('t');
      await another.watch('t', 'client-2');
      await stage().complete('t');
      expect((await listener.hear(2)).map((notice) => 'id' in notice && notice.id)).toEqual(['s', 't']);
    });

    it('responds immediately for a finished task', async () => {
      const { store } = stage();
      await stage().submitRun(['a', 'b']);
      expect(await store.watch('r', 'client-2')).toBe('pending');
      const listener = await stage().listen('client-2');
      await stage().complete('r.a', 'r.b');
      expect(await store.watch('r', 'client-2')).toEqual({ run: 'r', status: 'completed' });
      expect(await store.watch('r.a', 'client-2')).toMatchObject({ id: 'r.a', output: { ok: true } });
      expect(await listener.hear(1)).toEqual([{ kind: 'run_ended', run: 'r', status: 'completed' }]);
    });

    it('omits a large output, which must be fetched', async () => {
      const owner = await stage().listen('client-1');
      const output = JSON.stringify('ü'.repeat(9000));
      await stage().submit('s');
      await stage().run('s', { do: 'complete', output });
      expect(await owner.hear(1)).toEqual([
        { kind: 'ended', id: 's', status: 'completed', attempt: 1, agent: 'ann-1', fetch: true },
      ]);
      expect(await stage().store.watch('s', 'client-1')).toHaveProperty('output', JSON.parse(output));
    });

    it('keeps the reference to a result apart from the result', async () => {
      const owner = await stage().listen('client-1');
      const ref = { blob: 'store/s/name', size: 5, sha256: 'ab' };
      await stage().submit('s');
      await stage().run('s', { do: 'complete', output: JSON.stringify(ref), isBlob: true });
      expect(await owner.hear(1)).toEqual([
        { kind: 'ended', id: 's', status: 'completed', attempt: 1, agent: 'ann-1', output_blob: ref },
      ]);
      const { result, result_blob } = (await stage().store.find('s'))!;
      expect([result, result_blob]).toEqual([undefined, ref]);
    });

    it('notifies the agent whose task is cancelled', async () => {
      const agent = await stage().listen('ann-1');
      await stage().submit('s');
      await stage().claim('s');
      await stage().store.cancel('s', CANCEL);
      expect(await agent.hear(1)).toEqual([{ kind: 'cancel', id: 's', reason: 'cancelled_by_request' }]);
    });

    it('does not notify a listener that unsubscribed', async () => {
      const [kept, gone] = [await stage().listen('client-1'), await stage().listen('client-1')];
      gone.cancel();
      await stage().submit('s');
      await stage().complete('s');
      await kept.hear(1);
      expect(gone.heard).toEqual([]);
    });
  });
}

function testReading(stage: () => Stage): void {
  describe('reading', () => {
    it('returns a task as it was submitted', async () => {
      const { store, world } = stage();
      await stage().submitRun(['a', 'b after a:skip']);
      const now = new Date(world.now()).toISOString();
      const traceparent = `00-${'ab'.repeat(16)}-${'cd'.repeat(8)}-01`;
      const common = { run: 'r', capability: 'build', priority: 'P2', attempt: 0, max_attempts: 3, failed_attempts: 0 };
      expect(await store.find('r.a')).toEqual({
        ...common,
        id: 'r.a',
        key: 'a',
        status: 'ready',
        lost_attempts: 0,
        waiting_for: [],
        after: [],
        parameters: { n: 1 },
        submitted_at: now,
        ready_at: now,
        traceparent,
      });
      expect(await store.find('r.b')).toMatchObject({ waiting_for: ['a'], after: [{ task: 'a', on_failure: 'skip' }] });
      expect(await store.body('r.a')).toBe('{"id":"r.a","parameters":{"n":1}}');
      expect(await store.find('never')).toBeUndefined();
      expect(await store.body('never')).toBeUndefined();
      expect(await store.findRun('never')).toBeUndefined();
      expect(await store.runTasks('never')).toEqual([]);
    });

    it('treats a standalone task as a run of one task', async () => {
      await stage().submit('s');
      expect(await stage().store.findRun('s')).toMatchObject({ status: 'running', total: 1, done: 0 });
      await stage().run('s', DIE);
      expect(await stage().store.findRun('s')).toMatchObject({ status: 'failed', total: 1, done: 1, failed: 1 });
      expect(await stage().store.runTasks('s')).toEqual(['s']);
    });

    it('lists runs, the newest first, by status and label', async () => {
      const { store, world } = stage();
      await stage().submitRun(['a', 'b']);
      world.pass(1);
      // Two with the same timestamp.
      for (const id of ['s', 't']) await stage().submit(id, { capability: 'test' });
      world.pass(1);
      await store.submitRun(
        { run: 'q', tasks: aRunOf('q', ['a']), labels: { team: 'web' }, digest: 'd', append: false },
        aContext({ root: 'q' }),
      );
      await stage().run('q.a', DIE);
      await stage().complete('s');
      const ids = async (filter: Omit<RunFilter, 'limit'>, limit = 10): Promise<string[]> => {
        const found: string[] = [];
        let from: RunCursor | undefined;
        do {
          const page = await store.runs({ ...filter, limit }, from);
          found.push(...page.runs.map(({ run }) => run.id));
          from = page.next;
        } while (from !== undefined);
        return found;
      };
      expect(await ids({})).toEqual(['q', 't', 's', 'r']);
      expect(await ids({}, 1)).toEqual(['q', 't', 's', 'r']);
      expect(await ids({ alone: false })).toEqual(['q', 'r']);
      expect(await ids({ states: ['failed', 'completed'] })).toEqual(['q', 's']);
      expect(await ids({ labels: { team: 'core' } })).toEqual(['r']);
      expect(await ids({ labels: { team: null } })).toEqual(['q', 'r']);
      expect(await ids({ labels: { toString: null } })).toEqual([]);
      const { runs } = await store.runs({ limit: 2 });
      expect(runs).toMatchObject([
        { run: { total: 1, failed: 1 } },
        { run: { total: 1, done: 0 }, capability: 'test' },
      ]);
    });

    it('counts the tasks of a run by capability and state', async () => {
      const { store } = stage();
      await stage().submitTasks('r', [
        ...aRunOf('r', ['a', 'b', 'c after a']),
        ...aRunOf('r', ['d'], { capability: 'test' }),
      ]);
      await store.dispatched([{ id: 'r.b', priority: 2 }], RECHECK_MS);
      await stage().run('r.d', DIE);
      const sorted = async (run: string) =>
        [...(await store.countTasks(run))].sort((x, y) => (x.status < y.status ? -1 : 1));
      expect(await sorted('r')).toEqual([
        { capability: 'build', status: 'blocked', tasks: 1 },
        { capability: 'test', status: 'dead', tasks: 1 },
        { capability: 'build', status: 'dispatched', tasks: 1 },
        { capability: 'build', status: 'ready', tasks: 1 },
      ]);
      await stage().submit('s');
      expect(await sorted('s')).toEqual([{ capability: 'build', status: 'ready', tasks: 1 }]);
      expect(await sorted('never')).toEqual([]);
    });

    it('pages newest run first, without gaps or repeats while tasks change', async () => {
      const { store, world } = stage();
      await stage().submit('s');
      world.pass(1);
      await stage().submitRun(['a', 'b', 'c after a', 'd']);
      // Two runs with the same timestamp.
      await stage().submit('t');
      await stage().submit('u', { capability: 'test' });
      const read = async (
        filter: { states?: string[]; capability?: string; run?: string },
        between = async () => {},
      ) => {
        const pages: string[][] = [];
        let from: Parameters<typeof store.page>[1];
        do {
          const { tasks, next } = await store.page({ ...filter, limit: 2 }, from);
          pages.push(tasks.map(({ id }) => id));
          from = next;
          await between();
        } while (from !== undefined && pages.length < 10);
        return pages.flat();
      };
      expect(await read({})).toEqual(['u', 't', 'r.a', 'r.b', 'r.c', 'r.d', 's']);
      expect(await read({ run: 'r' })).toEqual(['r.a', 'r.b', 'r.c', 'r.d']);
      expect(await read({ capability: 'build', states: ['ready'] })).toEqual(['t', 'r.a', 'r.b', 'r.d', 's']);
      let n = 0;
      const busy = async (): Promise<void> => {
        n += 1;
        world.pass(1);
        await stage().submit(`later-${n}`);
        if (n === 1) await stage().complete('u');
        if (n === 2) await stage().complete('r.b');
      };
      expect(await read({}, busy)).toEqual(['u', 't', 'r.a', 'r.b', 'r.c', 'r.d', 's']);
      expect(await store.page({ limit: 2, run: 'never' })).toEqual({ tasks: [] });
    });

    it('finds tasks by time, agent and text', async () => {
      const { store, world } = stage();
      await stage().submit('old');
      world.pass(1000);
      const since = world.now();
      await stage().submitRun(['build', 'deploy after build']);
      await stage().run('r.build', { do: 'die', reason: 'timeout', error: { code: 'X', message: 'the DISK is full' } });
      await stage().submit('again', { capability: 'test' });
      await stage().run('again', retry(60_000));
      world.pass(1000);
      await stage().submit('new');
      await stage().claim('new', 'ben-k3j9x2');
      const ids = async (filter: Omit<PageFilter, 'limit'>): Promise<string[]> =>
        (await store.page({ ...filter, limit: 10 })).tasks.map(({ id }) => id);
      expect(await ids({ since })).toEqual(['new', 'r.build', 'r.deploy', 'again']);
      expect(await ids({ until: since })).toEqual(['r.build', 'r.deploy', 'again', 'old']);
      expect(await ids({ since, until: since, run: 'r' })).toEqual(['r.build', 'r.deploy']);
      expect(await ids({ agent: 'ben' })).toEqual(['new']);
      expect(await ids({ agent: 'ann-1' })).toEqual(['r.build', 'again']);
      expect(await ids({ text: 'disk is' })).toEqual(['r.build']);
      expect(await ids({ text: 'it BROKE' })).toEqual(['again']);
      expect(await ids({ text: 'DEPLOY' })).toEqual(['r.deploy']);
      expect(await ids({ text: 'tes', outline: true })).toEqual(['again']);
      expect(await ids({ text: 'nowhere' })).toEqual([]);
    });

    it('ends a page before it gets too large, and continues on the next page', async () => {
      const { store } = stage();
      const large = 'x'.repeat(PAGE_BYTES / 3);
      const body = (size: string): string => JSON.stringify({ parameters: size });
      for (const id of ['a', 'b', 'c']) await stage().submit(id, { body: body(large) });
      await stage().submit('huge', { body: body(large.repeat(4)) });
      await stage().complete('a');
      const read: string[][] = [];
      let from: TaskCursor | undefined;
      do {
        const { tasks, next } = await store.page({ limit: 1000 }, from);
        read.push(tasks.map(({ id }) => id));
        from = next;
      } while (from !== undefined);
      expect(read.map(({ length }) => length)).toEqual([1, 2, 1]);
      expect(read.flat().sort()).toEqual(['a', 'b', 'c', 'huge']);
    });

    it('pages through outlines regardless of task size', async () => {
      const { store } = stage();
      const body = JSON.stringify({ parameters: 'x'.repeat(PAGE_BYTES / 2) });
      for (const id of ['a', 'b', 'c']) await stage().submit(id, { body });
      const { tasks, next } = await store.page({ limit: 1000, outline: true });
      expect([tasks.length, next]).toEqual([3, undefined]);
      expect(tasks[0]).not.toHaveProperty('parameters');
    });

    it('omits potentially large fields from outlines', async () => {
      const { store } = stage();
      await stage().submitRun(['a', 'b', 'c']);
      await stage().run('r.a', DIE);
      await stage().complete('r.b');
      const outlines = await store.outlines({ run: 'r', limit: 10 });
      const whole = await store.list({ run: 'r', limit: 10 });
      expect(whole.map(({ error, result }) => [error, result])).toContainEqual([undefined, { ok: true }]);
      expect(outlines).toEqual(whole.map(({ parameters: _, result: __, error: ___, ...outline }) => outline));
    });

    it('lists by state, capability and run', async () => {
      const { store, world } = stage();
      await world.register('ann-1');
      await stage().submitRun(['a', 'b after a']);
      await stage().submit('s', { capability: 'test', priority: 0 });
      await stage().submit('t', { notBefore: world.now() + 1000 });
      await stage().submit('u');
      await stage().claim('u');
      await store.dispatched([{ id: 's', priority: 0 }], RECHECK_MS);
      const ids = async (filter: { states?: string[]; capability?: string; run?: string }) =>
        ready(await store.list({ ...filter, limit: 10 }));
      expect(await ids({ states: ['ready', 'dispatched'] })).toEqual(['s', 'r.a']);
      expect(await ids({ states: ['dispatched'] })).toEqual(['s']);
      expect(await ids({ states: ['running'] })).toEqual(['u']);
      expect(await ids({ states: ['scheduled'] })).toEqual(['t']);
      expect((await ids({ states: ['blocked', 'running'] })).sort()).toEqual(['r.b', 'u']);
      expect(await ids({ capability: 'test' })).toEqual(['s']);
      expect(await ids({ run: 'r' })).toEqual(['r.a', 'r.b']);
      expect(await store.list({ limit: 3 })).toHaveLength(3);
    });

    it('counts tasks, and lists ready tasks most urgent first', async () => {
      const { store, world } = stage();
      await world.register('ann-1');
      await stage().submit('low', { priority: 3 });
      await stage().submit('high', { priority: 1 });
      await stage().submit('later', { notBefore: world.now() + 5 });
      await stage().submit('running');
      await stage().claim('running');
      expect(await store.counts()).toEqual({ ready: [0, 1, 0, 1], timers: 1, running: 1 });
      const readyAt = world.now();
      const low = { id: 'low', capability: 'build', priority: 3, dispatched: false, readyAt };
      const high = { id: 'high', capability: 'build', priority: 1, dispatched: false, readyAt };
      expect(await store.readyTasks(10)).toEqual([high, low]);
      expect(await store.readyTasks(1)).toEqual([high]);
    });
  });
}
