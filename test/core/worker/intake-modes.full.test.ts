// An agent that switches between pull and push: what it holds, and the order of its tasks.
import * as fc from 'fast-check';
import { DEFAULT_WEIGHTS } from '../../../src/core/tasks/rules/class-order.js';
import { caseCount } from '../../support/seeds.js';
import { starvationBound } from '../../support/starvation-bound.js';
import { Fleet, times } from './intake-fleet.js';

it('holds no more than one prefetch of each queue, however often it switches', async () => {
  const load = fc.record({
    concurrency: fc.constantFrom(2, 4, 10),
    reserveP0: fc.nat(1),
    priorities: fc.subarray([0, 1, 2, 3], { minLength: 2, maxLength: 3 }),
    shortMs: fc.constantFrom(30, 80),
    /** Runs of long tasks take all slots, with this many short tasks for each slot between them. */
    shortRun: fc.constantFrom(6, 20, 1000),
    longMs: fc.constantFrom(700, 1100, 1600),
  });
  const property = fc.property(load, async ({ concurrency, reserveP0, priorities, shortMs, shortRun, longMs }) => {
    const fleet = await new Fleet().open();
    const durationOf = (i: number): number => (Math.floor(i / concurrency + 1) % shortRun === 0 ? longMs : shortMs);
    for (const priority of priorities)
      await fleet.submit(Array.from({ length: 60 * concurrency }, (_, i) => ({ ms: durationOf(i), priority })));
    await fleet.join('ann', { concurrency, reserveP0 });
    const limit = concurrency + priorities.length * 5 * concurrency;
    await fleet.advance(8000, () => {
      if (fleet.unacknowledged > limit) throw new Error(`The agent holds ${fleet.unacknowledged} messages`);
    });
    expect(fleet.started.length).toBeGreaterThan(6 * concurrency);
    expect(fleet.failures).toEqual([]);
  });
  await fc.assert(property, { numRuns: caseCount(12), endOnFailure: true });
});

it.each([0, 1])('stays in push mode while a low class waits behind short tasks (reserveP0: %d)', async (reserveP0) => {
  const fleet = await new Fleet().open();
  await fleet.submit([...times(400, { ms: 50 }), ...times(100, { ms: 50, priority: 3 })]);
  await fleet.join('ann', { concurrency: 4, reserveP0 });
  await fleet.advance(1000);
  const { subscriptions, gets } = fleet;
  await fleet.advance(3500);
  expect(fleet).toMatchObject({ subscriptions, gets });
});

it('keeps long tasks in order while short P0 tasks run in its reserved slots', async () => {
  const fleet = await new Fleet().open();
  const ids = await fleet.submit(Array.from({ length: 60 }, (_, i) => ({ ms: 1500 + ((i * 577) % 1000) })));
  await fleet.join('ann', { concurrency: 12, reserveP0: 8 });
  for (let i = 0; i < 80; i++) {
    await fleet.submit(times(8, { ms: 1, priority: 0 }));
    await fleet.advance(100);
    expect(fleet.unacknowledged).toBeLessThanOrEqual(12);
  }
  const long = fleet.started.filter(({ priority }) => priority === 'P2').map(({ id }) => id);
  expect(long.length).toBeGreaterThan(12);
  expect(long).toEqual(ids.slice(0, long.length));
});

it('switches to push for a backlog of short P0 tasks, although most of its slots are reserved', async () => {
  const fleet = await new Fleet().open();
  fleet.responseMs = 2;
  await fleet.submit(times(300, { ms: 30, priority: 0 }));
  await fleet.join('ann', { concurrency: 4, reserveP0: 3 });
  await fleet.advance(1000);
  const { gets } = fleet;
  await fleet.advance(1000);
  expect(fleet).toMatchObject({ gets, running: 4 });
});

