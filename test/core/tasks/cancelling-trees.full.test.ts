// Cancelling a tree through the SDK, in memory: signals, refusals, detached tasks, compensation and partitions.

import { agent, type Context, capability, workflow } from 'muster';
import { ManualClock, ManualWorld } from 'muster/testing';
import { storeReader } from '../../../src/app/stores.js';
import { createEmitter } from '../../../src/core/emitter.js';
import { TreeCanceller } from '../../../src/core/queue/graph/cancellation/sweep.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { joinTaskStores } from '../../../src/modules/storage/partitions/tasks.js';
import { explain } from '../../../src/modules/views/why/read.js';
import { newStores } from '../../support/embedded.js';
import { aContext, aRunOf, CANCEL, RETENTION } from '../../support/task-stage.js';
import { checkRandomTree } from './random-trees.js';

it.each(Array.from({ length: 30 }, (_, i) => [i + 100, 1 + (i % 3)]))(
  'stops exactly the subtree in random tree %i with %i partitions, despite crashes',
  async (seed, partitions) => {
    const clock = new ManualClock();
    const stores = Array.from({ length: partitions }, () => newStores(clock, RETENTION).tasks);
    await checkRandomTree(joinTaskStores(stores), (ms) => clock.advance(ms), seed, partitions);
  },
);

it('cancels the tasks of a run while another partition is unavailable, and rejects', async () => {
  const clock = new ManualClock();
  const home = newStores(clock, RETENTION).tasks;
  const down = new Proxy(home, { get: () => () => Promise.reject(new Error('It is down.')) });
  const tasks = joinTaskStores([home, down]);
  const end = async (id: string) => (await tasks.cancel(id, CANCEL)).outcome === 'cancelled';
  const trees = new TreeCanceller({ tasks, emitter: createEmitter('test', clock), end, findUndoable: async () => [] });
  const run = { run: 'r', tasks: aRunOf('r', ['a', 'b after a']), labels: {}, digest: 'd', append: false };
  await tasks.submitRun(run, aContext());
  await tasks.claim({ id: 'r.a', holder: 'ann-1', redelivered: false });
  await expect(trees.cancelRun('r')).rejects.toThrow('It is down.');
  for (const id of ['r.a', 'r.b']) expect((await tasks.find(id))?.status).toBe('cancelled');
});

