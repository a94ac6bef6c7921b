// The store of autonomy: a hash per day, and a string per task or run that a person acted on.

import type { Redis } from 'ioredis';
import { type Command, writeAll } from '../../../base/redis/commands.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { replies } from '../../../core/tasks/queries/reading.js';
import type { AutonomyKeys } from './keys.js';
import { addCounts } from './rules.js';
import { type CountedDay, type Counts, DAY_MS, KEPT_DAYS, type Marks, type Series } from './store.js';

const KEPT_MS = KEPT_DAYS * DAY_MS;

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export class AutonomyStore {
  readonly #redis: Redis;
  readonly #keys: AutonomyKeys;

  /** @internal */
  constructor(redis: Redis, keys: AutonomyKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  /** Overwrites the counts of the same day, counter and series. */
  async put({ day, counter, counts }: CountedDay): Promise<void> {
    if (counts.size === 0) return;
    const key = this.#keys.autonomy(String(day));
    const fields = [...counts].map(
      ([series, of]): Command => ['HSET', key, `${counter} ${series}`, JSON.stringify(of)],
    );
    await writeAll(this.#redis, this.#keys.prefix, [...fields, ['PEXPIRE', key, KEPT_MS]]);
  }

  /** The sums of all counters, for each day from `first` to `last`. */
  async read(first: number, last: number): Promise<readonly ReadonlyMap<Series, Counts>[]> {
    const pipeline = this.#redis.pipeline();
    for (let day = first; day <= last; day++) pipeline.hgetall(this.#keys.autonomy(String(day)));
    const answers = await withStoreErrors(() => replies(pipeline), 'autonomy');
    return answers.map((stored) => {
      const sums = new Map<Series, Counts>();
      for (const [field, text] of Object.entries(stored as Record<string, string>))
        addCounts(sums, field.slice(field.indexOf(' ') + 1) as Series, JSON.parse(text) as Counts);
      return sums;
    });
  }

  /** Keyed by task or run id. Ids without marks are omitted. */
  async marks(ids: readonly string[]): Promise<ReadonlyMap<string, Marks>> {
    if (ids.length === 0) return new Map();
    const keys = ids.map((id) => this.#keys.helped(id));
    const stored = await withStoreErrors(() => this.#redis.mget(keys), 'autonomy');
    return new Map(
      ids.flatMap((id, i) => {
        const text = stored[i];
        return typeof text === 'string' ? [[id, text.split(',') as Marks] as const] : [];
      }),
    );
  }

  /** Replaces marks, which expire after 30 days. An empty list deletes the entry. */
  async mark(marks: ReadonlyMap<string, Marks>): Promise<void> {
    if (marks.size === 0) return;
    const { prefix, helped } = this.#keys;
    const commands = [...marks].map(
      ([id, of]): Command =>
        of.length === 0 ? ['UNLINK', helped(id)] : ['SET', helped(id), of.join(','), 'PX', KEPT_MS],
    );
    await writeAll(this.#redis, prefix, commands);
  }
}
