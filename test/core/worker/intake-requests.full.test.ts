// How an agent fills its slots: the requests and round trips that it needs, and fetches for many slots.
import * as fc from 'fast-check';
import { caseCount } from '../../support/seeds.js';
import { Fleet, LATENCY_MS, times } from './intake-fleet.js';

it('refills a slot in a few round trips, however many capabilities the agent offers', async () => {
  const fleet = await new Fleet(20).open();
  await fleet.submit(times(10, { ms: 1000, capability: 19, priority: 3 }));
  await fleet.join('ann', { concurrency: 1 });
  await fleet.advance(11_000);
  const gaps = fleet.started.slice(1).map(({ at }, i) => at - fleet.started[i]!.at - 1000);
  expect(gaps).toEqual(Array(9).fill(2 * LATENCY_MS));
  // One for the task and one for the inbox.
  expect(fleet.gets).toBeLessThanOrEqual(2 * 11);
});

it('fetches for many slots without a request for each task', async () => {
  const fleet = await new Fleet(3).open();
  await fleet.submit(times(1000, { ms: 2000 }));
  await fleet.join('ann', { concurrency: 100 });
  await fleet.advance(1000);
  const before = fleet.gets + fleet.subscriptions + fleet.inspections;
  await fleet.advance(6000);
  expect(fleet.started).toHaveLength(400);
  // For each wave: the task that started first, and the others.
  expect(fleet.gets + fleet.subscriptions + fleet.inspections - before).toBeLessThanOrEqual(3 * 2);
});

it('stops watching its queues if its first tasks do not end soon', async () => {
  const fleet = await new Fleet().open();
  await fleet.submit(times(100, { ms: 60_000 }));
  await fleet.join('ann', { concurrency: 100 });
  await fleet.advance(200);
  await fleet.submit([{ ms: 10, priority: 0 }]);
  await fleet.advance(1000);
  expect(fleet.unacknowledged).toBe(100);
  await fleet.advance(2500);
  const { consumers } = (await fleet.client.instance.ports.bus.inspect('intake.task.c0.p1'))!;
  expect(consumers).toBe(0);
});

it('consumes its empty inbox while it is busy, since an unread inbox expires', async () => {
  const fleet = await new Fleet().open();
  const { instance } = await fleet.join('ann', { concurrency: 1 });
  await fleet.submit(times(5, { ms: 1000 }));
  await fleet.advance(500);
  expect(await fleet.until(instance.ports.bus.inspect('intake.inbox.ann'))).toMatchObject({ consumers: 1 });
});

it('polls the queues that it may not inspect, and does not repeat the refused request', async () => {
  const fleet = await new Fleet(2).open();
  const low = await fleet.submit(times(3, { ms: 500, priority: 3 }));
  const urgent = await fleet.submit(times(3, { ms: 500, capability: 1, priority: 0 }));
  fleet.refusesInspections = true;
  await fleet.join('ann', { concurrency: 1 });
  await fleet.advance(4000);
  expect(fleet.started.map(({ id }) => id)).toEqual([...urgent, ...low]);
  expect(fleet.inspections).toBe(8);
  expect(fleet.failures).toEqual([]);
});

it('lets several agents finish a backlog in order, although each overestimates its depth', async () => {
  const slots = fc.array(fc.constantFrom(20, 40, 150), { minLength: 2, maxLength: 4 });
  const property = fc.property(slots, fc.integer({ min: 100, max: 700 }), async (capacities, count) => {
    const fleet = await new Fleet().open();
    const ids = await fleet.submit(times(count, { ms: 1000 }));
    for (const [i, concurrency] of capacities.entries()) await fleet.join(`agent-${i}`, { concurrency });
    const total = capacities.reduce<number>((sum, capacity) => sum + capacity, 0);
    await fleet.advance(1100 * Math.ceil(count / total), () => expect(fleet.unacknowledged).toBeLessThanOrEqual(total));
    expect(fleet.started.map(({ id }) => id).sort()).toEqual(ids.toSorted());
    for (const i of capacities.keys()) {
      const own = fleet.started.filter(({ agent }) => agent === `agent-${i}`).map(({ id }) => id);
      expect(own).toEqual(ids.filter((id) => own.includes(id)));
    }
    expect(fleet.failures).toEqual([]);
  });
  await fc.assert(property, { numRuns: caseCount(8), endOnFailure: true });
});

it('does not keep a task in one of many full agents that have passed it around', async () => {
  const fleet = await new Fleet().open();
  for (let i = 0; i < 12; i++) await fleet.join(`agent-${i}`, { concurrency: 30 });
  await fleet.advance(200);
  await fleet.submit(times(360, { ms: 600_000 }));
  await fleet.advance(1000);
  const [urgent] = await fleet.submit([{ ms: 10, priority: 0 }]);
  await fleet.advance(500);
  await fleet.join('idle', { concurrency: 1 });
  await fleet.advance(3000);
  expect(fleet.started.at(-1)).toMatchObject({ id: urgent, agent: 'idle' });
});

it.each([0, 2])('does not wait for the inspection of a slow P3 queue before P%d tasks', async (priority) => {
  const fleet = await new Fleet().open();
  await fleet.submit(times(20, { ms: 1000, priority }));
  fleet.slow = 'intake.task.c0.p3';
  await fleet.join('ann', { concurrency: 1 });
  const from = fleet.clock.monotonic();
  await fleet.advance(10_000);
  expect(fleet.utilisation(1, from, 10_000)).toBeGreaterThan(0.98);
});

it.each([0, 4, 8, 12, 16, 20, 24])('runs each task once if the connection is cut %d ms into a fill', async (ms) => {
  const fleet = await new Fleet().open();
  const ids = await fleet.submit(times(300, { ms: 1000 }));
  const { instance } = await fleet.join('ann', { concurrency: 100 });
  await fleet.advance(ms);
  fleet.world.broker.cut(instance.ports.bus);
  await fleet.advance(8000);
  expect(fleet.started.map(({ id }) => id).sort()).toEqual(ids.toSorted());
  expect(fleet.unacknowledged).toBe(0);
});

it('serves a backlog while the queues of seven other capabilities do not respond', async () => {
  const fleet = await new Fleet(8).open();
  await fleet.submit(times(40, { ms: 1000 }));
  fleet.isSlow = (queue) => queue.startsWith('intake.task.') && !queue.includes('.c0.');
  await fleet.join('ann', { concurrency: 1 });
  const from = fleet.clock.monotonic();
  await fleet.advance(30_000);
  expect(fleet.utilisation(1, from, 30_000)).toBeGreaterThan(0.9);
});

it('notices that it may read an empty queue again, although it is always busy', async () => {
  const fleet = await new Fleet(2).open();
  fleet.isRefused = (queue) => queue.includes('.c1.');
  const { instance } = await fleet.join('ann', { concurrency: 2 });
  await fleet.advance(500);
  await fleet.submit(times(40, { ms: 2000, priority: 3 }));
  await fleet.advance(5000);
  expect(instance.refusals).toHaveLength(1);
  fleet.isRefused = () => false;
  await fleet.advance(15_000);
  expect(instance.refusals).toEqual([]);
});
