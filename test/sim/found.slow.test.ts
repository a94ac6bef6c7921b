// Regression tests for bugs that simulations found, on a manual clock and without randomness.

import { agent } from '../../src/app/agent/define.js';
import type { Client } from '../../src/app/client/client.js';
import type { ManualClock } from '../../src/base/time/manual-clock.js';
import { capability } from '../../src/core/worker/capability.js';
import type { Self } from '../../src/interfaces/testing/simulation/fleet.js';
import { ManualWorld } from '../../src/interfaces/testing/simulation/manual-world.js';
import { simulate } from '../../src/interfaces/testing/simulation/simulate.js';
import { planOf } from './plan.js';

const quick = capability('quick').handle(() => 'done');
/** Completes after a minute. */
const slow = (clock: ManualClock) =>
  capability('slow').handle(async () => {
    await new Promise<void>((resolve) => clock.after(60_000, resolve));
    return 'done at last';
  });

it('a run that started as one task ends with its last task, not its first', async () => {
  const world = await ManualWorld.open();
  const { client } = world;
  const hand = await agent('hand', [quick, slow(world.clock)]).start(client);
  const first = await client.submit('quick', {}, { notBefore: new Date(world.clock.now() + 5000) });
  const run = client.runOutcome(first.id);
  const last = await client.submit('slow', {}, { after: [first] });
  let isOver = false;
  void run.then(() => {
    isOver = true;
  });
  expect(await world.until(client.result(first))).toBe('done');
  await world.advance(10_000);
  expect(isOver).toBe(false);
  // A late caller, or one that asks for the task, gets the same result.
  const asked = client.runOutcome(first.id);
  expect(await world.until(client.outcome(first.id))).toMatchObject({ status: 'completed', output: 'done' });
  expect(await world.until(run)).toEqual({ run: first.id, status: 'completed' });
  expect(await world.until(asked)).toEqual({ run: first.id, status: 'completed' });
  expect(await client.task(last.id)).toMatchObject({ status: 'completed' });
  await world.until(hand.stop());
  await world.close();
});

it('a task routed to an agent whose host is permanently gone does not stay in its inbox', async () => {
  const work = (self: Self) => [
    capability('work').handle(async () => {
      await self.sleep(50);
      return 'done';
    }),
  ];
  const report = await simulate({
    seed: 1,
    // The first agent is the least loaded and is paused, so tasks routed to it wait in its inbox.
    agents: [
      { id: 'ann', offers: work, options: { concurrency: 8 } },
      { id: 'ben', offers: work, options: { concurrency: 1 } },
    ],
    operations: Array.from({ length: 4 }, (_, i) => ({
      id: `op-${i}`,
      at: 1000,
      client: 1,
      text: 'submit work to the freest',
      perform: async (client: Client) => [(await client.submit('work', {}, { route: 'least-connections' })).id],
    })),
    faults: [
      { at: 900, do: 'pause', who: 'agent-1', ms: 10_000 },
      { at: 1100, do: 'gone', who: 'agent-1' },
    ],
  });
  expect(report.history.entries.filter(({ what }) => what === 'handled')).toHaveLength(4);
  expect(report.violations).toEqual([]);
});

it('a lock request that is aborted while its process subscribes to notices leaves the lock free', async () => {
  const world = await ManualWorld.open();
  const { locks } = world.client;
  const caller = new AbortController();
  const request = locks.acquire('env:production', { signal: caller.signal });
  caller.abort(new Error('no longer needed'));
  await expect(request).rejects.toThrow('no longer needed');
  await world.advance(1000);
  const next = await world.until(locks.acquire('env:production', { waitMs: 0 }));
  await next.release();
  await world.close();
});

it('a completed session refuses claims, except those that the task which completed it repeats', async () => {
  const world = await ManualWorld.open();
  const { client } = world;
  const seen: unknown[] = [];
  const investigate = capability('investigate').handle(async (_, context) => {
    const session = context.client.sessions.at('slow');
    seen.push([await session.claim('why'), await session.release('why')]);
    await session.complete({ outcome: 'found' });
    if (context.attempt === 1) throw new Error('try again');
  });
  const ann = await agent('ann', investigate).start(client);
  await client.sessions.start('slow');
  const run = async () => world.until(client.outcome(await client.submit('investigate')));
  expect(await run()).toMatchObject({ status: 'completed' });
  expect(seen).toEqual([
    [true, true],
    [false, false],
  ]);
  expect(await run()).toMatchObject({ status: 'dead', error: { code: 'SESSION_COMPLETED' } });
  await world.until(ann.stop());
  await world.close();
});

it('a redriven task that a rewind returns to its state before death counts as having died once', async () => {
  expect((await simulate(planOf(375, { rewind: true }))).violations).toEqual([]);
});

it('a handler continues although a rewind has lost the record of its wait', async () => {
  expect((await simulate(planOf(478_554, { rewind: true }))).violations).toEqual([]);
});

it('a stopping agent may decline an attempt whose end a rewind has lost', async () => {
  expect((await simulate(planOf(52, { rewind: true }))).violations).toEqual([]);
});

it('an operation for an unknown client is rejected', async () => {
  const operation = { id: 'fetch', at: 500, client: 2, text: 'fetch a page', perform: async () => [] };
  await expect(simulate({ seed: 1, agents: [], operations: [operation] })).rejects.toThrow('is for client 2');
});
