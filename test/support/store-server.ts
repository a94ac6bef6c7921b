// The server of a store's tests. A file `redis-store.live.test.ts` runs on the shared Redis. Its neighbour
// `embedded-store.test.ts` imports on-embedded.ts and then that file, and so runs the same tests on an embedded server.
import type { Redis } from 'ioredis';
import { openRedis } from '../../src/base/redis/client.js';
import { EmbeddedConnection } from '../../src/base/redis/embedded/connection.js';
import { EmbeddedServer } from '../../src/base/redis/embedded/server.js';
import { systemClock } from '../../src/base/time/clock.js';
import { sharedRedisUrl } from './shared-servers.js';

let embedded: EmbeddedServer | undefined;

export function useEmbeddedServer(): void {
  embedded = new EmbeddedServer(systemClock, Math.random);
}

export const isRealRedis = (): boolean => embedded === undefined;

export async function openStoreRedis(name: string): Promise<Redis> {
  return embedded === undefined ? openRedis({ url: sharedRedisUrl(), name }) : new EmbeddedConnection(embedded);
}

/** For tests that need users, statistics or a socket. On the embedded server they do not exist, and so are not skipped. */
export function describeOnRedis(title: string, tests: () => void): void {
  if (isRealRedis()) describe(title, tests);
}
