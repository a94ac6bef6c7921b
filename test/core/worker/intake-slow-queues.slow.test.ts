// Queues that take longer to respond than a fetch waits for them.
import * as fc from 'fast-check';
import { caseCount } from '../../support/seeds.js';
import { Fleet, times } from './intake-fleet.js';

/** Leaves the first messages marked as redelivered, as an agent does that stops while it holds them. */
async function returnOnce(fleet: Fleet, queue: string, count: number): Promise<void> {
  const { bus } = fleet.client.instance.ports;
  const held = [];
  for (let i = 0; i < count; i++) held.push((await fleet.until(bus.get(queue)))!);
  for (const delivery of held) delivery.requeue();
  await fleet.advance(1);
}

describe('a queue that responds slowly', () => {
  it.each([
    [1, 600, 0],
    [4, 600, 0],
    [4, 4100, 0],
    [1, 600, 1],
  ])('does not starve beside a backlog (%d slots, %d ms, P%d)', async (concurrency, slowMs, priority) => {
    const fleet = await new Fleet(2).open();
    const ids = await fleet.submit(times(4, { ms: 1000, capability: 1, priority }));
    await fleet.submit(times(50 * concurrency, { ms: 1000, priority: 1 }));
    fleet.slow = `intake.task.c1.p${priority}`;
    fleet.slowMs = slowMs;
    await fleet.join('ann', { concurrency });
    await fleet.advance(45_000, () => expect(fleet.running).toBeLessThanOrEqual(concurrency));
    expect(fleet.started.map(({ id }) => id).filter((id) => ids.includes(id))).toEqual(ids);
    expect(fleet.failures).toEqual([]);
  });

  it('does not make the other slots wait for its response', async () => {
    const fleet = await new Fleet(2).open();
    await fleet.submit(Array.from({ length: 400 }, (_, i) => ({ ms: 400 + ((i * 577) % 400) })));
    await fleet.submit(times(50, { ms: 600, capability: 1 }));
    fleet.slow = 'intake.task.c1.p2';
    fleet.slowMs = 2500;
    await fleet.join('ann', { concurrency: 10 });
    const from = fleet.clock.monotonic();
    await fleet.advance(15_000);
    expect(fleet.utilisation(10, from, 15_000)).toBeGreaterThan(0.8);
  });

  it('leaves its task to an idle agent, instead of keeping it behind a long task', async () => {
    const fleet = await new Fleet().open();
    const [urgent] = await fleet.submit([{ ms: 10, priority: 0 }]);
    await fleet.submit([{ ms: 600_000 }]);
    fleet.slow = 'intake.task.c0.p0';
    fleet.slowMs = 900;
    await fleet.join('ann', { concurrency: 1 });
    await fleet.advance(3000);
    await fleet.join('bob', { concurrency: 1 });
    await fleet.advance(3000);
    expect(fleet.started.at(-1)).toMatchObject({ id: urgent, agent: 'bob' });
  });

  it('does not delay the P0 tasks of a healthy queue for more than one fetch', async () => {
    const fleet = await new Fleet(4).open();
    for (const capability of [1, 2, 3]) await fleet.submit(times(10, { ms: 300, capability }));
    await fleet.submit(times(100, { ms: 300 }));
    fleet.isSlow = (queue) => /c[1-3]\.p2$/.test(queue);
    fleet.slowMs = 5000;
    await fleet.join('ann', { concurrency: 1 });
    for (let i = 0; i < 12; i++) {
      const [urgent] = await fleet.submit([{ ms: 10, priority: 0 }]);
      await fleet.advance(1700);
      expect(fleet.started.map(({ id }) => id)).toContain(urgent);
    }
  });

  it('leaves no slot or message behind, whenever the agent is drained or the capability paused', async () => {
    const property = fc.property(fc.nat(6000), fc.boolean(), async (afterMs, drains) => {
      const fleet = await new Fleet().open();
      await fleet.submit([...times(10, { ms: 1000, priority: 0 }), ...times(10, { ms: 1000 })]);
      fleet.slow = 'intake.task.c0.p0';
      fleet.slowMs = 900;
      const agent = await fleet.join('ann', { concurrency: 1 });
      await fleet.advance(afterMs);
      if (drains) void agent.drain();
      else await agent.instance.ports.agents.setPaused('c0', true);
      await fleet.advance(1);
      const started = fleet.started.length;
      await fleet.advance(3000);
      expect([fleet.started.length, agent.busy, fleet.unacknowledged]).toEqual([started, 0, 0]);
    });
    await fc.assert(property, { numRuns: caseCount(30), endOnFailure: true });
  });

  it('leaves a task that was returned before to an idle agent, after a single late response', async () => {
    const fleet = await new Fleet().open();
    const [urgent] = await fleet.submit([{ ms: 10, priority: 0 }]);
    await returnOnce(fleet, 'intake.task.c0.p0', 1);
    await fleet.submit([{ ms: 600_000 }]);
    fleet.slow = 'intake.task.c0.p0';
    fleet.slowMs = 5;
    await fleet.join('ann', { concurrency: 1 });
    await fleet.advance(1400);
    fleet.slow = undefined;
    await fleet.advance(2000);
    await fleet.join('bob', { concurrency: 1 });
    await fleet.advance(3000);
    expect(fleet.started.at(-1)).toMatchObject({ id: urgent, agent: 'bob' });
  });

  it('does not starve beside tasks that outlast ackAfterMs', async () => {
    const fleet = await new Fleet().open();
    const [urgent] = await fleet.submit([{ ms: 10, priority: 0 }]);
    await fleet.submit(times(6, { ms: 30_000 }));
    fleet.slow = 'intake.task.c0.p0';
    fleet.slowMs = 900;
    await fleet.join('ann', { concurrency: 1, ackAfterMs: 10_000 });
    await fleet.advance(100_000);
    expect(fleet.started.map(({ id }) => id)).toContain(urgent);
  });
});

it('holds at most one task of each slow queue of a class, and keeps starting other tasks', async () => {
  const load = fc.record({
    queues: fc.constantFrom(2, 3),
    concurrency: fc.constantFrom(1, 4),
    priority: fc.constantFrom(2, 3),
    slowMs: fc.constantFrom(600, 900, 1400),
  });
  const property = fc.property(load, async ({ queues, concurrency, priority, slowMs }) => {
    const fleet = await new Fleet(queues + 1).open();
    for (let capability = 1; capability <= queues; capability++) {
      await fleet.submit(times(30, { ms: 1000, capability, priority }));
      await returnOnce(fleet, `intake.task.c${capability}.p${priority}`, 20);
    }
    await fleet.submit(times(100 * concurrency, { ms: 1000, priority: 1 }));
    await fleet.join('ann', { concurrency, fetchMode: 'pull' });
    await fleet.advance(3000);
    fleet.isSlow = (queue) => /c[1-3]\./.test(queue) && queue.endsWith(`.p${priority}`);
    fleet.slowMs = slowMs;
    let held = 0;
    await fleet.advance(90_000, () => {
      held = Math.max(held, fleet.unacknowledged - concurrency);
    });
    expect(held).toBeLessThanOrEqual(queues);
    const gapsMs = fleet.started.slice(1).map(({ at }, i) => at - fleet.started[i]!.at);
    expect(Math.max(...gapsMs)).toBeLessThan(5000);
  });
  await fc.assert(property, { numRuns: caseCount(6), endOnFailure: true });
});
