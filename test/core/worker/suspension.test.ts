// The code of a handler cannot observe that its task is suspended.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { sleep } from '../../../src/base/time/clock.js';
import { agent, type Context, capability } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { eventually } from '../../support/eventually.js';

const HOUR = 3_600_000;

let world: ManualWorld;
let running: { stop(): Promise<unknown> };
let seen: string[];

beforeEach(async () => {
  world = await ManualWorld.open();
  seen = [];
});

afterEach(async () => {
  await world.until(running.stop());
  await world.close();
});

async function start(handler: (context: Context) => unknown): Promise<void> {
  const offers = [
    capability('work').handle((_, context) => handler(context)),
    capability('slow').handle(() => sleep(world.clock, 5000)),
    capability('mail').handle(() => void seen.push('mail')),
  ];
  running = await agent('ann', offers, { concurrency: 1 }).start(world.client);
}

const run = async () => world.until(world.client.outcome(await world.client.submit('work')));

const WAITS: Record<string, (context: Context) => Promise<unknown>> = {
  subtask: (context) => context.subtask('pay', 'slow'),
  subtasks: (context) => context.subtasks('pay', 'slow', [1, 2]),
  result: async (context) => context.result(await context.client.submit('slow')),
  sleep: (context) => context.sleep('nap', HOUR),
  approval: (context) => context.approval('ok', { expiresMs: HOUR }),
  decision: (context) => context.decision('ok', { expiresMs: HOUR }),
  'a wait under a lock': (context) => context.lock('db:a', () => context.sleep('nap', HOUR)),
  'a wait under a breaker': (context) => context.breaker('api', () => context.sleep('nap', HOUR)),
  'a wait of the client beside a sleep': async (context) =>
    Promise.all([context.client.result(await context.client.submit('slow')), context.sleep('nap', HOUR)]),
};

it.each(Object.keys(WAITS))('runs no catch, and runs finally once, around %s', async (name) => {
  await start(async (context) => {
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
  expect(seen).toEqual(['finally']);
});

it('runs neither catch nor finally after a handoff', async () => {
  await start((context) => context.handOff('mail', { reason: 'not mine' }).finally(() => seen.push('finally')));
  await run();
  expect(seen).toEqual(['mail']);
});

it('gives no effect to what another branch does after the suspension', async () => {
  await start(async (context) => {
    const late = async (): Promise<void> => {
      await sleep(world.clock, 10_000);
      await Promise.any([
        context.client.submit('mail'),
        context.once('x', () => seen.push('once')),
        context.progress(1),
      ]);
      seen.push('continued');
    };
    await Promise.all([context.attempt === 1 && late(), context.sleep('nap', HOUR)]);
  });
  expect(await run()).toMatchObject({ status: 'completed' });
  expect(seen).toEqual([]);
});

it('records an effect in progress before it suspends', async () => {
  const charge = () => sleep(world.clock, 20_000).then(() => seen.push('charge'));
  await start((context) => Promise.all([context.once('charge', charge), context.sleep('nap', HOUR)]));
  await run();
  expect(seen).toEqual(['charge']);
});

it('frees the slot and the locks immediately', async () => {
  await start((context) => context.lock('db:a', () => context.sleep('nap', HOUR)));
  await world.client.submit('work');
  await world.advance(200);
  await world.client.submit('mail');
  await world.advance(200);
  expect(seen).toEqual(['mail']);
  expect((await world.client.locks.get('db:a'))?.holders ?? []).toEqual([]);
});

it('lets the abandoned run be collected', async () => {
  let held!: WeakRef<object>;
  await start(async (context) => {
    const local = {};
    held = new WeakRef(local);
    await context.lock('db:a', () => context.sleep('nap', HOUR));
    return local;
  });
  await world.client.submit('work');
  await world.advance(60_000);
  setFlagsFromString('--expose-gc');
  const isCollected = (): boolean => {
    runInNewContext('gc')();
    return held.deref() === undefined;
  };
  // V8 does not promise to free an object in the first collection.
  expect(await eventually(isCollected, Boolean)).toBe(true);
});
