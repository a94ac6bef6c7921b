// Runs the AgentStore contract tests on Redis, plus Redis-specific tests.

import * as fc from 'fast-check';
import { RedisAgentStore } from '../../../src/core/registry/redis-store.js';
import { eventually } from '../../support/eventually.js';
import { describeOnRedis } from '../../support/store-server.js';
import { liveWorld } from './redis-world.js';
import { testAgentStore } from './store.suite.js';
import { testChanges } from './store-changes.suite.js';
import { aCard } from './store-world.js';

jest.setTimeout(120_000);

testAgentStore(liveWorld);
testChanges(liveWorld);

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
    await expect(store.setPaused('deploy', true)).rejects.toMatchObject(unavailable);
    await expect(store.onChange(() => undefined)).rejects.toMatchObject(unavailable);
  });
});
