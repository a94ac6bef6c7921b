// A stopping agent lets running steps finish, starts no other, and leaves the rest of the task to another agent.
import { agent, capability, type Flow, type Offer, workflow } from 'muster';
import { stepsOf } from '../../../src/core/adapter/index.js';
import { delay, final, offer, outcome, result, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

/** Five of these exceed the grace period of 30 s. */
const STEP_MS = 7000;
let runs: string[];
beforeEach(() => {
  runs = [];
});

const work = (name: string, { agent }: { readonly agent: string }, ms = STEP_MS) => {
  runs.push(`${name} on ${agent === 'old' ? agent : 'new'}`);
  return delay(ms).then(() => name);
};
const step = (flow: Flow, name: string, ms?: number) => flow.step(name, () => work(name, flow.context, ms));

const REPEATABLE = { options: { retry: { max_attempts: 2 } } };

/** Stops the agent `afterMs` into a task that has one attempt. */
async function stopDuring(job: Offer, { afterMs = 1000, isAlone = false, options = {} } = {}) {
  const old = await agent('old', job).start(world.client);
  const { id } = await world.client.submit('job', {}, { retry: { max_attempts: 1 }, ...options });
  await world.advance(afterMs);
  if (!isAlone) await offer(job);
  const from = world.clock.now();
  await world.until(old.stop());
  return { id, stopMs: world.clock.now() - from };
}

it('records parallel steps, and continues on the other agent without using up an attempt', async () => {
  const job = workflow('job', async (_, flow) => {
    await Promise.all([step(flow, 'a', 2000).then(() => step(flow, 'c')), step(flow, 'b')]);
    return step(flow, 'd');
  });
  const { id, stopMs } = await stopDuring(job);
  expect(stopMs).toBeLessThan(STEP_MS);
  expect(await result(id)).toBe('d');
  expect(runs).toEqual(['a on old', 'b on old', 'c on new', 'd on new']);
});

it('lets a running step begin its nested steps', async () => {
  const job = workflow('job', async (_, flow) => {
    await flow.step('outer', async () => {
      await work('a', flow.context);
      await flow.context.once('b', () => work('b', flow.context));
      await step(flow, 'c');
    });
    return flow.context.once('d', () => work('d', flow.context));
  });
  await result((await stopDuring(job)).id);
  expect(runs).toEqual(['a on old', 'b on old', 'c on old', 'd on new']);
});

it('leaves the retry of a step to the other agent', async () => {
  const job = workflow('job', (_, flow) => {
    const act = async () => {
      await work('a', flow.context, 2000);
      if (runs.length < 3) throw new Error('busy');
    };
    return Promise.all([flow.step('a', act, { retry: { base_ms: 1 } }), step(flow, 'b')]);
  });
  await result((await stopDuring(job)).id);
  expect(runs).toEqual(['a on old', 'b on old', 'a on new']);
});

it('hands over a plain handler, whose catch block has no effect', async () => {
  const job = capability('job').handle(async (_, context) => {
    const { effect } = stepsOf(context);
    try {
      await context.once('both', async () => [
        await effect('a', () => work('a', context), { of: 'tool' }),
        await effect('b', () => work('b', context), { of: 'tool' }),
      ]);
      return await effect('c', () => work('c', context), { of: 'tool' });
    } catch {
      return context.once('apologize', () => work('apologize', context));
    }
  });
  expect(await result((await stopDuring(job, REPEATABLE)).id)).toBe('c');
  expect(runs).toEqual(['a on old', 'b on old', 'c on new']);
});

it('lets a plain handler with a single attempt finish on its agent', async () => {
  const job = capability('job').handle(async (_, context) => {
    for (const name of ['a', 'b']) await stepsOf(context).effect(name, () => work(name, context), { of: 'tool' });
  });
  await result((await stopDuring(job)).id);
  expect(runs).toEqual(['a on old', 'b on old']);
});

it('does not break up the section that a plain handler runs under a lock', async () => {
  const job = capability('job').handle(async (_, context) => {
    const effect = (name: string) => stepsOf(context).effect(name, () => work(name, context), { of: 'tool' });
    await context.lock('stock:1', () => effect('read').then(() => effect('write')));
    return effect('report');
  });
  await result((await stopDuring(job, REPEATABLE)).id);
  expect(runs).toEqual(['read on old', 'write on old', 'report on new']);
});

it.each(['section', 'task'])('keeps the lock of a %s across the handover', async (of) => {
  const both = (flow: Flow) => step(flow, 'read').then(() => step(flow, 'write'));
  const job = workflow('job', (_, flow) =>
    of === 'task' ? both(flow) : flow.context.lock('stock:1', () => both(flow)),
  );
  const rival = delay(500).then(() => world.client.locks.acquire('stock:1', () => runs.push('rival')));
  const { id } = await stopDuring(job, { options: of === 'task' ? { locks: ['stock:1'] } : {} });
  await Promise.all([result(id), world.until(rival)]);
  expect(runs).toEqual(['read on old', 'write on new', 'rival']);
});

it('hands over compensation between two undo functions', async () => {
  const job = workflow('job', async (_, flow) => {
    for (const name of ['a', 'b']) await flow.step(name, () => 1, { undo: (_, context) => work(name, context) });
    throw final('sold out');
  });
  const { id } = await stopDuring(job);
  expect(await result(`${id}.undo-1`)).toEqual({ undone: ['b', 'a'] });
  expect(runs).toEqual(['b on old', 'a on new']);
});

it('still runs a step that began before the workflow failed', async () => {
  const job = workflow('job', async (_, flow) => {
    await step(flow, 'a');
    await Promise.all([step(flow, 'b'), Promise.reject(final('no'))]);
  });
  expect(await outcome((await stopDuring(job)).id)).toMatchObject({ status: 'dead' });
  expect(runs).toEqual(['a on old', 'b on old']);
});

describe('without another agent', () => {
  it('finishes a short task', async () => {
    const job = workflow('job', async (_, flow) => {
      for (const name of ['a', 'b', 'c']) await step(flow, name, 1200);
    });
    const { id } = await stopDuring(job, { isAlone: true });
    expect(await world.client.task(id)).toMatchObject({ status: 'completed' });
  });

  it('interrupts no step of a long task, and gives a withheld step its full time', async () => {
    const job = workflow('job', async (_, flow) => {
      await step(flow, 'a');
      return Promise.race([flow.sleep('limit', 10_000), step(flow, 'b')]);
    });
    const { id } = await stopDuring(job, { isAlone: true });
    await world.advance(60_000);
    await offer(job);
    expect(await result(id)).toBe('b');
    expect(runs).toEqual(['a on old', 'b on new']);
  });
});
