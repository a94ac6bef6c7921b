// Runs the BreakerStore contract tests on Redis, and compares it with the embedded server on random operations.

import * as fc from 'fast-check';
import type { Redis } from 'ioredis';
import { keysFor } from '../../../../src/app/catalog.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { BreakerStore } from '../../../../src/core/policies/breakers/redis-store.js';
import { embeddedRedis } from '../../../support/embedded.js';
import { describeOnRedis, openStoreRedis } from '../../../support/store-server.js';
import { testKeys } from '../../../support/test-keys.js';
import { aReport, RULES, testBreakerStore } from './store.suite.js';

async function liveWorld() {
  const keys = testKeys();
  const clock = new ManualClock();
  const opened: Redis[] = [];
  const open = async () => {
    const redis = await openStoreRedis('breaker-store-test');
    opened.push(redis);
    return redis;
  };
  const another = async () => new BreakerStore(await open(), await open(), keys, { now: () => clock.now() });
  const redis = await open();
  return {
    redis,
    keys,
    clock,
    another,
    store: await another(),
    offer: async (capability: string, agents: readonly string[]) => {
      for (const agent of agents) await redis.hset(keys.offers(capability), agent, `1 ${agent}-aaaaaa`);
    },
    pass: (ms: number) => clock.advance(ms),
    close: async () => {
      const left = await redis.keys(`${keys.prefix}*`);
      if (left.length > 0) await redis.del(...left);
      for (const connection of opened) connection.disconnect();
    },
  };
}

testBreakerStore(liveWorld);

