// The store of throughput: one hash for each minute, and for each period of a chart.

import type { Redis } from 'ioredis';
import { type Command, writeAll } from '../../../base/redis/commands.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { type Clock, systemClock } from '../../../base/time/clock.js';
import { replies } from '../../../core/tasks/queries/reading.js';
import type { ChartRange } from './charts/contract.js';
import { addMeasures, expiryOf, type Measures, type Period } from './charts/measures.js';
import type { ThroughputKeys } from './keys.js';
import { addCounts, fromText, toText } from './rules.js';
import { type CountedMinute, type CountedPeriod, type Counts, KEPT_MS } from './store.js';

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export class ThroughputStore {
  readonly #redis: Redis;
  readonly #keys: ThroughputKeys;
  readonly #clock: Pick<Clock, 'now'>;

  /** @internal */
  constructor(redis: Redis, keys: ThroughputKeys, clock: Pick<Clock, 'now'> = systemClock) {
    this.#clock = clock;
    this.#redis = redis;
    this.#keys = keys;
  }

  /** Overwrites the counts of the same minute, counter and capability. */
  async put({ minute, counter, counts }: CountedMinute): Promise<void> {
    if (counts.size === 0) return;
    const key = this.#keys.throughput(String(minute));
    const fields = [...counts].map(
      ([capability, of]): Command => ['HSET', key, `${capability} ${counter}`, toText(of)],
    );
    await writeAll(this.#redis, this.#keys.prefix, [...fields, ['PEXPIRE', key, KEPT_MS]]);
  }

  /** The sums of all counters, by capability, for each minute from `first` to `last`. */
  async read(first: number, last: number): Promise<readonly ReadonlyMap<string, Counts>[]> {
    const answers = await this.#hashes(first, last, (minute) => this.#keys.throughput(minute));
    return answers.map((stored) => {
      const sums = new Map<string, Counts>();
      for (const [field, text] of Object.entries(stored as Record<string, string>))
        addCounts(sums, field.slice(0, field.indexOf(' ')), fromText(text));
      return sums;
    });
  }

  /** Atomically overwrites the given series of the same period and counter. A period expires when it leaves its range. */
  async putPeriod({ range, period, counter, series }: CountedPeriod): Promise<void> {
    if (series.size === 0) return;
    const key = this.#keys.chartPeriod(range, String(period));
    const fields = [...series].map(
      ([name, measures]): Command => ['HSET', key, `${counter} ${name}`, JSON.stringify(measures)],
    );
    await writeAll(this.#redis, this.#keys.prefix, [
      ...fields,
      ['PEXPIRE', key, expiryOf(range, period) - this.#clock.now()],
    ]);
  }

  /** The sums of all counters for each period from `first` to `last`. */
  async readPeriods(range: ChartRange, first: number, last: number): Promise<readonly Period[]> {
    const answers = await this.#hashes(first, last, (period) => this.#keys.chartPeriod(range, period));
    return answers.map((stored) => {
      const sums = new Map<string, Measures>();
      for (const [field, text] of Object.entries(stored as Record<string, string>)) {
        const name = field.slice(field.indexOf(' ') + 1);
        sums.set(name, addMeasures(sums.get(name) ?? {}, JSON.parse(text) as Measures));
      }
      return sums;
    });
  }

  /** The hashes with the numbers from `first` to `last`. */
  #hashes(first: number, last: number, keyOf: (number: string) => string): Promise<unknown[]> {
    const pipeline = this.#redis.pipeline();
    for (let number = first; number <= last; number++) pipeline.hgetall(keyOf(String(number)));
    return withStoreErrors(() => replies(pipeline), 'throughput');
  }
}
