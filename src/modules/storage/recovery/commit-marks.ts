// A failover of PostgreSQL can lose the latest records of a graph's thread or a conversation. Redis therefore has a mark
// that names the latest one.
//
// Invariant: nothing is added to a thread or conversation that lacks its marked record, until a caller has been told.

import type { Redis } from 'ioredis';
import { digestOf } from '../../../base/json/digest.js';
import { writeAll } from '../../../base/redis/commands.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { CommitsLost } from '../../../core/ports/recovery/errors.js';
import type { CommitMarks, Marked } from '../../../core/ports/recovery/store.js';
import type { RecoveryKeys } from './ports.js';

const MAX_KEPT_MS = 86_400_000;
/** Replaces a mark whose loss has been reported. */
const REPORTED = '!';

export class RedisCommitMarks implements CommitMarks {
  readonly #redis: Redis;
  readonly #keys: RecoveryKeys;

  constructor(redis: Redis, keys: RecoveryKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  #keyOf(subject: string): string {
    return this.#keys.commitMark(digestOf(subject));
  }

  async verify({ subject, has }: Marked, isNewTry: boolean): Promise<void> {
    const mark = await withStoreErrors(() => this.#redis.get(this.#keyOf(subject)), 'recovery');
    if (mark === null) return;
    if (mark === REPORTED && isNewTry) return this.forget(subject);
    if (mark !== REPORTED && (await has(mark))) return;
    await this.set(subject, REPORTED, MAX_KEPT_MS);
    throw CommitsLost(subject);
  }

  async set(subject: string, mark: string, keptMs: number): Promise<void> {
    // A mark that outlived its record would look like a loss.
    const ms = Math.min(Math.ceil(keptMs / 2), MAX_KEPT_MS);
    await writeAll(this.#redis, this.#keys.prefix, [['SET', this.#keyOf(subject), mark, 'PX', ms]]);
  }

  async forget(subject: string): Promise<void> {
    await withStoreErrors(() => this.#redis.del(this.#keyOf(subject)), 'recovery');
  }
}
