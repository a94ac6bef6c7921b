// The agent store returns the same results on Redis and on the embedded server for any sequence of operations.

import * as fc from 'fast-check';
import { keysFor } from '../../../src/app/catalog.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import type { AgentRecord } from '../../../src/core/registry/contract.js';
import { RedisAgentStore } from '../../../src/core/registry/redis-store.js';
import type { AgentStore } from '../../../src/core/registry/store.js';
import { embeddedRedis } from '../../support/embedded.js';
import { liveWorld } from './redis-world.js';
import { aCard } from './store-world.js';

// Thousands of sequential calls.
jest.setTimeout(240_000);

describe('the agent store on Redis', () => {
  let world: Awaited<ReturnType<typeof liveWorld>>;
  beforeEach(async () => {
    world = await liveWorld();
  });
  afterEach(() => world.close());

  it('matches the embedded server on random operations', async () => {
    const ids = fc.constantFrom('ann', 'bob');
    const instances = fc.constantFrom(
      'ann-aaaaaa',
      'ann-bbbbbb',
      'bob-aaaaaa',
      'bus:bob',
      'http:bob-aaaaaa',
      'http:bob-bbbbbb',
      'manager-m1',
      'client-c1',
    );
    const overHttp = fc.constantFrom('http:bob-aaaaaa', 'http:bob-bbbbbb');
    const command = fc.oneof(
      fc.record({
        do: fc.constant('joinIfFree' as const),
        agent: ids,
        instance: overHttp,
        state: fc.constantFrom('new' as const, 'running' as const),
      }),
      fc.record({ do: fc.constant('find' as const), agent: ids, instance: overHttp }),
      fc.record({ do: fc.constant('stuck' as const), instance: overHttp, count: fc.constantFrom(0, -1) }),
      fc.record({
        do: fc.constant('join' as const),
        agent: ids,
        run: fc.constantFrom('aaaaaa', 'bbbbbb'),
        capacity: fc.integer({ min: 1, max: 2 }),
      }),
      fc.record({
        do: fc.constant('leave' as const),
        agent: ids,
        instance: instances,
        reason: fc.constantFrom('stopped' as const, 'lease_expired' as const),
      }),
      fc.record({ do: fc.constant('beat' as const), instance: instances }),
      fc.record({ do: fc.constant('drain' as const), agent: ids, on: fc.boolean() }),
      fc.record({
        do: fc.constant('health' as const),
        agent: ids,
        health: fc.constantFrom('healthy' as const, 'unhealthy' as const),
      }),
      fc.record({ do: fc.constant('pass' as const), ms: fc.constantFrom(700, 5000, 15_000) }),
      fc.record({ do: fc.constant('silent' as const) }),
      fc.record({ do: fc.constant('forget' as const), instance: instances }),
    );
    type Step = typeof command extends fc.Arbitrary<infer T> ? T : never;
    const obey = async (store: AgentStore, clock: ManualClock, step: Step) => {
      switch (step.do) {
        case 'join': {
          const card = aCard(step.agent, { capacity: step.capacity });
          return store.join(card, `${step.agent}-${step.run}`, 'full', 15_000);
        }
        case 'joinIfFree':
          return store.joinIfFree(aCard(step.agent), step.instance, 15_000, step.state);
        case 'find':
          return store.find(step.agent, step.instance);
        case 'stuck':
          return store.setLent(step.instance, step.count);
        case 'leave':
          return store.leave(step.agent, step.instance, step.reason);
        case 'beat':
          return store.beat(step.instance, 15_000);
        case 'drain':
          return store.setDraining(step.agent, step.on);
        case 'health':
          return store.setHealth(step.agent, step.health);
        case 'pass':
          return clock.advance(step.ms);
        case 'silent':
          return [...(await store.silent())].sort((a, b) => (a.instance < b.instance ? -1 : 1));
        case 'forget':
          return store.forget(step.instance);
      }
    };
    let turn = 0;
    await fc.assert(
      fc.property(fc.array(command, { minLength: 5, maxLength: 40 }), async (steps) => {
        const keys = keysFor(`${world.keys.prefix}-both-${turn++}`);
        const clocks = [new ManualClock(), new ManualClock()] as const;
        const live = new RedisAgentStore(world.redis, world.redis, keys, {
          clock: clocks[0],
          now: () => clocks[0].now(),
        });
        const embedded = embeddedRedis();
        const memory = new RedisAgentStore(embedded, embedded, keys, { clock: clocks[1], now: () => clocks[1].now() });
        for (const instance of ['ann-aaaaaa', 'ann-bbbbbb', 'bob-aaaaaa', 'bob-bbbbbb', 'manager-m1', 'client-c1']) {
          for (const redis of [world.channels, embedded]) await redis.subscribe(keys.instanceChannel(instance));
        }
        for (const step of steps) {
          expect([step, await obey(live, clocks[0], step)]).toEqual([step, await obey(memory, clocks[1], step)]);
          expect(byId(await live.all())).toEqual(byId(await memory.all()));
          expect(await live.managers()).toEqual(await memory.managers());
        }
      }),
      { numRuns: 60 },
    );
  });
});

const byId = (records: readonly AgentRecord[]) =>
  Object.fromEntries(records.map((record) => [record.agent_id, record]));
