// What a store does differently if its server is in this process (embedded/).
import type { Redis } from 'ioredis';
import { type BatchSize, batched, batchedOverSocket } from '../async/batch.js';
import { isInProcess } from './script.js';

/**
 * Like batched(), for calls to this server. In process, a batch does not wait for the event loop: there is no socket to
 * read, and a virtual clock would advance meanwhile.
 */
export function batchedOn<I, O>(
  redis: Redis,
  size: BatchSize,
  send: (items: readonly I[]) => Promise<readonly O[]>,
  concurrency?: number,
): (item: I) => Promise<O> {
  return (isInProcess(redis) ? batched : batchedOverSocket)(size, send, concurrency);
}
