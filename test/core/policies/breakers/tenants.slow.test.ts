// A failing tenant blocks only itself, while an outage still opens the breaker of the capability.
import * as fc from 'fast-check';
import { capability } from 'muster';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { KnownBreakers } from '../../../../src/core/policies/breakers/known.js';
import { counts } from '../../../../src/core/policies/breakers/metrics.js';
import { TenantFailures } from '../../../../src/core/policies/breakers/tenant-failures.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { delay, offer, result, useManualWorld, why, world } from '../../worker/manual-workflows.js';

describe('the failures that count for a capability', () => {
  const results = fc.array(fc.tuple(fc.constantFrom('a', 'a', 'a', 'b', 'c'), fc.boolean()), {
    maxLength: 200,
    size: 'max',
  });
  function counted(sequence: readonly (readonly [string, boolean])[]): number {
    const window = new TenantFailures({ percent: 50, windowMs: 1000 }, 0);
    let total = 0;
    for (const [tenant, fails] of sequence) {
      if (fails) total += window.failed(tenant);
      else window.succeeded(tenant);
    }
    return total;
  }

  it('are at most twice the failures of the other tenants, and never more than there were', async () => {
    const holds = (sequence: [string, boolean][]) => {
      const failures = sequence.filter(([, fails]) => fails);
      const others = failures.filter(([tenant]) => tenant !== 'a');
      return counted(sequence) <= Math.min(failures.length, 2 * others.length);
    };
    await fc.assert(fc.property(results, holds));
  });

  it('are all failures of an outage, and none of a failing minority', () => {
    const rounds = (failing: string) =>
      Array.from({ length: 10 }, () =>
        [...'abcde'].map((tenant) => [tenant, failing.includes(tenant)] as const),
      ).flat();
    expect(counted(rounds('abcde'))).toBe(50);
    expect(counted(rounds('de'))).toBe(0);
  });
});

describe('with many tenants', () => {
  it('a process forgets their closed breakers, but no open one', () => {
    const known = new KnownBreakers(new ManualClock());
    const rules = { windowMs: 1000, volume: 1, percent: 50, openMs: 1000, maxOpenMs: 1000 };
    const names = Array.from({ length: 5000 }, (_, n) => `tenant:ask:t${n}`);
    for (const [n, name] of names.entries()) {
      const state = { state: n === 0 ? 'open' : 'closed', version: 1, since: 0, trips: 1, by: 'ann', rules } as const;
      known.learn({ name, now: n * 1000, state }, false);
    }
    expect(names.filter((name) => known.state(name) !== undefined).length).toBeLessThanOrEqual(1000);
    expect(known.isOpen(names[0]!)).toBe(true);
  });

  it('their breakers share one metric label per capability', () => {
    const labels: unknown[] = [];
    const metrics = { add: (_: unknown, label: unknown) => labels.push(label) };
    for (const breaker of ['tenant:ask:acme', 'tenant:ask.ann:bits', 'capability:ask'])
      counts['breaker.opened']!({ breaker, by: 'ann', trips: 1 } as never, metrics as never);
    expect(labels).toEqual([{ breaker: 'tenant:ask' }, { breaker: 'tenant:ask' }, { breaker: 'capability:ask' }]);
  });
});

