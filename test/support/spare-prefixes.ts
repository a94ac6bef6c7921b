// The queues that every installation has cost a test more than most of what it does. So tests on the shared RabbitMQ use prefixes again: a test
// leaves its prefix, the process of jest cleans it (prefix-cleaner.ts), and a later test, perhaps of another file, takes it.
import { randomBytes } from 'node:crypto';
import type { Redis } from 'ioredis';
import { feedQueue } from '../../src/base/bus/topology.js';
import { keyPrefix, openRedis } from '../../src/base/redis/client.js';
import { slotOf } from '../../src/base/redis/slot.js';
import { keysFor } from '../../src/features/list.js';
import { topologiesOf } from '../../src/features/tasks/agent-queues.js';

/** The last slot of the first node of a cluster in tests. */
export const LAST_SLOT = 16_381;
/** Keys in the shared Redis: a set of prefixes, and a sorted set of LeftPrefix by the time in ms at which they were left. */
export const SPARE = 'spare-prefixes';
export const LEFT = 'left-prefixes';

export interface LeftPrefix {
  readonly prefix: string;
  /** To delete: all but those that every installation has. */
  readonly queues: readonly string[];
  /** false: these are deleted too, and no test gets the prefix again. */
  readonly isReusable: boolean;
}

/** In a cluster of the tests, its keys are on the first node (redis-cluster.ts). */
export function newPrefix(): string {
  for (;;) {
    const prefix = `t-${randomBytes(6).toString('hex')}`;
    if (slotOf(prefix) <= LAST_SLOT) return prefix;
  }
}

/** A prefix that a test before has left, or a new one. `redis`: the shared one. */
export const takePrefix = async (redis: Redis): Promise<string> => (await redis.spop(SPARE)) ?? newPrefix();

/** The capabilities and inboxes for which an installation has declared queues, also in other processes. `redis`: the shared one. */
export const namesWithQueues = (redis: Redis, prefix: string): Promise<string[]> =>
  redis.zrange(keysFor(keyPrefix(redis, prefix)).queues, '0', '-1');

/** The queues of these capabilities and inboxes, and that of the feed. */
export function queuesOf(prefix: string, names: readonly string[]): string[] {
  const topologies = [...new Set(names)].flatMap((name) => topologiesOf(prefix, name));
  return [...topologies.flatMap(({ queues }) => queues.map(({ name }) => name)), feedQueue(prefix)];
}

/** Hands a prefix to the cleaner. `redis`: a connection to the shared Redis, if the test has one. */
export async function leavePrefix(left: LeftPrefix, redis?: Redis): Promise<void> {
  const shared = redis ?? (await openSharedRedis());
  try {
    await shared.zadd(LEFT, Date.now(), JSON.stringify(left));
  } finally {
    if (redis === undefined) shared.disconnect();
  }
}

export const openSharedRedis = (): Promise<Redis> =>
  openRedis({ url: process.env.MUSTER_TEST_REDIS_URL ?? '', prefix: newPrefix(), name: 'test' });
