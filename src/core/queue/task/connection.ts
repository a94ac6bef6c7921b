// What the parts of the Redis QueueStore share: the connection, the arguments that every script begins with, and the clock.

import type { Redis } from 'ioredis';
import { serverTime } from '../../../base/redis/commands.js';
import { batchedOn } from '../../../base/redis/in-process.js';
import { type Argument, counted, type Reply, runScript, type Script } from '../../../base/redis/script.js';
import type { CoreKeys } from '../../catalog.js';

export interface TaskStoreOptions {
  /** How long finished runs are retained, in ms. Default: 24 h. */
  readonly retentionMs?: number;
  /** Charges are stored in PostgreSQL, so a budget can be deleted with its tree. */
  readonly hasPostgres?: boolean;
  /** For tests: the time in ms that scripts use instead of the Redis clock. */
  readonly now?: () => number;
}

/**
 * The number of submissions, claims or settlements per script call. Larger batches make agents, clients and Redis wait
 * for each other; in smaller ones the call overhead dominates.
 */
export const BATCH = { eager: 50, max: 100 };

export interface TaskConnection {
  readonly redis: Redis;
  readonly keys: CoreKeys;
  readonly execute: (script: Script, args: readonly Argument[]) => Promise<Reply>;
  /** For a script that uses calls.lua: the calls of one tick share a run of it. */
  readonly batched: (script: Script) => (args: readonly Argument[]) => Promise<Reply>;
  /** Unix time in ms, as the scripts see it. */
  readonly storeTime: () => Promise<number>;
}

export function taskConnection(redis: Redis, keys: CoreKeys, options: TaskStoreOptions): TaskConnection {
  const { now } = options;
  const execute: TaskConnection['execute'] = (script, args) => {
    const time = now === undefined ? '' : String(now());
    // `retentionMs` may be a getter that follows the retention policy.
    return runScript(redis, script, [keys.prefix, time, options.retentionMs ?? 86_400_000, ...args]);
  };
  return {
    redis,
    keys,
    execute,
    batched: (script) =>
      batchedOn(
        redis,
        BATCH,
        (calls: readonly (readonly Argument[])[]) => execute(script, counted(calls)) as Promise<Reply[]>,
      ),
    async storeTime() {
      return now?.() ?? serverTime(redis);
    },
  };
}
