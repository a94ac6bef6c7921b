// Each test on the shared servers has a prefix of its own, and so its own keys and queues.
import { randomBytes } from 'node:crypto';
import type { Redis } from 'ioredis';
import { keysFor } from '../../src/app/catalog.js';
import { baseTopology, delayQueues, feedQueue } from '../../src/base/bus/topology.js';
import { keyPrefix, openRedis } from '../../src/base/redis/client.js';
import { slotOf } from '../../src/base/redis/slot.js';
import { topologiesOf } from '../../src/core/queue/deliver/agent-queues.js';
import { sharedRedisUrl } from './shared-servers.js';

/** The last slot of the first node of a cluster in tests. */
export const LAST_SLOT = 16_381;

/** In a cluster of the tests, the prefix's keys are on the first node (redis-cluster.ts). */
export function newPrefix(): string {
  for (;;) {
    const prefix = `t-${randomBytes(6).toString('hex')}`;
    if (slotOf(prefix) <= LAST_SLOT) return prefix;
  }
}

/** The capabilities and inboxes for which an installation has declared queues, also in other processes. */
export const namesWithQueues = (redis: Redis, prefix: string): Promise<string[]> =>
  redis.zrange(keysFor(keyPrefix(redis, prefix)).queues, '0', '-1');

/** All queues of an installation that has these capabilities and inboxes. */
export function queuesOf(prefix: string, names: readonly string[]): string[] {
  const topologies = [...new Set(names)].flatMap((name) => topologiesOf(prefix, name));
  return [
    ...topologies.flatMap(({ queues }) => queues.map(({ name }) => name)),
    feedQueue(prefix),
    // In the order in which messages pass through them.
    ...delayQueues(prefix).toReversed(),
    ...baseTopology(prefix).queues.map(({ name }) => name),
  ];
}

export const openSharedRedis = (): Promise<Redis> =>
  openRedis({ url: sharedRedisUrl(), prefix: newPrefix(), name: 'test' });
