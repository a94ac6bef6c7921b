// A handler ends its branch, and an operator skips or completes a task. scenarios/ has the rules of the graph.

import { z } from 'zod';
import { storeReader } from '../../../src/app/stores.js';
import { agent, capability, NonRetryableError, type Offer, workflow } from '../../../src/index.js';
import { showTask } from '../../../src/interfaces/operations/tasks.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { explain } from '../../../src/modules/views/why/read.js';

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

const test = capability('test', { output: z.object({ passed: z.int() }) });
const pr = capability('pr').handle(async (_, context) => ({ ...(await context.dependencies()) }) as never);
const flaky = test.handle(() => Promise.reject(new NonRetryableError('flaky')));
const why = async (id: string) => (await explain(storeReader(world.client.instance), id)).sentence;
const BY = { reason: 'known to be flaky', by: 'olga' };

async function start(offer: Offer, first: object = {}) {
  await world.until(agent('ann', [offer, pr]).start(world.client));
  const tasks = [
    { key: 'test', capability: 'test', ...first },
    { key: 'pr', capability: 'pr', after: ['test'] },
  ];
  await world.until(world.client.run({ id: 'r', tasks }));
}

describe('a handler that skips', () => {
  it('needs no valid result, and completes its run without its dependents', async () => {
    await start(test.handle((_, { skip }) => skip('nothing has changed')));
    expect(await world.until(world.client.runOutcome('r'))).toMatchObject({ status: 'completed' });
    expect(await world.client.runState('r')).toMatchObject({ done: 2, failed: 0 });
    expect(await why('r.test')).toMatch(/^Skipped .* its handler ended the branch: nothing has changed/);
    expect(await why('r.pr')).toMatch(/^Skipped .* Task r.test, on which it depends, was skipped/);
    await expect(world.until(world.client.result('r.test'))).rejects.toMatchObject({ code: 'TASK_CANCELLED' });
  });

  it('fails if it throws afterwards', async () => {
    await start(
      test.handle((_, { skip }) =>
        Promise.resolve(skip('no')).finally(() => Promise.reject(new NonRetryableError('cleanup'))),
      ),
    );
    expect(await world.until(world.client.outcome('r.test'))).toMatchObject({ status: 'dead' });
  });

  it('counts as a completed run if it stands alone', async () => {
    await world.until(
      agent(
        'ann',
        test.handle((_, { skip }) => skip('no')),
      ).start(world.client),
    );
    const task = await world.until(world.client.submit(test, {}));
    expect(await world.until(world.client.runOutcome(task.id))).toMatchObject({ status: 'completed' });
    expect(await world.client.runState(task.id)).toMatchObject({ status: 'completed', failed: 0 });
  });

  it('is refused in a workflow', async () => {
    await start(workflow('test', async (_, flow) => flow.context.skip('no')));
    expect(await world.until(world.client.outcome('r.test'))).toMatchObject({ error: { code: 'NOT_SUPPORTED' } });
  });
});

