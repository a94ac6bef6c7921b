// Task stores on the server of store-server.ts, each with its own prefix and a manual clock. close() deletes all keys under the
// prefix.
import type { Redis } from 'ioredis';
import type { Keys } from '../../src/app/catalog.js';
import { agentOf } from '../../src/base/instances.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import { LimitStore } from '../../src/core/policies/limits/redis-store.js';
import { LockStore } from '../../src/core/policies/locks/redis-store.js';
import { ScheduleStore } from '../../src/core/schedules/redis-store.js';
import type { TaskStore } from '../../src/core/stores.js';
import { redisTaskStore } from '../../src/core/tasks/redis-store.js';
import { deleteKeys } from './delete-keys.js';
import { openStoreRedis } from './store-server.js';
import { testKeys } from './test-keys.js';

export interface LiveTasks {
  readonly redis: Redis;
  readonly keys: Keys;
  readonly clock: ManualClock;
  readonly store: TaskStore;
  readonly schedules: ScheduleStore;
  readonly limits: LimitStore;
  readonly locks: LockStore;
  /** Simulates another process on the same tasks, with its own connections. */
  another(): Promise<TaskStore>;
  /** Closed with the world. */
  connect(name: string): Promise<Redis>;
  /** A process that sends its commands over this connection. */
  over(redis: Redis): Promise<TaskStore>;
  /** Registers this instance, so that its running tasks are counted and listed. */
  register(instance: string): Promise<void>;
  /** All keys except for the registry's, and those left for managers to consume. */
  storedKeys(): Promise<string[]>;
  close(): Promise<void>;
}

export async function liveTasks(
  { keys = testKeys(), ...options }: { readonly retentionMs?: number; readonly keys?: Keys } = {},
  open = openStoreRedis,
): Promise<LiveTasks> {
  const clock = new ManualClock();
  const connections: Redis[] = [];
  const connect = async (name: string): Promise<Redis> => {
    const redis = await open(name);
    connections.push(redis);
    return redis;
  };
  const over = async (redis: Redis): Promise<TaskStore> =>
    redisTaskStore(redis, await connect('notices'), keys, { ...options, now: () => clock.now() });
  const another = async (): Promise<TaskStore> => over(await connect('tasks'));
  const redis = await connect('look');
  const storedKeys = async (): Promise<string[]> =>
    (await redis.keys(`${keys.prefix}:*`))
      .filter(
        (key) =>
          ![
            keys.instances,
            keys.owners,
            keys.lockNumber,
            keys.orderCounter,
            keys.lockRecovery,
            keys.epoch,
            keys.endings,
            keys.leftovers,
            keys.drained,
            keys.choosing,
            `${keys.prefix}:redriven`,
          ].includes(key) &&
          ![
            keys.pulse(''),
            keys.openings(''),
            keys.offers(''),
            keys.queued(''),
            keys.delivered(''),
            keys.tombstones(''),
            keys.chosen(''),
          ].some((start) => key.startsWith(start)),
      )
      .sort();
  return {
    redis,
    keys,
    clock,
    store: await another(),
    schedules: new ScheduleStore(redis, keys, { ...options, now: () => clock.now() }),
    limits: new LimitStore(redis, keys, { now: () => clock.now() }),
    locks: new LockStore(redis, redis, keys, { now: () => clock.now() }),
    another,
    connect,
    over,
    async register(instance) {
      await redis.zadd(keys.instances, 1e15, instance);
      await redis.hset(keys.owners, instance, agentOf(instance));
    },
    storedKeys,
    async close() {
      await deleteKeys(redis, `${keys.prefix}:`);
      for (const connection of connections) connection.disconnect();
    },
  };
}
