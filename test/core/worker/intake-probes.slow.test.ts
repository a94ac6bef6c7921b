// The probe of an open capability breaker: whatever waits in the queues, a recovered capability resumes soon.
import * as fc from 'fast-check';
import { openBreaker } from '../../../src/core/policies/breakers/manage.js';
import { PROBE_LEASE_MS } from '../../../src/core/policies/breakers/prober.js';
import { caseCount } from '../../support/seeds.js';
import { BREAKER, Fleet, times } from './intake-fleet.js';

async function trip(fleet: Fleet, capability = 0): Promise<void> {
  await fleet.submit(times(BREAKER.volume, { ms: 10, capability, fails: true }));
  await fleet.advance(500);
  fleet.started.length = 0;
}

const startedIds = (fleet: Fleet): string[] => fleet.started.map(({ id }) => id);

it('starts one live task as the probe, and the others after it, whatever stale messages precede it', async () => {
  const load = fc.record({
    stale: fc.constantFrom(0, 1, 60),
    cause: fc.constantFrom('cancelled', 'limit paused'),
    priority: fc.nat(3),
    fetchMode: fc.constantFrom('pull', 'push'),
  });
  const property = fc.property(load, async ({ stale, cause, priority, fetchMode }) => {
    const fleet = await new Fleet().open();
    await fleet.join('ann', { concurrency: 4, fetchMode });
    await trip(fleet);
    const ids = await fleet.submit(times(stale, { ms: 10, priority, limit: 'k' }));
    if (cause === 'cancelled') await fleet.until(Promise.all(ids.map((id) => fleet.client.cancel(id))));
    else await fleet.until(fleet.client.limits.pause('k', 3_600_000));
    const live = await fleet.submit(times(3, { ms: 1000, priority }));
    await fleet.advance(8000);
    expect(startedIds(fleet)).toEqual(live);
    expect(fleet.started[1]!.at).toBeGreaterThanOrEqual(fleet.started[0]!.at + 1000);
    expect(fleet.failures).toEqual([]);
  });
  await fc.assert(property, { numRuns: caseCount(24), endOnFailure: true });
});

it('starts a P0 task as the probe in a reserved slot, although a P2 task has waited longer', async () => {
  const fleet = await new Fleet(2).open();
  await fleet.join('ann', { concurrency: 2, reserveP0: 1 });
  await trip(fleet, 1);
  const [long, waiting] = await fleet.submit([{ ms: 20_000 }, { ms: 10, capability: 1 }]);
  await fleet.advance(5000);
  const [urgent] = await fleet.submit([{ ms: 10, capability: 1, priority: 0 }]);
  await fleet.advance(2000);
  expect(startedIds(fleet)).toEqual([long, urgent]);
  await fleet.advance(15_000);
  expect(startedIds(fleet)).toEqual([long, urgent, waiting]);
});

it('starts an addressed task as the probe if no other task waits', async () => {
  const fleet = await new Fleet().open();
  await fleet.join('ann', { concurrency: 4 });
  await trip(fleet);
  for (const id of ['bob', 'cy', 'dan']) await fleet.join(id, { concurrency: 4 });
  await fleet.advance(10_000);
  const addressed = await fleet.submit([{ ms: 10, to: 'ann' }]);
  await fleet.advance(100);
  expect(startedIds(fleet)).toEqual(addressed);
});

describe('a probe that outlasts maxOpenMs', () => {
  const NEXT_PROBE_MS = BREAKER.maxOpenMs + PROBE_LEASE_MS + 5000;

  it('does not deadlock with a task of its capability that it waits for', async () => {
    const fleet = await new Fleet().open();
    const agent = await fleet.join('ann', { concurrency: 1 });
    await trip(fleet);
    const [parent] = await fleet.submit([{ ms: 10, hasChild: true }]);
    await fleet.advance(BREAKER.maxOpenMs);
    expect([fleet.started.length, agent.busy]).toEqual([2, 0]);
    expect(await fleet.until(fleet.client.outcome(parent!))).toMatchObject({ status: 'completed' });
  });

  it('is followed by a task of another tenant', async () => {
    const fleet = await new Fleet().open();
    await fleet.join('ann', { concurrency: 10 });
    await trip(fleet);
    const [hung] = await fleet.submit(times(5, { ms: 600_000, tenant: 'acme' }));
    const [other] = await fleet.submit([{ ms: 10, tenant: 'bits' }]);
    await fleet.advance(NEXT_PROBE_MS);
    expect(startedIds(fleet).slice(0, 2)).toEqual([hung, other]);
  });

  it('closes the breaker if it succeeds while no other task waits', async () => {
    const fleet = await new Fleet().open();
    const agent = await fleet.join('ann', { concurrency: 4 });
    await trip(fleet);
    const [, stale] = await fleet.submit([{ ms: 30_000 }, { ms: 10 }]);
    await fleet.until(fleet.client.cancel(stale!));
    await fleet.advance(29_000);
    expect(agent.instance.breakers.known.isOpen('capability:c0')).toBe(true);
    await fleet.advance(5000);
    expect(agent.instance.breakers.known.isOpen('capability:c0')).toBe(false);
  });

  it('is followed by one more probe, and closes the breaker if it succeeds late', async () => {
    const fleet = await new Fleet().open();
    await fleet.join('ann', { concurrency: 10 });
    await trip(fleet);
    await fleet.submit([{ ms: NEXT_PROBE_MS }, ...times(5, { ms: 600_000 })]);
    await fleet.advance(NEXT_PROBE_MS);
    expect(fleet.started).toHaveLength(2);
    await fleet.advance(4000);
    expect(fleet.started).toHaveLength(6);
  });
});

it("takes one task as the probe of the agent's own breaker, and leaves the order of the others", async () => {
  const fleet = await new Fleet().open();
  const { instance } = await fleet.join('ann', { concurrency: 8 });
  await fleet.until(openBreaker(instance, 'c0@ann', { by: 'operator', reason: 'test', forMs: 2000 }));
  await fleet.advance(100);
  const ids = await fleet.submit(times(6, { ms: 1000 }));
  await fleet.advance(2500);
  expect(startedIds(fleet)).toEqual(ids.slice(0, 1));
  await fleet.advance(2000);
  expect(startedIds(fleet)).toEqual(ids);
  for (const id of ids) expect(await fleet.until(fleet.client.task(id))).toMatchObject({ attempt: 1 });
});