it('serves P3 within its starvation bound, however often it switches', async () => {
  const load = fc.record({
    concurrency: fc.constantFrom(1, 2, 4),
    priority: fc.nat(2),
    shortMs: fc.constantFrom(5, 20, 40, 70),
    shortRun: fc.integer({ min: 6, max: 60 }),
    longMs: fc.constantFrom(1300, 1600, 2500),
  });
  const property = fc.property(load, async ({ concurrency, priority, shortMs, shortRun, longMs }) => {
    const fleet = await new Fleet().open();
    const durationOf = (i: number): number => (Math.floor(i / concurrency + 1) % shortRun === 0 ? longMs : shortMs);
    await fleet.submit(Array.from({ length: 260 }, (_, i) => ({ ms: durationOf(i), priority })));
    await fleet.submit(times(30, { ms: shortMs, priority: 3 }));
    await fleet.join('ann', { concurrency });
    while (fleet.started.length < 250) await fleet.advance(1000);
    const classes = fleet.started.slice(0, 250).map((task) => task.priority[1]);
    const runs = classes.join('').split('3');
    expect(Math.max(...runs.map((run) => run.length))).toBeLessThanOrEqual(starvationBound(DEFAULT_WEIGHTS, 3));
  });
  const examples = [[{ concurrency: 1, priority: 1, shortMs: 40, shortRun: 38, longMs: 2500 }]];
  await fc.assert(property, { numRuns: caseCount(12), endOnFailure: true, examples });
});

describe("with fetchMode 'push' and tasks so long that RabbitMQ would close the channel of a waiting message", () => {
  const ackAfterMs = 10_000;

  it('holds no message much longer than ackAfterMs, and runs each task once, in order', async () => {
    const load = fc.record({
      concurrency: fc.constantFrom(1, 2, 4),
      priorities: fc.subarray([0, 1, 2, 3], { minLength: 2, maxLength: 3 }),
      // Tasks shorter than ackAfterMs also keep the last of several messages waiting for longer.
      ms: fc.constantFrom(9000, 25_000, 60_000),
    });
    const property = fc.property(load, async ({ concurrency, priorities, ms }) => {
      const fleet = await new Fleet().open();
      const classes = [];
      for (const priority of priorities) classes.push(await fleet.submit(times(5 * concurrency, { ms, priority })));
      await fleet.join('ann', { concurrency, fetchMode: 'push', ackAfterMs });
      await fleet.advance(2 * ackAfterMs);
      await fleet.advance(5 * priorities.length * ms, () => {
        if (fleet.unacknowledged > concurrency) throw new Error(`The agent holds ${fleet.unacknowledged} messages`);
      });
      const started = fleet.started.map(({ id }) => id);
      for (const ids of classes) expect(started.filter((id) => ids.includes(id))).toEqual(ids);
      expect(fleet.failures).toEqual([]);
    });
    await fc.assert(property, { numRuns: caseCount(6), endOnFailure: true });
  });

  it('leaves the waiting tasks to an idle agent', async () => {
    const fleet = await new Fleet().open();
    const [, waiting] = await fleet.submit([{ ms: 60_000 }, { ms: 10 }]);
    await fleet.join('ann', { concurrency: 1, fetchMode: 'push', ackAfterMs });
    await fleet.join('bob', { concurrency: 1, fetchMode: 'push' });
    await fleet.advance(ackAfterMs - 1000);
    expect(fleet.started).toHaveLength(1);
    await fleet.advance(ackAfterMs);
    expect(fleet.started.at(-1)).toMatchObject({ id: waiting, agent: 'bob' });
  });

  it('returns to push mode once tasks are short', async () => {
    const fleet = await new Fleet().open();
    await fleet.submit([{ ms: 20_000 }, ...times(400, { ms: 20 })]);
    await fleet.join('ann', { concurrency: 1, fetchMode: 'push', ackAfterMs });
    await fleet.advance(24_000);
    const { gets } = fleet;
    expect(gets).toBeGreaterThan(0);
    await fleet.advance(10_000);
    expect([fleet.gets, fleet.started.length]).toEqual([gets, 401]);
  });
});