describe('a cancelled tree', () => {
  let world: ManualWorld;
  beforeEach(async () => {
    world = await ManualWorld.open();
  });
  afterEach(() => world.close());

  const aborted = ({ signal }: Context) =>
    new Promise<null>((resolve) => signal.addEventListener('abort', () => resolve(null)));
  const why = async (id: string) => world.until(explain(storeReader(world.client.instance), id));
  const markOnly = (id: string) => world.client.instance.ports.tasks.markCancelled({ id, isRun: false, by: 'ann' });

  it('aborts running descendants of a finished task, ends queued ones, and spares detached ones', async () => {
    const stopped: string[] = [];
    const wait = capability('wait').handle(async (_, context) => {
      await aborted(context);
      return stopped.push(context.id);
    });
    const start = capability('start').handle(async (_, { client }) => [
      (await client.submit('wait')).id,
      (await client.submit('unoffered')).id,
      (await client.submit('unoffered', { n: 2 }, { detached: true })).id,
    ]);
    await agent('worker', [wait, start]).start(world.client);
    const top = await world.client.submit('start');
    const [running, queued, detached] = (await world.until(world.client.result(top))) as [string, string, string];
    await world.advance(1000);
    const answer = await world.until(world.client.cancel(top));
    expect(answer).toEqual({ cancelled: false, state: 'completed', descendants: 2 });
    await world.advance(10_000);
    expect(stopped).toEqual([running]);
    expect(await world.client.task(queued)).toMatchObject({ status: 'cancelled', reason: 'tree_cancelled' });
    expect((await why(queued)).sentence).toContain(`task '${top.id}' was cancelled with its descendants`);
    expect((await world.client.task(detached))?.status).toBe('dispatched');
    expect(await world.until(world.client.cancel(detached))).toMatchObject({ cancelled: true });
  });

  it('cancels a handler whose submission is refused, and leaves the rest to a manager', async () => {
    let proceed = (): void => {};
    let refusal: unknown;
    let child = '';
    const spawn = capability('spawn').handle(async (_, { client }) => {
      child = (await client.submit('unoffered')).id;
      await new Promise<void>((resolve) => {
        proceed = resolve;
      });
      refusal = await client.submit('unoffered', { n: 2 }).catch((error) => error);
      throw refusal;
    });
    await agent('worker', spawn).start(world.client);
    const top = await world.client.submit('spawn');
    await world.advance(1000);
    await markOnly(top.id);
    proceed();
    await world.advance(100);
    expect(refusal).toMatchObject({ code: 'TREE_CANCELLED' });
    expect((await world.client.task(top.id))?.status).toBe('cancelled');
    expect(await why(child)).toMatchObject({ reason: 'cancelling' });
    await world.advance(6000);
    expect(await why(child)).toMatchObject({ reason: 'tree_cancelled' });
  });

  it.each(['cancel', 'cancelRun', 'a manager'])('is undone from the leaves up after %s', async (how) => {
    const undone: string[] = [];
    const refund = capability('refund').handle(async (input, context) => {
      await context.sleep('settle', 3000);
      return undone.push((input as { name: string }).name);
    });
    const level = workflow('level', async (input, flow) => {
      const { name } = input as { name: string };
      const undo = (_: unknown, context: Context) => context.subtask('refund', 'refund', { name });
      await flow.step('charge', () => name, { undo });
      if (name.length < 3) await Promise.all(['a', 'b'].map((key) => flow.task(key, 'level', { name: name + key })));
      else await flow.sleep('trial', 60_000);
      await flow.step('after', () => undone.push('not cancelled'));
    });
    await agent('worker', [level, refund]).start(world.client);
    const top = await world.client.submit(level, { name: 'r' });
    await world.advance(10_000);
    if (how === 'cancelRun') expect(await world.until(world.client.cancelRun(top.id))).toBe(1);
    else await world.until<unknown>(how === 'cancel' ? world.client.cancel(top) : markOnly(top.id));
    await world.advance(120_000);
    expect(undone.map(({ length }) => length)).toEqual([3, 3, 3, 3, 2, 2, 1]);
    expect((await world.client.task(`${top.id}.undo-1`))?.status).toBe('completed');
  });

  it('replays a dead task with its dependents and the tasks that they submit', async () => {
    let isBroken = true;
    const leaf = capability('leaf').handle(() => 'done');
    const flaky = capability('flaky').handle((_, context) =>
      isBroken ? Promise.reject(new Error('broken')) : context.subtask('leaf', 'leaf', {}),
    );
    await agent('worker', [flaky, leaf]).start(world.client);
    const run = await world.client.run({
      tasks: [
        { key: 'a', capability: 'flaky', retry: { max_attempts: 1 } },
        { key: 'b', capability: 'flaky', after: ['a'] },
        { key: 'c', capability: 'unoffered' },
      ],
    });
    await world.advance(5000);
    expect(await world.until(world.client.cancelRun(run))).toBe(1);
    expect((await why(`${run.id}.a`)).hint).toBeDefined();
    isBroken = false;
    const letters = await DeadLetters.of(world.client.instance, 'ann');
    expect(await world.until(letters.replay({ filter: { task: `${run.id}.a` } }))).toMatchObject({ redriven: 1 });
    expect(await world.until(world.client.result(`${run.id}.b`))).toBe('done');
    expect((await world.client.task(`${run.id}.c`))?.status).toBe('cancelled');
  });

  it.each(['restore', 'replay'])('repeats the cancelled tasks of a dead workflow after a %s', async (how) => {
    let isBroken = true;
    const slow = capability('slow').handle((_, context) => (isBroken ? aborted(context) : 'done'));
    const failing = workflow('failing', async (_, flow) => {
      const check = flow.sleep('delay', 1000).then(() => isBroken && Promise.reject(new Error('broken')));
      const tasks = [flow.task('slow', 'slow', {}), flow.context.subtask('fixed', 'slow', {})];
      const [result] = await Promise.all([Promise.all(tasks), check]);
      await flow.sleep('past the sweep', 20_000);
      return result;
    });
    await agent('worker', [failing, slow], { concurrency: 8 }).start(world.client);
    const top = await world.client.submit(failing, {}, { retry: { max_attempts: 1 } });
    await world.until(world.client.outcome(top));
    await world.advance(1000);
    expect(await world.until(world.client.cancel(top))).toMatchObject({ descendants: 2 });
    isBroken = false;
    const letters = await DeadLetters.of(world.client.instance, 'ann');
    await world.until<unknown>(
      how === 'restore'
        ? world.client.workflows.restoreCheckpoint(top, 0)
        : letters.replay({ filter: { task: top.id } }),
    );
    expect(await world.until(world.client.result(top))).toEqual(['done', 'done']);
  });

  it('submits only the cancelled subtasks of a replayed handler again, after each cancellation', async () => {
    let round = 1;
    const calls: string[] = [];
    const part = capability('part').handle(async (input, context) => {
      calls.push(`${input} ${round}`);
      if (round === 3 || input === 'quick') return round;
      if (input === 'slow') return aborted(context);
      throw new Error('broken');
    });
    const whole = capability('whole').handle((_, context) =>
      Promise.all(
        ['quick', 'slow', 'broken'].map((key) => context.subtask(key, 'part', key, { retry: { max_attempts: 1 } })),
      ),
    );
    await agent('worker', [part, whole]).start(world.client);
    const top = await world.client.submit('whole');
    const letters = await DeadLetters.of(world.client.instance, 'ann');
    while (round < 3) {
      await world.advance(10_000);
      expect((await world.client.task(top.id))?.status).toBe('dead');
      await world.until(world.client.cancelRun(top.id));
      round += 1;
      const ids = (await world.until(letters.select({ capability: 'part' }))).map(({ id }) => id);
      await world.until(letters.replay({ filter: { ids } }));
      await world.until(letters.replay({ filter: { task: top.id } }));
    }
    expect(await world.until(world.client.result(top))).toEqual([1, 3, 3]);
    expect(calls.sort()).toEqual(['broken 1', 'broken 2', 'broken 3', 'quick 1', 'slow 1', 'slow 2', 'slow 3']);
  });

  it('is not revived by raising its budget', async () => {
    const costly = capability('costly').handle((_, context) => context.spend({ usd: 1 }));
    await agent('worker', costly).start(world.client);
    const run = await world.client.run({
      budget: { usd: 1 },
      tasks: ['a', 'b', 'c'].map((key) => ({ key, capability: 'costly', ...(key !== 'a' && { after: ['a'] }) })),
    });
    await world.advance(5000);
    await world.until(world.client.cancel(`${run.id}.b`));
    expect(await world.until(world.client.budgets.raise(run, { usd: 9 }, { replay: true }))).toMatchObject({
      replayed: 1,
    });
    expect((await world.client.task(`${run.id}.b`))?.status).toBe('dead');
  });

  it('counts a dependent that a handler added to the run, and gives it the reason of the request', async () => {
    const extend = capability('extend').handle(async (_, context) => {
      await context.client.submit('unoffered', {}, { after: [context.id], key: 'next' });
      return aborted(context);
    });
    await agent('worker', extend).start(world.client);
    const top = await world.client.submit('extend');
    await world.advance(1000);
    expect(await world.until(world.client.cancelRun(top.id))).toBe(2);
    expect((await world.client.task(`${top.id}.next`))?.reason).toBe('cancelled_by_request');
  });
});
