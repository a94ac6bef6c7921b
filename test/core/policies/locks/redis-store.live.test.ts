// Runs the LockStore contract tests on Redis, and compares it with the embedded server on random operations.

import * as fc from 'fast-check';
import type { Redis } from 'ioredis';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { RECOVERY } from '../../../../src/core/policies/locks/keys.js';
import { LockStore } from '../../../../src/core/policies/locks/redis-store.js';
import { embeddedRedis } from '../../../support/embedded.js';
import { testSeeds } from '../../../support/seeds.js';
import { isRealRedis, openStoreRedis } from '../../../support/store-server.js';
import { testKeys } from '../../../support/test-keys.js';
import { testCircles } from './circles.suite.js';
import { keepsTheRule, Player, stepOrRewind } from './histories.js';
import { testRecovery } from './recovery.suite.js';
import { testLockStore } from './store.suite.js';
import { LEASE, type LockStoreWorld } from './world.js';

// Thousands of sequential calls.
jest.setTimeout(240_000);

let redis: Redis;
let subscriber: Redis;
beforeAll(async () => {
  const open = () => openStoreRedis('lock-store-test');
  [redis, subscriber] = await Promise.all([open(), open()]);
  // One store for each test and each random sequence.
  subscriber.setMaxListeners(0);
});
afterAll(() => {
  redis.disconnect();
  subscriber.disconnect();
});

async function commandToRestore(redis: Redis, key: string): Promise<string[]> {
  const type = await redis.type(key);
  if (type === 'string') return ['set', key, (await redis.get(key))!];
  if (type === 'set') return ['sadd', key, ...(await redis.smembers(key))];
  if (type === 'hash') return ['hset', key, ...Object.entries(await redis.hgetall(key)).flat()];
  return ['zadd', key, ...(await redis.zrange(key, 0, '-1', 'WITHSCORES')).reverse()];
}

async function worldOn(redis: Redis, subscriber: Redis): Promise<LockStoreWorld> {
  const keys = testKeys();
  const clock = new ManualClock();
  const all = () => redis.keys(`${keys.prefix}*`);
  return {
    store: new LockStore(redis, subscriber, keys, { now: () => clock.now() }),
    pass: (ms) => clock.advance(ms),
    async join(instance) {
      await redis.hset(keys.owners, instance, instance.split('-')[0]!);
      await redis.zadd(keys.instances, clock.now() + LEASE, instance);
    },
    async giveUp(instance, cause) {
      await redis.zadd(keys.instances, cause === 'agent_gone' ? 2 : 1, instance);
    },
    heard: async () => void (await subscriber.ping()),
    async remember() {
      const names = await all();
      const values = await Promise.all(names.map((key) => commandToRestore(redis, key)));
      return async () => {
        const now = await all();
        if (now.length > 0) await redis.del(...now);
        await Promise.all(values.map(([name, ...args]) => redis.call(name!, ...args)));
        // Simulates a Redis process other than the one that stored it.
        const { history, process } = RECOVERY;
        if (names.includes(keys.lockRecovery))
          await redis.hset(keys.lockRecovery, history.stored, 'another', process.stored, 'another');
      };
    },
    left: async () =>
      (await all()).filter((key) => ![keys.lockNumber, keys.lockRecovery, keys.instances].includes(key)),
    async close() {
      const left = await all();
      if (left.length > 0) await redis.del(...left);
    },
  };
}

const liveWorld = () => worldOn(redis, subscriber);

function embeddedWorld(): Promise<LockStoreWorld> {
  const embedded = embeddedRedis();
  return worldOn(embedded, embedded);
}

testLockStore(liveWorld);
describe('a store that lost recent writes', () => testRecovery(liveWorld));
describe('deadlocks', () => testCircles(liveWorld));

it.each(testSeeds(3))('never has two exclusive holders or a decreasing token (seed %i)', (seed) =>
  keepsTheRule(liveWorld, seed, 40),
);

it('uses the Redis clock by default', async () => {
  const keys = testKeys();
  const store = new LockStore(redis, subscriber, keys);
  const question = {
    ticket: 't',
    lock: 'env:a',
    mode: 'exclusive',
    instance: 'client-aaaaaa',
    leaseMs: LEASE,
  } as const;
  const answer = await store.acquire({ ...question, priority: 2, within: [], waits: true });
  expect(Math.abs(answer.now - Date.now())).toBeLessThan(60_000);
  expect(answer.outcome === 'held' && Math.abs(answer.token / 1000 - answer.now)).toBeLessThan(2);
  await store.release('client-aaaaaa', ['t']);
  await redis.del(keys.instances, keys.lockNumber, keys.lockRecovery);
});

if (isRealRedis())
  it('matches the embedded server on random operations', async () => {
    const property = fc.property(fc.array(stepOrRewind, { minLength: 10, maxLength: 60 }), async (steps) => {
      const worlds = [await liveWorld(), await embeddedWorld()] as const;
      try {
        const [live, memory] = worlds.map((world) => new Player(world)) as [Player, Player];
        for (const one of steps) {
          expect([one, await live.play(one)]).toEqual([one, await memory.play(one)]);
          expect([one, await live.all()]).toEqual([one, await memory.all()]);
        }
      } finally {
        await worlds[0].close();
      }
    });
    await fc.assert(property, { numRuns: 150 });
  });