describe('an operator', () => {
  it('skips a dead task, which removes its dead letter and runs its dependents', async () => {
    await start(flaky);
    await world.advance(5000);
    expect((await world.client.deadLetters.list()).items).toHaveLength(1);
    expect(await world.until(world.client.skip('r.test', BY))).toBe(true);
    expect(await world.until(world.client.result('r.pr'))).toEqual({});
    expect(await world.client.runState('r')).toMatchObject({ status: 'completed', done: 2, failed: 0 });
    expect((await world.client.deadLetters.list()).items).toEqual([]);
    expect(await why('r.test')).toMatch(/^Skipped .* olga skipped it: known to be flaky/);
  });

  it('is recorded once in the journal, however often the call is repeated', async () => {
    await start(flaky, { delay_ms: 60_000 });
    const changed = [
      await world.until(world.client.skip('r.test', BY)),
      await world.until(world.client.skip('r.test', BY)),
    ];
    expect(changed).toEqual([true, false]);
    expect(
      await world.client.instance.ports.journal
        .read({ limit: 10 })
        .then((all) => all.filter(({ object }) => object === 'r.test')),
    ).toMatchObject([{ actor: 'olga', action: 'task.skip', object: 'r.test', reason: BY.reason }]);
  });

  it('completes a running task, which aborts its handler and cancels its subtasks', async () => {
    const started = Promise.withResolvers<{ signal: AbortSignal; child: string }>();
    const hanging = test.handle(async (_, { client, signal }) => {
      started.resolve({ signal, child: (await client.submit('unoffered')).id });
      return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    });
    await start(hanging, { locks: ['repo:a'] });
    const { signal, child } = await world.until(started.promise);
    await world.until(world.client.complete('r.test', { passed: 3 }, BY));
    expect(await world.until(world.client.result('r.pr'))).toEqual({ test: { passed: 3 } });
    expect(signal.aborted).toBe(true);
    expect(await world.client.task(child)).toMatchObject({ status: 'cancelled' });
    await world.advance(2000);
    expect(await world.client.locks.list()).toEqual([]);
  });

  it('completes a task whose handler waits for an approval, which withdraws the question', async () => {
    await start(test.handle(async (_, { approval }) => ({ passed: Number(await approval('go')) })));
    await world.approval('r.test');
    await world.until(world.client.complete('r.test', { passed: 3 }, BY));
    expect(await world.until(world.client.result('r.pr'))).toEqual({ test: { passed: 3 } });
    expect(await world.client.approvals()).toEqual([]);
  });

  it('completes a blocked task once its dependency has completed', async () => {
    await start(
      test.handle(() => ({ passed: 1 })),
      { delay_ms: 60_000 },
    );
    await world.until(world.client.complete('r.pr', { url: 'é/1', none: [] }, BY));
    expect(await why('r.pr')).toMatch(/waiting for 1 of 1 task.*then completed, without running/);
    expect(await world.until(world.client.outcome('r.pr'))).toMatchObject({
      attempt: 0,
      output: { url: 'é/1', none: [] },
    });
    expect(await world.client.task('r.test')).toMatchObject({ status: 'completed' });
  });

  it('replaces a decision that has not taken effect', async () => {
    await start(
      test.handle(() => ({ passed: 1 })),
      { delay_ms: 60_000 },
    );
    const complete = (url: string) => world.until(world.client.complete('r.pr', { url }, BY));
    expect([await complete('typo'), await complete('typo')]).toEqual([true, false]);
    expect(await world.until(world.client.skip('r.pr', BY))).toBe(true);
    expect(await why('r.pr')).toMatch(/then skipped, without running/);
    expect([await complete('typo'), await complete('right')]).toEqual([true, true]);
    expect(await showTask.run(storeReader(world.client.instance), { task_id: 'r.pr' })).toMatchObject({
      status: 'blocked',
      fixed_outcome: { status: 'completed', result: { url: 'right' } },
    });
    expect(await world.until(world.client.result('r.pr'))).toEqual({ url: 'right' });
  });

  it('cannot supply another result once the first has taken effect', async () => {
    await start(flaky, { delay_ms: 60_000 });
    const complete = (passed: number) => world.until(world.client.complete('r.test', { passed }, BY));
    expect([await complete(1), await complete(1)]).toEqual([true, false]);
    await expect(complete(2)).rejects.toMatchObject({ code: 'OUTCOME_FIXED' });
  });

  it('cannot supply a result that the capability could not return', async () => {
    await start(flaky, { delay_ms: 60_000 });
    await expect(world.until(world.client.complete('r.test', { passed: 'all' }, BY))).rejects.toMatchObject({
      code: 'INVALID_INPUT',
      message: expect.stringContaining('passed'),
    });
    expect(await world.client.task('r.test')).toMatchObject({ status: 'scheduled' });
  });

  it('cannot change a task that has completed', async () => {
    await start(test.handle(() => ({ passed: 1 })));
    await world.until(world.client.runOutcome('r'));
    await expect(world.until(world.client.skip('r.test', BY))).rejects.toMatchObject({ code: 'OUTCOME_FIXED' });
  });

  it('is not a handler, unless its capability may decide', async () => {
    await start(test.handle(async (_, { client }) => ({ passed: Number(await client.skip('r.pr', BY)) })));
    expect(await world.until(world.client.outcome('r.test'))).toMatchObject({ error: { code: 'FORBIDDEN' } });
  });
});
