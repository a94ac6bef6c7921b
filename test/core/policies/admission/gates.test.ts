// Pauses and fleet-wide breakers, judged by when handlers start and by what reaches the broker.
import * as fc from 'fast-check';
import { capability, workflow } from 'muster';
import { closeBreaker, openBreaker } from '../../../../src/core/policies/breakers/manage.js';
import { setPaused } from '../../../../src/core/tasks/views/queues.js';
import { caseCount, seedOr } from '../../../support/seeds.js';
import { Fleet, type Job } from '../../worker/intake-fleet.js';
import { offer, outcome, result, useManualWorld, why, world } from '../../worker/manual-workflows.js';

const ORDER = { by: 'operator', reason: 'maintenance' };
const GATES = {
  pause: (job: Job) => job.capability === 0,
  'capability:c0': (job: Job) => job.capability === 0,
  'tenant:c0:acme': (job: Job) => job.capability === 0 && job.tenant === 'acme',
};

it('a closed gate stops exactly its tasks, and opening it starts them, even without a manager', async () => {
  const job = fc.record(
    {
      ms: fc.constantFrom(1, 200),
      capability: fc.nat(1),
      priority: fc.nat(3),
      tenant: fc.constantFrom('acme', 'bits'),
      to: fc.constant('ann'),
      limit: fc.constant('shared'),
    },
    { requiredKeys: ['ms', 'capability', 'priority'] },
  );
  const load = fc.record({
    gate: fc.constantFrom(...(Object.keys(GATES) as (keyof typeof GATES)[])),
    jobs: fc.array(job, { minLength: 4, maxLength: 15 }),
    fetchMode: fc.constantFrom('pull', 'push'),
  });
  const property = fc.property(load, async ({ gate, jobs, fetchMode }) => {
    const fleet = await new Fleet(2).open();
    const { instance, limits } = fleet.client;
    await fleet.until(limits.set('shared', { concurrency: 1 }));
    await fleet.join('ann', { concurrency: 3, fetchMode });
    await fleet.until<unknown>(gate === 'pause' ? setPaused(instance, 'c0', true) : openBreaker(instance, gate, ORDER));
    const ids = await fleet.submit(jobs);
    const started = () => fleet.started.map(({ id }) => id).sort();
    await fleet.advance(6000);
    expect(started()).toEqual(ids.filter((_, i) => !GATES[gate](jobs[i]!)).sort());
    expect(fleet.world.broker.depths().filter(({ queue, ready }) => queue.includes('.task.') && ready > 0)).toEqual([]);
    await fleet.until<unknown>(
      gate === 'pause' ? setPaused(instance, 'c0', false) : closeBreaker(instance, gate, ORDER),
    );
    await fleet.advance(4000);
    expect(started()).toEqual([...ids].sort());
    expect(fleet.failures).toEqual([]);
  });
  await fc.assert(property, { numRuns: caseCount(20), seed: seedOr(1), endOnFailure: true });
});

describe('with a manager', () => {
  useManualWorld();

  it('publishes one task while a probe is due, although no agent takes it', async () => {
    const { instance } = world.client;
    await offer(capability('other').handle(() => 1));
    const published: string[] = [];
    await world.client.subscribe('task.ready', ({ task }) => void published.push(String(task)));
    await openBreaker(instance, 'capability:work', { ...ORDER, forMs: 1000 });
    await world.client.submit('work', {}, { priority: 'P3' });
    const first = await world.client.submit('work');
    await world.client.submit('work');
    await world.advance(30_000);
    expect(published).toEqual([first.id]);
  });

  it('releases a large backlog by class and then by age', async () => {
    const { instance } = world.client;
    await setPaused(instance, 'work', true);
    const ids: string[] = [];
    for (let n = 0; n < 300; n++)
      ids.push((await world.client.submit('work', n, { priority: n < 299 ? 'P2' : 'P0' })).id);
    const order: string[] = [];
    await world.client.subscribe('task.ready', ({ task }) => void order.push(String(task)));
    await world.until(setPaused(instance, 'work', false));
    await world.advance(1000);
    expect(order).toEqual([ids[299], ...ids.slice(0, 299)]);
  });

  it('frees the locks of a withheld task for other capabilities', async () => {
    await offer(capability('other').handle(() => 'done'));
    const lock = await world.until(world.client.locks.acquire('db:orders'));
    const waiting = await world.client.submit('work', {}, { locks: ['db:orders'] });
    const other = await world.client.submit('other', {}, { locks: ['db:orders'] });
    await setPaused(world.client.instance, 'work', true);
    await world.until(lock.release());
    expect(await result(other.id)).toBe('done');
    expect(await why(waiting.id)).toMatchObject({ reason: 'capability_paused' });
  });

  it("names the tenant's breaker as the obstacle", async () => {
    await openBreaker(world.client.instance, 'tenant:work:acme', ORDER);
    const { id } = await world.client.submit('work', {}, { tenant: 'acme' });
    expect(await why(id)).toMatchObject({ reason: 'breaker_open', facts: { breaker: 'tenant:work:acme' } });
  });

  it.each([undefined, 'acme'])('compensates a workflow whose breaker has opened (tenant: %s)', async (tenant) => {
    const { instance } = world.client;
    const breaker = tenant === undefined ? 'capability:order' : `tenant:order:${tenant}`;
    const undone: string[] = [];
    await offer(
      workflow(capability('order', { retry: { max_attempts: 1 } }), async (_, flow) => {
        await flow.step('reserve', () => 1, { undo: () => void undone.push('reserve') });
        await flow.step('outage', async () => void (await openBreaker(instance, breaker, ORDER)));
        throw new Error('connection refused');
      }),
    );
    const { id } = await world.client.submit('order', {}, { tenant });
    await outcome(id);
    await world.advance(1000);
    expect(undone).toEqual(['reserve']);
    expect(await instance.ports.breakers.list()).toMatchObject([{ name: breaker, state: { state: 'open' } }]);
  });
});