describe('in a fleet', () => {
  useManualWorld();

  const retry = { max_attempts: 100, base_ms: 100, cap_ms: 1000 };
  const submit = (tenant: string, count: number) =>
    Promise.all(Array.from({ length: count }, () => world.client.submit('ask', { tenant }, { tenant, retry })));
  const open = async () =>
    (await world.client.instance.ports.breakers.list()).flatMap(({ name, state }) =>
      state?.state === 'closed' ? [] : [name],
    );
  function model(fails: (tenant: string) => boolean) {
    const calls: string[] = [];
    const ask = capability('ask').handle(async (input) => {
      const { tenant } = input as { tenant: string };
      calls.push(tenant);
      await delay(10);
      if (fails(tenant)) throw new Error('refused');
      return 'text';
    });
    return { ask, calls };
  }

  it("defers a failing tenant's tasks until a probe succeeds, and runs the others' immediately", async () => {
    let isBroken = true;
    const { ask, calls } = model((tenant) => isBroken && tenant === 'acme');
    await offer(ask);
    await offer(ask);
    const failing = await submit('acme', 100);
    await world.advance(2000);
    expect(await open()).toContain('tenant:ask:acme');
    const [deferred] = await submit('acme', 1);
    const [other] = await submit('bits', 1);
    const before = calls.length;
    await world.advance(100);
    expect(calls.slice(before)).toEqual(['bits']);
    expect(await world.client.task(other!.id)).toMatchObject({ status: 'completed' });
    expect(await why(deferred!.id)).toMatchObject({ reason: 'breaker_open' });
    isBroken = false;
    for (const { id } of failing) await result(id);
    expect(await open()).toEqual([]);
  });

  it("opens the capability's breaker in an outage, and a failing tenant's backlog does not keep it open", async () => {
    let isDown = true;
    const { ask } = model((tenant) => isDown || tenant === 'acme');
    await offer(ask);
    await Promise.all(['bits', 'cogs', 'dyno'].map((tenant) => submit(tenant, 8)));
    await world.advance(2000);
    expect(await open()).toContain('capability:ask');
    await world.client.run({
      tasks: Array.from({ length: 60 }, () => ({
        capability: 'ask',
        tenant: 'acme',
        priority: 'P1',
        parameters: { tenant: 'acme' },
      })),
    });
    isDown = false;
    const [other] = await submit('bits', 1);
    await world.advance(25_000);
    expect(await world.client.task(other!.id)).toMatchObject({ status: 'completed' });
    expect(await open()).not.toContain('capability:ask');
  });

  it.each([
    ['one of two', 1, 1],
    ['two of five', 2, 3],
  ])(
    'takes the broken agents out of service if %s are broken, although there is only one tenant',
    async (_, bad, good) => {
      for (let n = 0; n < good; n++) await offer(model(() => false).ask);
      await submit('acme', 30);
      await world.advance(1000);
      for (let n = 0; n < bad; n++) await offer(model(() => true).ask);
      await submit('acme', 200);
      await world.advance(2000);
      expect(await open()).toEqual(Array(bad).fill(expect.stringMatching(/^ask@agent-\d+$/)));
      const later = await submit('acme', 20);
      await world.advance(100);
      for (const { id } of later)
        expect(await world.client.task(id)).toMatchObject({ status: 'completed', attempt: 1 });
    },
  );

  it("does not defer the only tenant's backlog for the probes of a broken agent", async () => {
    await offer(capability('ask').handle(() => delay(60_000).then(() => 'text')));
    await offer(model(() => true).ask);
    const tasks = await submit('acme', 100);
    await world.advance(1000);
    const deferred: unknown[] = [];
    // A failed probe is deferred too, with the error of its handler.
    await world.client.subscribe('task.put_off', (event) => void (event.error === 'refused' || deferred.push(event)));
    await world.advance(40_000);
    expect(deferred).toHaveLength(0);
    for (const { id } of tasks) await world.client.cancel(id);
  });

  it("names a tenant's open breaker in the groups of its dead letters only", async () => {
    await offer(capability('ask').handle((tenant) => Promise.reject(new Error(`${tenant} refused`))));
    for (const tenant of ['bits', ...Array(20).fill('acme')])
      await world.client.submit('ask', tenant, { tenant, retry: { max_attempts: 1 } });
    await world.advance(3000);
    const groups = await world.until((await world.until(DeadLetters.of(world.client.instance))).groups({}));
    expect(groups.map(({ message, changes }) => [message, changes.some(({ what }) => what === 'breaker')])).toEqual([
      ['acme refused', true],
      ['bits refused', false],
    ]);
  });

  it('keeps an agent in service that fails the tasks of only one of its tenants', async () => {
    await offer(model((tenant) => tenant === 'acme').ask);
    await offer(model(() => false).ask);
    for (let round = 0; round < 25; round++) {
      await submit('acme', 4);
      await submit('bits', 4);
      await world.advance(100);
    }
    expect(await open()).toEqual([expect.stringMatching(/^tenant:ask\.agent-\d+:acme$/)]);
  });

  it('returns an agent to service as soon as the tenant fails on the others too', async () => {
    const slow = capability('ask').handle(() => delay(1000).then(() => Promise.reject(new Error('refused'))));
    await offer(model(() => true).ask);
    await offer(slow);
    await submit('acme', 100);
    await world.advance(500);
    expect(await open()).toEqual([expect.stringMatching(/^ask@agent-\d+$/)]);
    await world.advance(1000);
    expect(await open()).toEqual(['tenant:ask:acme']);
  });
});
