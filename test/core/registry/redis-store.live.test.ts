// Runs the AgentStore contract tests on Redis, plus Redis-specific tests.

import * as fc from 'fast-check';
import { RedisAgentStore } from '../../../src/core/registry/redis-store.js';
import type { TaskStore } from '../../../src/core/stores.js';
import { redisTaskStore } from '../../../src/core/tasks/redis-store.js';
import { eventually } from '../../support/eventually.js';
import { describeOnRedis } from '../../support/store-server.js';
import { liveWorld } from './redis-world.js';
import { testAgentStore } from './store.suite.js';
import { testReserving } from './store-reserving.suite.js';
import { aCard } from './store-world.js';

jest.setTimeout(120_000);

testAgentStore(liveWorld);
testReserving(liveWorld);

describeOnRedis('the agent store on a real Redis', () => {
  let world: Awaited<ReturnType<typeof liveWorld>>;
  beforeEach(async () => {
    world = await liveWorld();
  });
  afterEach(() => world.close());

  /** A store that uses Redis TIME and the system clock, as in production. */
  const realStore = async () => new RedisAgentStore(await world.open(), await world.open(), world.keys);

  it('uses the Redis clock by default', async () => {
    const store = await realStore();
    const record = await store.join(aCard('ann'), 'ann-aaaaaa', 'full', 60);
    expect(Math.abs(Date.parse(record.created_at) - Date.now())).toBeLessThan(60_000);
    const silent = await eventually(
      () => store.silent(),
      (seen) => seen.length > 0,
    );
    expect(silent).toEqual([{ instance: 'ann-aaaaaa', agent: 'ann', cause: 'lease_expired' }]);
  });

  it("keeps an agent's last-seen time longer than a dead agent's record", async () => {
    const store = await realStore();
    const record = await store.join(aCard('ann'), 'ann-aaaaaa', 'full', 15_000);
    expect(await world.redis.pttl(world.keys.beat('ann'))).toBeGreaterThan(2 * 3_600_000);
    await store.beat('ann-aaaaaa', 15_000);
    expect(await world.redis.pttl(world.keys.beat('ann'))).toBeGreaterThan(2 * 3_600_000);
    // If the time is missing anyway, the agent is not reported as just seen.
    await world.redis.del(world.keys.beat('ann'));
    expect(await store.find('ann')).toMatchObject({ last_heartbeat: record.updated_at });
    expect((await store.all())[0]).toMatchObject({ last_heartbeat: record.updated_at });
  });

  it('notifies the local process of a change before the call resolves', async () => {
    const store = await realStore();
    const heard: string[] = [];
    await store.onChange(
      (change) => void heard.push(`${change.kind} ${'capability' in change ? change.capability : ''}`),
    );
    await store.join(aCard('ann'), 'ann-aaaaaa', 'full', 15_000);
    expect(heard.splice(0)).toEqual(['joined ']);
    await store.setDraining('ann', true);
    expect(heard.splice(0)).toEqual(['draining ']);
    await store.setPaused('mill', true);
    expect(heard.splice(0)).toEqual(['paused mill']);
    await store.leave('ann', 'ann-aaaaaa', 'stopped');
    expect(heard.splice(0)).toEqual(['left ']);
  });

  it('detects a process whose connection was closed by the server', async () => {
    const store = await realStore();
    await store.join(aCard('ann'), 'ann-aaaaaa', 'full', 15_000);
    const link = await world.open();
    await link.subscribe(world.keys.instanceChannel('ann-aaaaaa'));
    expect(await store.silent()).toEqual([]);
    link.disconnect();
    const silent = await eventually(
      () => store.silent(),
      (seen) => seen.length > 0,
    );
    expect(silent).toEqual([{ instance: 'ann-aaaaaa', agent: 'ann', cause: 'agent_gone' }]);
  });

  it('formats every timestamp as JavaScript does', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: Date.UTC(2400, 1, 29) }), async (ms) => {
        const store = new RedisAgentStore(world.redis, world.redis, world.keys, { now: () => ms });
        const { created_at } = await store.join(aCard('ann'), `ann-${ms}`, 'full', 15_000);
        expect(created_at).toBe(new Date(ms).toISOString());
        await store.leave('ann', `ann-${ms}`, 'stopped');
      }),
      {
        numRuns: 200,
        examples: [[Date.UTC(2000, 1, 29, 23, 59, 59, 999)], [Date.UTC(2100, 1, 28)], [Date.UTC(2024, 11, 31)]],
      },
    );
  });

  it('leaves the slots that an agent keeps for P0', async () => {
    await world.store.join(aCard('ann', { capacity: 3, reserve_p0: 1 }), 'ann-aaaaaa', 'full', 15_000);
    const answers = await Promise.all(['a', 'b', 'c'].map((id) => world.store.reserve('code-review', id)));
    expect(answers).toEqual([{ agent: 'ann' }, { agent: 'ann' }, { none: 'all_full' }]);
  });

  it('never oversubscribes with 100 concurrent reservations, and leaves no requested slot free', async () => {
    const capacityOf = (i: number) => (i % 3) + 1;
    await Promise.all(
      Array.from({ length: 150 }, (_, i) =>
        world.store.join(aCard(`n${i}`, { capacity: capacityOf(i) }), `n${i}-aaaaaa`, 'full', 15_000),
      ),
    );
    const stores = await Promise.all(Array.from({ length: 10 }, () => world.another()));
    const taken = new Map<string, number>();
    let refused = 0;
    const chooser = async (who: number) => {
      for (let i = 0; i < 4; i++) {
        const answer = await stores[who % 10]!.reserve('code-review', `t${who}-${i}`);
        if ('agent' in answer) taken.set(answer.agent, (taken.get(answer.agent) ?? 0) + 1);
        else refused += 1;
      }
    };
    await Promise.all(Array.from({ length: 100 }, (_, who) => chooser(who)));
    for (const [agent, count] of taken) expect(count).toBe(capacityOf(Number(agent.slice(1))));
    expect([taken.size, refused]).toEqual([150, 100]);
  });

  it('spreads load evenly over a fleet larger than its sample', async () => {
    await Promise.all(
      Array.from({ length: 100 }, (_, i) =>
        world.store.join(aCard(`n${i}`, { capacity: 10 }), `n${i}-aaaaaa`, 'full', 15_000),
      ),
    );
    for (let i = 0; i < 500; i += 50) {
      await Promise.all(Array.from({ length: 50 }, (_, j) => world.store.reserve('code-review', `t${i + j}`)));
    }
    // The average is 5. Picking the best of 16 keeps every agent within about one of that.
    for (const { in_flight } of await world.store.all()) expect(in_flight >= 3 && in_flight <= 6).toBe(true);
  });

  describe('with the task store', () => {
    const context = { owner: 'client-a', traceparent: '', root: 't1', hops: 0 };
    const task = {
      id: 't1',
      capability: 'code-review',
      priority: 2,
      body: '{}',
      maxAttempts: 3,
      dependencies: [],
      requiresApproval: false,
    } as const;
    let tasks: TaskStore;
    const loadOf = async () =>
      Object.fromEntries((await world.store.all()).map(({ agent_id, in_flight }) => [agent_id, in_flight]));
    beforeEach(async () => {
      tasks = redisTaskStore(world.redis, await world.open(), world.keys);
      await tasks.submit({ ...task, leastConnections: true }, context, 'digest');
      for (const agent of ['ann', 'bob']) await world.store.join(aCard(agent), `${agent}-aaaaaa`, 'full', 15_000);
    });

    it('a task reserved twice takes one slot', async () => {
      for (let i = 0; i < 5; i++) await world.store.reserve('code-review', 't1');
      const { ann, bob } = await loadOf();
      expect(ann! + bob!).toBe(1);
    });

    it('a claim turns the reserved slot into a held slot, whichever agent claims', async () => {
      await world.store.setDraining('bob', true);
      expect(await world.store.reserve('code-review', 't1')).toEqual({ agent: 'ann' });
      await world.store.setDraining('bob', false);
      expect(await tasks.claim({ id: 't1', holder: 'bob-aaaaaa', redelivered: false })).toMatchObject({
        outcome: 'granted',
      });
      expect(await loadOf()).toEqual({ ann: 0, bob: 1 });
    });

    it('a slot left to an older task is not taken by another task of the same call', async () => {
      await world.hold('ann-aaaaaa', ['a', 'b']);
      await world.hold('bob-aaaaaa', ['c', 'd']);
      await world.put('old', 'ready');
      expect(await world.store.reserve('code-review', 'old')).toEqual({ none: 'listed' });
      world.pass(1001);
      for (const id of ['new', 'newer']) await world.put(id, 'ready');
      await world.hold('bob-aaaaaa', ['c']);
      const answers = await Promise.all(['new', 'newer'].map((id) => world.store.reserve('code-review', id)));
      expect(answers).toEqual([{ none: 'listed' }, { none: 'listed' }]);
      expect(await world.store.reserve('code-review', 'old')).toEqual({ agent: 'bob' });
    });

    it('a task that is no longer ready takes no slot', async () => {
      await tasks.claim({ id: 't1', holder: 'bob-aaaaaa', redelivered: false });
      expect(await world.store.reserve('code-review', 't1')).toEqual({ none: 'all_full' });
      expect(await loadOf()).toEqual({ ann: 0, bob: 1 });
    });

    it('a cancelled task releases its slot', async () => {
      await world.store.reserve('code-review', 't1');
      await tasks.cancel('t1', { state: 'cancelled', reason: 'cancelled_by_user' as never });
      expect(await loadOf()).toEqual({ ann: 0, bob: 0 });
    });
  });

  it('recovers from a script cache flush, and receives changes after its subscription drops', async () => {
    const subscriber = await world.open();
    const store = new RedisAgentStore(world.redis, subscriber, world.keys);
    const seen: string[] = [];
    await store.onChange((change) => seen.push(change.kind));
    await world.redis.script('FLUSH');
    await store.join(aCard('ann'), 'ann-aaaaaa', 'full', 15_000);
    await eventually(
      () => seen,
      () => seen.length === 1,
    );
    subscriber.disconnect(true);
    await eventually(
      async () => {
        await store.setPaused('deploy', true);
        return seen;
      },
      () => seen.includes('paused'),
    );
  });

  it('reports a denied subscription, and delivers nothing to it after others are allowed to subscribe', async () => {
    const { keys, redis } = world;
    const user = `${keys.prefix}-deaf`;
    await redis.acl('SETUSER', user, 'on', '>secret', '~*', '+@all', 'resetchannels');
    try {
      const subscriber = await world.open();
      await subscriber.call('AUTH', user, 'secret');
      const store = new RedisAgentStore(redis, subscriber, keys);
      const [first, second]: string[][] = [[], []];
      const refused = { code: 'STORE_UNAVAILABLE', message: expect.stringContaining('NOPERM') };
      await expect(store.onChange(({ kind }) => void first!.push(kind))).rejects.toMatchObject(refused);
      await redis.acl('SETUSER', user, 'allchannels');
      await store.onChange(({ kind }) => void second!.push(kind));
      await store.setPaused('deploy', true);
      expect([first, second]).toEqual([[], ['paused']]);
      subscriber.disconnect();
    } finally {
      await redis.acl('DELUSER', user);
    }
  });

  it('rejects with STORE_UNAVAILABLE when Redis cannot be reached', async () => {
    const [redis, subscriber] = [await world.open(), await world.open()];
    const store = new RedisAgentStore(redis, subscriber, world.keys);
    redis.disconnect();
    subscriber.disconnect();
    const unavailable = { code: 'STORE_UNAVAILABLE', retryable: true };
    await expect(store.join(aCard('ann'), 'ann-aaaaaa', 'full', 15_000)).rejects.toMatchObject(unavailable);
    await expect(store.all()).rejects.toMatchObject(unavailable);
    await expect(store.silent()).rejects.toMatchObject(unavailable);
    await expect(store.reserve('code-review', 't1')).rejects.toMatchObject(unavailable);
    await expect(store.setPaused('deploy', true)).rejects.toMatchObject(unavailable);
    await expect(store.onChange(() => undefined)).rejects.toMatchObject(unavailable);
  });
});
