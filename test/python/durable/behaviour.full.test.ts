// Durable steps behave alike in TypeScript and Python. The Python agent's calls alternate between two APIs, and some of
// their responses are lost.
import { setTimeout as delay } from 'node:timers/promises';
import type { SubmitOptions } from '../../../src/app/client/client.js';
import { traceIdOf } from '../../../src/base/telemetry/tracing.js';
import { capability } from '../../../src/index.js';
import { chunksOf, entriesOf } from '../../core/data/output/reading.js';
import { eventually } from '../../support/eventually.js';
import {
  all,
  attempt,
  codeOf,
  counters,
  event,
  generatePrograms,
  lock,
  type Program,
  race,
  resultOf,
  seq,
  sleep,
  step,
  task,
} from './program.js';
import { Stage } from './stage.js';

jest.setTimeout(90_000);

describe.each(['Python', 'TypeScript'] as const)('in %s', (language) => {
  let stage: Stage;
  beforeAll(async () => {
    stage = await Stage.open(language);
  });
  afterAll(() => stage.close());

  const client = () => stage.world.client;
  const retry = { max_attempts: 2, base_ms: 20 };
  const start = (program: Program, options?: SubmitOptions) =>
    client().submit('program', program, { retry, ...options });
  const handle = (program: Program) => client().submit('handler', program, { retry });
  const result = (of: { id: string }) => client().result(of.id, { timeoutMs: 60_000 });
  const outcome = (of: { id: string }) => client().outcome(of.id, { timeoutMs: 60_000 });

  it('a workflow records each kind of step, and runs no code twice across suspensions', async () => {
    const { workflows } = client();
    const waits: Program[] = [event('paid'), { op: 'receive', name: 'said' }, { op: 'approval', name: 'ship' }];
    const flow = await start(
      seq(
        step('a'),
        task('b'),
        { op: 'map', name: 'c', count: 2 },
        { op: 'update', name: 'd' },
        ...waits,
        event('never', 50),
        step('e'),
      ),
    );
    await stage.reaches(flow, 'suspended');
    expect(await workflows.getState(flow)).toMatchObject({ status: 'running', state: { last: 'd' } });
    await workflows.post(flow, 'said', 'hello');
    await workflows.send(flow, 'paid', 'visa');
    await eventually(() => client().approve(flow, { key: 'ship' }), Boolean);
    expect(await result(flow)).toEqual([
      'a',
      'b',
      ['c 1', 'c 2'],
      { last: 'd' },
      'visa',
      'hello',
      'approved',
      'expired',
      'e',
    ]);
    expect(stage.reported(flow, 'run')).toEqual(['a', 'e']);
    const timeline = (await workflows.steps(flow)).map(({ kind, name }) => `${kind} ${name}`);
    expect(timeline.slice(0, 2)).toEqual(['step a', 'task b']);
    expect(timeline.slice(4)).toEqual([
      'update d',
      'event paid',
      'event said #1',
      'approval ship',
      'event never',
      'step e',
    ]);
    expect(await workflows.getState(flow)).toMatchObject({ status: 'completed' });
  });

  it('a handler keeps its effects and subtasks across suspensions', async () => {
    const handler = await handle(
      seq(
        step('a'),
        all(task('b'), sleep('c', 1500)),
        { op: 'approval', name: 'd' },
        { op: 'map', name: 'e', count: 2 },
        lock('env:door', step('f')),
      ),
    );
    await stage.reaches(handler, 'suspended');
    await eventually(() => client().refuse(handler, { key: 'd', reason: 'No' }), Boolean);
    expect(await result(handler)).toEqual(['a', ['b', 'c'], 'refused', ['e 1', 'e 2'], 'f']);
    expect(stage.reported(handler, 'run')).toEqual(['a', 'f']);
    expect(await client().task(handler.id)).toMatchObject({ failed_attempts: 0, suspensions: expect.any(Number) });
  });

  it('a kill in the middle of a step repeats only that step, with its key, and keeps the chunks of the others', async () => {
    await stage.restart({ HANG: '1' });
    const program = seq(step('a', { emits: true }), step('b', { hangs: true, emits: true }), step('c'));
    const both = [await start(program), await handle(program)];
    for (const each of both) await stage.hasReported(each, 'run', ['a', 'b']);
    await stage.restart();
    for (const each of both) {
      expect(await result(each)).toEqual(['a', 'b', 'c']);
      await stage.hasReported(each, 'run', ['a', 'b', 'b', 'c']);
      expect(new Set(stage.reported(each, 'key').slice(1, 3)).size).toBe(1);
      expect(chunksOf(await entriesOf(client(), each.id))).toEqual(['a', 'b']);
    }
  });

  it('races are decided by when things happened, even if no agent ran then', async () => {
    const racing = seq(event('go'), race(event('paid'), seq(sleep('first', 100), sleep('second', 2000))));
    const [early, late] = [await start(racing), await start(racing)];
    for (const flow of [early, late]) await stage.reaches(flow, 'suspended');
    await stage.kill();
    for (const flow of [early, late]) await client().workflows.send(flow, 'go', 'go');
    await client().workflows.send(early, 'paid', 'visa');
    await delay(3000);
    await client().workflows.send(late, 'paid', 'visa');
    await stage.restart();
    expect([await result(early), await result(late)]).toEqual([
      ['go', 'visa'],
      ['go', ['first', 'second']],
    ]);
  });

  it('a timer overtakes code that is running', async () => {
    expect(await result(await start(race(step('slow', { ms: 60_000 }), sleep('limit', 100))))).toBe('limit');
  });

  it('a failed step is repeated by the next attempt or by its own policy, but not once the code has reacted', async () => {
    const [repeated, inPlace, exhausted, caught] = [
      await start(seq(step('a'), step('b', { fails: 1 }))),
      await start(step('b', { fails: 2, attempts: 3 })),
      await start(step('b', { fails: 99, attempts: 2 })),
      await start(seq(attempt(step('b', { fails: 1 }), step('instead')), step('c', { fails: 1 }))),
    ];
    expect(await result(repeated)).toEqual(['a', 'b']);
    await stage.hasReported(repeated, 'run', ['a', 'b', 'b']);
    expect(await outcome(inPlace)).toMatchObject({ status: 'completed', attempt: 1 });
    expect(await client().workflows.steps(inPlace)).toMatchObject([{ attempts: 3 }]);
    expect(await outcome(exhausted)).toMatchObject({ status: 'dead', attempt: 1, error: { message: 'b is broken' } });
    await stage.hasReported(exhausted, 'run', ['b', 'b']);
    expect(await result(caught)).toEqual(['instead', 'c']);
    await stage.hasReported(caught, 'run', ['b', 'instead', 'c', 'c']);
  });

  it('a dead workflow is undone in reverse order', async () => {
    const flow = await start(
      seq(step('a', { undo: true }), task('b', { undo: true }), step('c'), { op: 'throw', name: 'no' }),
    );
    await stage.hasReported(flow, 'undo', ['b', 'a']);
    expect(await result({ id: `${flow.id}.undo-1` })).toEqual({ undone: ['b', 'a'] });
    expect(stage.reported(flow, 'run')).toEqual(['a', 'c']);
    expect(await client().workflows.getState(flow)).toMatchObject({ status: 'failed' });
  });

  it('a step that a kill interrupted is undone when its workflow is cancelled', async () => {
    await stage.restart({ HANG: '1' });
    const flow = await start(seq(step('a', { undo: true }), step('b', { undo: true, hangs: true })));
    await stage.hasReported(flow, 'run', ['a', 'b']);
    await stage.kill();
    await client().cancel(flow.id);
    await stage.restart();
    await stage.hasReported(flow, 'undo', ['b', 'a']);
  });

  it('a workflow holds its lock while it is suspended, and releases it after an error that it catches', async () => {
    const first = await start(
      seq(attempt(lock('env:door', seq(event('go'), step('a', { fails: 99 }))), step('b')), event('end')),
    );
    await stage.reaches(first, 'suspended');
    const second = await start(lock('env:door', step('c')));
    await stage.reaches(second, 'suspended');
    expect(await client().locks.get('env:door')).toMatchObject({ holders: [{ task: first.id }], waiting: 1 });
    await client().workflows.send(first, 'go');
    expect(await result(second)).toBe('c');
    await client().workflows.send(first, 'end', 'end');
    expect(await result(first)).toEqual(['b', 'end']);
    expect(await client().locks.get('env:door')).toBeUndefined();
  });

  it('the branches of one task exclude each other in order, share a shared lock, and cannot enter twice', async () => {
    const program = (name: string) =>
      seq(
        all(...['a', 'b', 'c'].map((each) => lock(name, step(each, { ms: 30 })))),
        all(lock(name, step('d', { ms: 300 }), { shared: true }), lock(name, step('e'), { shared: true, ms: 0 })),
        all(lock(name, step('f', { ms: 1500 })), codeOf(lock(name, step('never'), { ms: 20 }))),
        codeOf(lock(name, lock(name, step('twice')))),
        counters,
      );
    const tasks = { 'env:flow': await start(program('env:flow')), 'env:handler': await handle(program('env:handler')) };
    for (const [name, each] of Object.entries(tasks)) {
      expect(await result(each)).toEqual([['a', 'b', 'c'], ['d', 'e'], ['f', 'LOCK_HELD'], 'DEADLOCK', { [name]: 4 }]);
      expect(stage.reported(each, 'run').slice(0, 3)).toEqual(['a', 'b', 'c']);
    }
  });

  it('a step that is refused raises its error, and the steps beside it finish', async () => {
    const refused = [task('a', { priority: 'urgent' }), task('b', { capability: 'no name' }), sleep('c', 1e12)];
    const flow = await start(seq(all(step('d'), ...refused.map(codeOf), task('e')), sleep('f', 1100)));
    expect(await result(flow)).toEqual([['d', 'INVALID_INPUT', 'INVALID_INPUT', 'INVALID_INPUT', 'e'], 'f']);
    expect(stage.reported(flow, 'run')).toEqual(['d']);
  });

  it('a step whose result cannot be stored is not retried, and is undone with the rest of that result', async () => {
    const flow = await start(
      seq(step('a', { undo: true, more: 1_500_000 }), step('b', { undo: true, attempts: 3, more: 'unstorable' })),
    );
    expect(await outcome(flow)).toMatchObject({ status: 'dead', attempt: 1, error: { code: 'RESULT_NOT_JSON' } });
    await stage.hasReported(flow, 'undo', ['b', 'a']);
    expect(stage.reported(flow, 'run')).toEqual(['a', 'b']);
  });

  it('a pause stops the next step, and a restore repeats the later ones', async () => {
    const { workflows } = client();
    const flow = await start(seq(step('a'), event('go'), step('b'), event('end')));
    await stage.reaches(flow, 'suspended');
    await workflows.pause(flow);
    await workflows.send(flow, 'go', 'go');
    await eventually(
      () => client().task(flow.id),
      (found) => found?.status === 'suspended' && found.attempt > 1,
    );
    expect(stage.reported(flow, 'run')).toEqual(['a']);
    await workflows.resume(flow);
    await eventually(
      () => workflows.steps(flow),
      (steps) => steps.some(({ name }) => name === 'b'),
    );
    await workflows.restoreCheckpoint(flow, 'go');
    await stage.hasReported(flow, 'run', ['a', 'b', 'b']);
    await workflows.send(flow, 'end', 'end');
    expect(await result(flow)).toEqual(['a', 'go', 'b', 'end']);
  });

  it('a fork keeps the steps up to its point, takes its own lock, and runs the later ones', async () => {
    const { workflows } = client();
    const flow = await start(seq(step('a'), lock('fork:one', seq(event('go'), step('b'))), task('t')));
    await workflows.send(flow, 'go', 'go');
    const original = await result(flow);
    const forked = await workflows.fork(flow, 'go');
    expect(await result(forked)).toEqual(original);
    await stage.hasReported(forked, 'run', ['b']);
  });

  it('a handler hands off its task, or continues if that is declined', async () => {
    expect(await result(await handle({ op: 'handoff', name: 'echo' }))).toEqual({ op: 'handoff', name: 'echo' });
    const expert = await stage.world.join(
      'expert',
      capability('expertise').handle(() => 'never'),
    );
    const asking = await handle(seq(step('a'), { op: 'handoff', name: 'expertise', ask: true }));
    await stage.reaches(asking, 'suspended');
    await expert.client.handoffs.decline(`${asking.id}:1`, 'Busy');
    expect(await result(asking)).toEqual(['a', 'Busy']);
    expect(await client().handoffs.list(asking.id)).toHaveLength(1);
  });

  it('calls to and from a TypeScript workflow share one trace, one tree and one budget', async () => {
    const spend: Program = { op: 'spend', name: 'spend' };
    const root = await start(seq(spend, task('out', { capability: 'relay', input: spend })), { budget: { usd: 10 } });
    expect(await result(root)).toEqual(['spend', 'spend']);
    const taskOf = async (id: string, name: string) =>
      (await client().task((await client().workflows.steps(id)).find((each) => each.name === name)!.task!))!;
    const relay = await taskOf(root.id, 'out');
    const inner = await taskOf(relay.id, 'inner');
    expect([relay, inner]).toMatchObject([
      { root: root.id, parent: root.id },
      { root: root.id, parent: relay.id },
    ]);
    expect(traceIdOf(inner.traceparent)).toBe(traceIdOf((await client().task(root.id))!.traceparent));
    expect((await client().costs({ root })).total).toMatchObject({ usd: 3 });
  });

  it('a budget that asks suspends the workflow between two steps', async () => {
    const flow = await start(seq({ op: 'spend', name: 'spend' }, step('a')), {
      budget: { usd: 1 },
      onBudgetSpent: 'ask',
    });
    await stage.reaches(flow, 'suspended');
    expect(stage.reported(flow, 'run')).toEqual([]);
    await eventually(() => client().approve(flow), Boolean);
    expect(await result(flow)).toEqual(['spend', 'a']);
  });

  it('a budget that asks lets concurrent steps finish, and a refusal ends the workflow', async () => {
    const spends = all({ op: 'spend', name: 'x' }, { op: 'spend', name: 'y' }, { op: 'spend', name: 'z' });
    const flow = await start(seq(spends, step('a')), { budget: { usd: 1 }, onBudgetSpent: 'ask' });
    await stage.reaches(flow, 'suspended');
    expect((await client().workflows.steps(flow.id)).map(({ name }) => name).sort()).toEqual(['x', 'y', 'z']);
    await eventually(() => client().refuse(flow, { reason: 'enough' }), Boolean);
    expect(await outcome(flow)).toMatchObject({ status: 'dead', error: { code: 'BUDGET_SPENT' } });
    expect(stage.reported(flow, 'run')).toEqual([]);
  });

  it('a step that fails in a section is retried, although other sections continue meanwhile', async () => {
    const section = (n: number) =>
      lock(`outer:${n}`, lock(`inner:${n}`, seq(step(`check ${n}`), step(`post ${n}`, { fails: n === 0 ? 1 : 0 }))));
    const flow = await start(all(...[0, 1, 2].map(section)));
    expect(await outcome(flow)).toMatchObject({ status: 'completed' });
    expect(
      stage
        .reported(flow, 'run')
        .filter((name) => name.startsWith('post'))
        .sort(),
    ).toEqual(['post 0', 'post 0', 'post 1', 'post 2']);
  });

  describe('a crash behind a backlog of events', () => {
    const numbers = Array.from({ length: language === 'Python' ? 120 : 400 }, (_, n) => n);
    const posts = numbers.map((n) => `post ${n}`);

    /** Returns a workflow whose agent was killed after some of its steps had run. */
    async function crash(options: { readonly emits?: true; readonly undo?: true }) {
      const flow = await start(all(...numbers.map((n) => seq(event(`go ${n}`), step(`post ${n}`, options)))));
      await stage.reaches(flow, 'suspended');
      await stage.kill();
      for (const n of numbers) await client().workflows.send(flow.id, `go ${n}`, n);
      await stage.restart();
      await eventually(
        () => stage.reported(flow, 'run'),
        ({ length }) => length >= 50,
        { everyMs: 5 },
      );
      await stage.kill();
      return flow;
    }

    function expectFewRepeats(flow: { readonly id: string }): void {
      const runs = stage.reported(flow, 'run');
      // Only the steps that were running, or had just ended.
      expect(runs.length - new Set(runs).size).toBeLessThan(20);
    }

    it('does not repeat the steps that have finished, and keeps their chunks', async () => {
      const flow = await crash({ emits: true });
      await stage.restart();
      expect(await result(flow)).toEqual(numbers.map((n) => [n, posts[n]]));
      expectFewRepeats(flow);
      expect(chunksOf(await entriesOf(client(), flow.id)).toSorted()).toEqual(posts.toSorted());
      const timeline = await client().workflows.steps(flow.id);
      expect(timeline.filter(({ error }) => error !== undefined)).toEqual([]);
    });

    it('lets a cancellation undo each finished step once, without repeating it', async () => {
      const flow = await crash({ undo: true });
      await client().cancel(flow.id);
      await stage.restart();
      const { undone } = (await result({ id: `${flow.id}.undo-1` })) as { undone: string[] };
      const reported = await eventually(
        () => stage.reported(flow, 'undo'),
        ({ length }) => length >= undone.length,
      );
      expect(reported.toSorted()).toEqual([...new Set(stage.reported(flow, 'run'))].sort());
      expectFewRepeats(flow);
    });
  });

  it('generated workflows give the result of one run, and every replay sees the same order', async () => {
    const programs = await generatePrograms(16);
    const flows = await Promise.all(programs.map((program) => start(program)));
    const results = Promise.all(flows.map(result));
    await stage.disturb(flows, results, 3);
    expect(await results).toEqual(programs.map(resultOf));
    for (const flow of flows) {
      const orders = stage.reported<string[]>(flow, 'order');
      const longest = orders.reduce((a, b) => (b.length > a.length ? b : a));
      for (const order of orders) expect(order).toEqual(longest.slice(0, order.length));
    }
  });
});
