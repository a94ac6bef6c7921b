// What the parts of the Redis TaskStore share: the connection, the arguments that every script begins with, and the clock.
import type { Redis } from 'ioredis';
import { type Argument, type Reply, runScript, type Script } from '../../../../base/redis/script.js';
import type { CoreKeys } from '../../../catalog.js';

export interface TaskStoreOptions {
  /** How long finished runs are retained, in ms. Default: 24 h. */
  readonly retentionMs?: number;
  /** Charges are stored in PostgreSQL, so a budget can be deleted with its tree. */
  readonly hasPostgres?: boolean;
  /** For tests: the time in ms that scripts use instead of the Redis clock. */
  readonly now?: () => number;
}

export interface TaskConnection {
  readonly redis: Redis;
  readonly keys: CoreKeys;
  readonly execute: (script: Script, args: readonly Argument[]) => Promise<Reply>;
  /** Unix time in ms, as the scripts see it. */
  readonly storeTime: () => Promise<number>;
}

export function taskConnection(redis: Redis, keys: CoreKeys, options: TaskStoreOptions): TaskConnection {
  const { now } = options;
  return {
    redis,
    keys,
    execute(script, args) {
      const time = now === undefined ? '' : String(now());
      // `retentionMs` may be a getter that follows the retention policy.
      return runScript(redis, script, [keys.prefix, time, options.retentionMs ?? 86_400_000, ...args]);
    },
    async storeTime() {
      if (now !== undefined) return now();
      const [seconds, micros] = await redis.time();
      return Number(seconds) * 1000 + Math.floor(Number(micros) / 1000);
    },
  };
}