describeOnRedis('the breaker store on Redis', () => {
  let world: Awaited<ReturnType<typeof liveWorld>>;
  beforeEach(async () => {
    world = await liveWorld();
  });
  afterEach(() => world.close());

  it('uses the Redis clock by default', async () => {
    const store = new BreakerStore(world.redis, world.redis, world.keys);
    const [answer] = await store.report([aReport({ failed: 20 })]);
    expect(Math.abs(answer!.now - Date.now())).toBeLessThan(60_000);
    expect(answer!.state!.tryAt).toBe(answer!.now + 5000);
  });

  it('expires its window keys', async () => {
    await world.store.report([aReport({ failed: 1, reporter: { id: 'ann', failing: true, outcomes: 1 } })]);
    for (const key of [world.keys.breakerWindow('billing'), world.keys.breakerReporters('billing')]) {
      expect(await world.redis.pttl(key)).toBeGreaterThan(0);
    }
  });

  it('keeps only the current window of a breaker whose calls all succeed', async () => {
    for (let n = 0; n < 100; n++) {
      await world.store.report([aReport({ succeeded: 1, reporter: { id: `pod-${n}`, failing: false, outcomes: 1 } })]);
      world.pass(RULES.windowMs / 6);
    }
    for (const key of [world.keys.breakerWindow('billing'), world.keys.breakerReporters('billing')])
      expect(await world.redis.hlen(key)).toBeLessThanOrEqual(7);
  });

  it('opens although an earlier version has left a day of slices in its window', async () => {
    const slices = Array.from({ length: 17_280 }, (_, n) => [`${world.clock.now() - 60_000 - 5000 * n} s`, 1]);
    await world.redis.hset(world.keys.breakerWindow('billing'), Object.fromEntries(slices));
    expect(await world.store.report([aReport({ failed: 20 })])).toMatchObject([{ changed: 'open' }]);
  });

  it("updates the registry when an agent's breaker opens and closes", async () => {
    const heard: unknown[] = [];
    const listener = await openStoreRedis('breaker-store-test-registry');
    await listener.subscribe(world.keys.registryChannel);
    listener.on('message', (_, text: string) => heard.push(JSON.parse(text)));
    await world.store.report([aReport({ name: 'deploy@ann', failed: 20 })]);
    await world.store.close('deploy@ann', { by: 'cli', reason: 'mended' });
    await world.store.report([aReport({ name: 'billing', failed: 20 })]);
    await listener.ping();
    listener.disconnect();
    const about = { kind: 'breaker', agent_id: 'ann', capability: 'deploy' };
    expect(heard).toEqual([
      { ...about, open: true },
      { ...about, open: false },
    ]);
  });

  it('matches the embedded server on random operations', async () => {
    const names = fc.constantFrom('billing', 'capability:deploy', 'deploy@ann');
    const holders = fc.constantFrom('ann#1', 'bob#1');
    const random = fc.constantFrom(0, 0.25, 0.999);
    const error = fc.constantFrom(undefined, { code: 'E', message: 'a "b" / c' });
    // Redis expires a window after twice its length in real time, which also passes during this test.
    const rules = fc.constantFrom(RULES, { windowMs: 12_000, volume: 2, percent: 33.5, openMs: 700, maxOpenMs: 900 });
    const command = fc.oneof(
      fc.record({
        do: fc.constant('report' as const),
        name: names,
        succeeded: fc.nat(8),
        failed: fc.nat(8),
        rules,
        trip: fc.boolean(),
        error,
        reporter: fc.constantFrom(
          undefined,
          ...[1, 3, 10, 40].flatMap((outcomes) => [
            { id: 'ann', failing: true, outcomes },
            { id: 'bob', failing: true, outcomes },
            { id: 'bob', failing: false, outcomes },
          ]),
        ),
        unless: fc.constantFrom(undefined, 'capability:deploy'),
        random,
      }),
      fc.record({ do: fc.constant('probe' as const), name: names, holder: holders }),
      fc.record({
        do: fc.constant('probed' as const),
        name: names,
        holder: holders,
        result: fc.constantFrom('succeeded' as const, 'failed' as const, 'released' as const),
        error,
        random,
      }),
      fc.record({ do: fc.constant('open' as const), name: names, rules, forMs: fc.constantFrom(undefined, 900) }),
      fc.record({ do: fc.constant('close' as const), name: names }),
      fc.record({ do: fc.constant('pass' as const), ms: fc.constantFrom(1, 170, 700, 5000, 30_000, 90_000_000) }),
    );
    type Step = typeof command extends fc.Arbitrary<infer T> ? T : never;
    const given = <T extends object>(fields: T): T =>
      Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as T;
    const obey = async (store: BreakerStore, clock: ManualClock, step: Step): Promise<unknown> => {
      switch (step.do) {
        case 'report': {
          const { do: _, ...report } = step;
          return store.report([aReport(given(report) as never)]);
        }
        case 'probe':
          return store.probe(step.name, step.holder, 5000);
        case 'probed':
          return store.probed(
            step.name,
            step.holder,
            step.result,
            given({ random: step.random, error: step.error }) as never,
          );
        case 'open':
          return store.open(
            step.name,
            given({ by: 'cli', reason: 'why', rules: step.rules, forMs: step.forMs }) as never,
          );
        case 'close':
          return store.close(step.name, { by: 'cli', reason: 'why' });
        case 'pass':
          return clock.advance(step.ms);
      }
    };
    let turn = 0;
    // Each run creates a separate store on this connection.
    world.redis.setMaxListeners(0);
    await fc.assert(
      fc.property(fc.array(command, { minLength: 5, maxLength: 40 }), async (steps) => {
        const keys = keysFor(`${world.keys.prefix}-both-${turn++}`);
        const clocks = [new ManualClock(), new ManualClock()] as const;
        const live = new BreakerStore(world.redis, world.redis, keys, { now: () => clocks[0].now() });
        const embedded = embeddedRedis();
        const memory = new BreakerStore(embedded, embedded, keys, { now: () => clocks[1].now() });
        for (const step of steps) {
          expect([step, await obey(live, clocks[0], step)]).toEqual([step, await obey(memory, clocks[1], step)]);
          const list = await live.list();
          expect(list).toEqual(await memory.list());
          const open = list.filter(({ state }) => state?.state !== 'closed').map(({ name }) => name);
          expect((await world.redis.smembers(keys.openBreakers)).sort()).toEqual(open);
        }
      }),
      { numRuns: 150 },
    );
  });
});
