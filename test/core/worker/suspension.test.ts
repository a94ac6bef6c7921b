// A plain handler that waits continues where it was. Only a failure or an interruption starts it again.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { sleep } from '../../../src/base/time/clock.js';
import { type AgentOptions, agent, type Context, capability } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { eventually } from '../../support/eventually.js';

const HOUR = 3_600_000;

let world: ManualWorld;
let running: { stop(): Promise<unknown> }[];
let seen: unknown[];

beforeEach(async () => {
  world = await ManualWorld.open();
  running = [];
  seen = [];
});

afterEach(async () => {
  for (const each of running) await world.until(each.stop());
  await world.close();
});

type Handler = (context: Context, input: never) => unknown;

async function start(handler: Handler, options: AgentOptions = {}, id = 'ann'): Promise<void> {
  const offers = [
    capability('work', { mayDecide: true }).handle((input, context) => handler(context, input as never)),
    capability('slow').handle(() => sleep(world.clock, 5000)),
    capability('mail').handle(() => void seen.push('mail')),
  ];
  running.push(await agent(id, offers, { concurrency: 1, ...options }).start(world.client));
}

const outcomeOf = (task: Parameters<typeof world.client.outcome>[0]) => world.until(world.client.outcome(task));
const run = async () => outcomeOf(await world.client.submit('work'));

const WAITS: Record<string, (context: Context) => Promise<unknown>> = {
  subtask: (context) => context.subtask('pay', 'slow'),
  subtasks: (context) => context.subtasks('pay', 'slow', [1, 2]),
  result: async (context) => context.result(await context.client.submit('slow')),
  sleep: (context) => context.sleep('nap', HOUR),
  approval: (context) => context.approval('ok', { expiresMs: HOUR }),
  decision: (context) => context.decision('ok', { expiresMs: HOUR }),
  'a handoff that nobody answers': (context) => context.handOff('mail', { reason: 'busy', ask: true }),
  'a wait under a lock': (context) => context.lock('db:a', () => context.sleep('nap', HOUR)),
  'a wait under a breaker': (context) => context.breaker('api', () => context.sleep('nap', HOUR)),
  'a wait of the client beside a sleep': async (context) =>
    Promise.all([context.client.result(await context.client.submit('slow')), context.sleep('nap', HOUR)]),
};

it.each(Object.keys(WAITS))('runs its code once around %s', async (name) => {
  await start(async (context) => {
    seen.push('before');
    try {
      await WAITS[name]!(context);
    } catch {
      seen.push('catch');
    } finally {
      seen.push('finally');
    }
    return context.attempt > 1;
  });
  expect(await run()).toMatchObject({ status: 'completed', output: true });
  expect(seen).toEqual(['before', 'finally']);
});

it('runs its code once while its budget asks for more', async () => {
  await start(async (context) => {
    seen.push('before');
    await context.spend({ usd: 1 });
    await context.once('buy', () => seen.push('buy'));
  });
  const task = await world.client.submit('work', {}, { budget: { usd: 1 }, onBudgetSpent: 'ask' });
  await world.advance(10_000);
  expect(seen).toEqual(['before']);
  await world.client.budgets.raise(task.id, { usd: 5 });
  expect(await outcomeOf(task)).toMatchObject({ status: 'completed' });
  expect(seen).toEqual(['before', 'buy']);
});

it.each([false, true])('runs neither catch nor finally after a handoff; asked: %s', async (ask) => {
  await start((context, { accepts }: { accepts?: string }) =>
    accepts === undefined
      ? context.handOff('mail', { reason: 'not mine', ask }).finally(() => seen.push('finally'))
      : context.client.handoffs.accept(accepts),
  );
  const task = await world.client.submit('work');
  await world.advance(5000);
  if (ask) await world.client.submit('work', { accepts: (await world.client.handoffs.list(task.id))[0]!.id });
  await outcomeOf(task);
  expect(seen).toEqual(['mail']);
});

it('lets another branch work and wait while the task is suspended', async () => {
  await start(async (context) => {
    const late = async (): Promise<void> => {
      await sleep(world.clock, 10_000);
      await context.progress(0.5);
      await context.emit('half');
      await context.once('x', () => seen.push('once'));
      await context.subtask('mail', 'mail');
      seen.push('continued');
    };
    await Promise.all([late(), context.sleep('nap', HOUR).then(() => seen.push('woke'))]);
  });
  expect(await run()).toMatchObject({ status: 'completed' });
  expect(seen).toEqual(['once', 'mail', 'continued', 'woke']);
});

it('completes when plain code wins a race against its wait', async () => {
  await start((context) => Promise.race([context.approval('ok'), sleep(world.clock, 10_000).then(() => 'timer')]));
  expect(await run()).toMatchObject({ status: 'completed', output: 'timer' });
});

