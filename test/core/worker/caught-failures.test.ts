// A handler that has continued past a failure takes the same branch in its later runs.
import { type Context, capability, workflow } from 'muster';
import { delay, final, offer, outcome, replay, result, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

class Declined extends Error {}
let effects: string[];
let tried: Set<string>;
beforeEach(() => {
  effects = [];
  tried = new Set();
});

const isFirst = (name: string): boolean => !tried.has(name) && Boolean(tried.add(name));
const effect = ({ once }: Context, name: string) => once(name, () => effects.push(name));
const flaky = ({ once }: Context, name: string) =>
  once(name, () => {
    if (isFirst(name)) throw new Declined(name);
    effects.push(name);
  });

async function run(handler: (context: Context) => Promise<unknown>): Promise<string> {
  await offer(capability('job', { retry: { max_attempts: 2 } }).handle((_, context) => handler(context)));
  return start('job');
}

describe('a failure of once()', () => {
  it.each(['wait', 'retry', 'replay'])('that led to a fallback is repeated after a %s', async (cause) => {
    const id = await run(async (context) => {
      try {
        await flaky(context, 'card');
      } catch (error) {
        if (!(error instanceof Declined)) throw error;
        await effect(context, 'debit');
      }
      if (cause === 'wait') await context.sleep('later', 60_000);
      else if (isFirst('end')) throw cause === 'retry' ? new Error('down') : final('down');
    });
    if (cause === 'replay') await outcome(id).then(() => replay(id));
    await result(id);
    expect(effects).toEqual(['debit']);
  });

  it.each([0, 60_000])('is tried again if the handler throws it after a notice and %i ms', async (ms) => {
    const id = await run(async (context) => {
      try {
        await Promise.all(['a', 'b', 'c'].map((name) => flaky(context, name)));
      } catch (error) {
        await effect(context, 'notice');
        await context.sleep('later', ms);
        throw error;
      }
    });
    await result(id);
    expect(effects.sort()).toEqual(['a', 'b', 'c', 'notice']);
  });

  it('is tried again if only its siblings have run', async () => {
    const id = await run(async (context) => {
      const [first] = await Promise.allSettled([flaky(context, 'a'), effect(context, 'b')]);
      if (first.status === 'rejected') throw new Error('incomplete');
    });
    await result(id);
    expect(effects).toEqual(['b', 'a']);
  });

  it('is tried again by the handler itself after a wait', async () => {
    const id = await run((context) =>
      flaky(context, 'a').catch(() => context.sleep('pause', 60_000).then(() => flaky(context, 'a'))),
    );
    await result(id);
    expect(effects).toEqual(['a']);
  });
});

describe('a limited wait', () => {
  const direct = async (context: Context) => {
    await context
      .lock('account:1', () => effect(context, 'direct'), { waitMs: 500 })
      .catch(() => effect(context, 'fallback'));
    await context.sleep('later', 60_000);
  };

  it('for a lock times out again although the lock is free', async () => {
    const held = await world.until(world.client.locks.acquire('account:1'));
    const id = await run(direct);
    await world.until(held.release());
    await result(id);
    expect(effects).toEqual(['fallback']);
  });

  it('for a lock does not time out if an earlier run had the lock', async () => {
    const id = await run(direct);
    const held = await world.until(world.client.locks.acquire('account:1'));
    await world.advance(90_000);
    await world.until(held.release());
    await result(id);
    expect(effects).toEqual(['direct']);
  });

  it.each(['handler', 'workflow'])('of a %s for a result times out again', async (kind) => {
    const code = async (context: Context) => {
      const task = await context.client.submit('slow');
      const waited = context.client.result(task, { timeoutMs: 500 });
      await effect(context, await waited.then(() => 'fast').catch(() => 'fallback'));
      await context.sleep('later', 40 * 60_000);
    };
    await offer(
      capability('slow').handle(() => delay(4000)),
      kind === 'handler'
        ? capability('job').handle((_, context) => code(context))
        : workflow('job', (_, flow) => code(flow.context)),
    );
    await result(await start('job'));
    expect(effects).toEqual(['fallback']);
  });
});
