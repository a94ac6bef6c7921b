// A registry for one test: a unique prefix, a manual clock for leases, and connections that close
// afterwards.

import type { Redis } from 'ioredis';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { BreakerStore } from '../../../src/core/policies/breakers/redis-store.js';
import { RedisAgentStore } from '../../../src/core/registry/redis-store.js';
import { openStoreRedis } from '../../support/store-server.js';
import { testKeys } from '../../support/test-keys.js';
import { openAll } from './store-world.js';

const START = Date.UTC(2026, 1, 28, 23, 59, 30, 7);

export async function liveWorld() {
  const keys = testKeys();
  const clock = new ManualClock(START);
  const opened: Redis[] = [];
  const open = async () => {
    const redis = await openStoreRedis('agent-store-test');
    opened.push(redis);
    // A process has a few stores on a connection; a test has many.
    redis.setMaxListeners(0);
    return redis;
  };
  const redis = await open();
  const channels = await open();
  const another = async () => new RedisAgentStore(await open(), await open(), keys, { clock, now: () => clock.now() });
  return {
    redis,
    channels,
    keys,
    open,
    another,
    store: await another(),
    pass: (ms: number) => clock.advance(ms),
    hold: async (instance: string, tasks: readonly string[]) => {
      await redis.del(keys.held(instance));
      if (tasks.length > 0) await redis.sadd(keys.held(instance), ...tasks);
    },
    connect: async (instance: string) => void (await channels.subscribe(keys.instanceChannel(instance))),
    cut: async (instance: string) => void (await channels.unsubscribe(keys.instanceChannel(instance))),
    breakers: (names: readonly string[], forMs: number) =>
      openAll(new BreakerStore(redis, channels, keys, { now: () => clock.now() }), names, forMs),
    close: async () => {
      const left = await redis.keys(`${keys.prefix}*`);
      if (left.length > 0) await redis.del(...left);
      // Disconnecting a closed connection leaves a 2 s timer behind.
      for (const connection of opened) if (connection.status !== 'end') connection.disconnect();
    },
  };
}