it('frees its slot, and keeps its locks', async () => {
  await start((context) => context.lock('db:a', () => context.sleep('nap', HOUR)));
  const task = await world.client.submit('work');
  await world.advance(200);
  await world.client.submit('mail');
  await world.advance(HOUR / 2);
  expect(seen).toEqual(['mail']);
  expect((await world.client.locks.get('db:a'))?.holders).toMatchObject([{ task: task.id }]);
});

it('stays on its agent while that is busy, although another is free', async () => {
  const handler: Handler = async (context, { ms }: { ms?: number }) => {
    if (ms !== undefined) return sleep(world.clock, ms);
    seen.push(context.agent);
    await context.sleep('nap', 5000);
  };
  await start(handler);
  const task = await world.client.submit('work');
  await world.client.submit('work', { ms: 120_000 });
  await world.advance(3000);
  await start(handler, {}, 'ben');
  expect(await outcomeOf(task)).toMatchObject({ status: 'completed' });
  expect(seen).toEqual(['ann']);
});

it('frees the slots of its limits, and continues only within them', async () => {
  let active = 0;
  const work = async (): Promise<void> => {
    seen.push(++active);
    await sleep(world.clock, 3000);
    active -= 1;
  };
  await start((context) => work().then(() => context.sleep('nap', 4000).then(work)), { concurrency: 4 });
  await world.client.limits.set('db', { concurrency: 1 });
  const tasks = await Promise.all([1, 2, 3].map(() => world.client.submit('work', {}, { limits: ['db'] })));
  for (const task of tasks) expect(await outcomeOf(task)).toMatchObject({ status: 'completed' });
  expect(seen).toEqual(Array(6).fill(1));
});

it('unwinds when it is cancelled, before the next task of its order key starts', async () => {
  await start(
    async (context, { isFirst }: { isFirst?: boolean }) => {
      if (!isFirst) return void seen.push('next');
      await context.approval('ok').finally(() => sleep(world.clock, 3000).then(() => seen.push('finally')));
    },
    { concurrency: 2 },
  );
  const first = await world.client.submit('work', { isFirst: true }, { orderKey: 'k' });
  const next = await world.client.submit('work', {}, { orderKey: 'k' });
  await world.advance(5000);
  await world.client.cancel(first);
  await outcomeOf(next);
  expect(seen).toEqual(['finally', 'next']);
});

it('continues on the next release when its agent stops, without seeing an error', async () => {
  const handler: Handler = async (context) => {
    await context.once('charge', () => seen.push('charge'));
    await context.approval('ok').catch(() => seen.push('catch'));
    return context.agent;
  };
  await start(handler, { release: 'v1' });
  const task = await world.client.submit('work');
  await world.advance(5000);
  await world.until(running.pop()!.stop());
  await start(handler, { release: 'v2' }, 'ben');
  await world.client.approve(task);
  expect(await outcomeOf(task)).toMatchObject({ status: 'completed', output: 'ben' });
  expect(seen).toEqual(['charge']);
});

describe('an agent with too many waiting handlers', () => {
  it('takes other capabilities, and more of theirs only when one has ended', async () => {
    await start((context) => context.approval('ok', { question: String(seen.push('work')) }), { waiting: 2 });
    const tasks = [];
    for (const name of ['work', 'work', 'work', 'mail']) {
      tasks.push(await world.client.submit(name));
      await world.advance(2000);
    }
    expect(seen).toEqual(['work', 'work', 'mail']);
    await world.client.approve(tasks[0]!);
    await world.advance(5000);
    expect(seen).toEqual(['work', 'work', 'mail', 'work']);
  });

  it('still takes the subtasks that they need', async () => {
    const handler: Handler = (context, { depth }: { depth: number }) =>
      depth === 0 ? context.subtask('leaf', 'slow') : context.subtask('next', 'work', { depth: depth - 1 });
    await start(handler, { waiting: 2 });
    expect(await outcomeOf(await world.client.submit('work', { depth: 5 }))).toMatchObject({ status: 'completed' });
  });
});

it('is collected after its agent has stopped', async () => {
  let held!: WeakRef<object>;
  await start(async (context) => {
    const local = {};
    held = new WeakRef(local);
    await context.lock('db:a', () => context.sleep('nap', HOUR));
    return local;
  });
  await world.client.submit('work');
  await world.advance(60_000);
  await world.until(running.pop()!.stop());
  setFlagsFromString('--expose-gc');
  const isCollected = (): boolean => {
    runInNewContext('gc')();
    return held.deref() === undefined;
  };
  // V8 does not promise to free an object in the first collection.
  expect(await eventually(isCollected, Boolean)).toBe(true);
});

it.each([500, 2000])('continues after a wait of %d ms although the slots await a mutex that it holds', async (ms) => {
  let mutex = Promise.resolve<unknown>(undefined);
  await start((context) => {
    mutex = mutex.then(() => context.sleep('nap', ms));
    return mutex;
  });
  const tasks = await Promise.all([1, 2, 3].map(() => world.client.submit('work')));
  await world.advance(60_000);
  for (const { id } of tasks) expect(await world.client.task(id)).toMatchObject({ status: 'completed' });
});
