// The ThroughputStore in memory.
import type { Clock } from '../../../base/time/clock.js';
import type { ChartRange } from './charts/contract.js';
import { addMeasures, expiryOf, type Measures, type Period } from './charts/measures.js';
import { addCounts } from './rules.js';
import {
  type CountedMinute,
  type CountedPeriod,
  type Counts,
  KEPT_MS,
  MINUTE_MS,
  type ThroughputStore,
} from './store.js';

export class MemoryThroughputStore implements ThroughputStore {
  readonly #clock: Pick<Clock, 'now'>;
  /** By minute, then by counter and capability. */
  readonly #minutes = new Map<number, Map<string, { readonly capability: string; readonly counts: Counts }>>();
  /** By range and period. The series are by counter, then by name. */
  readonly #periods = new Map<string, { readonly expiresAt: number; readonly counters: Map<string, Period> }>();

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  async put({ minute, counter, counts }: CountedMinute): Promise<void> {
    const stored = this.#minutes.get(minute) ?? new Map();
    this.#minutes.set(minute, stored);
    for (const [capability, of] of counts)
      stored.set(`${capability} ${counter}`, { capability, counts: structuredClone(of) });
    const oldest = (this.#clock.now() - KEPT_MS) / MINUTE_MS;
    for (const known of this.#minutes.keys()) if (known + 1 < oldest) this.#minutes.delete(known);
  }

  async read(first: number, last: number): Promise<readonly ReadonlyMap<string, Counts>[]> {
    return Array.from({ length: last - first + 1 }, (_, i) => {
      const sums = new Map<string, Counts>();
      for (const { capability, counts } of this.#minutes.get(first + i)?.values() ?? [])
        addCounts(sums, capability, counts);
      return sums;
    });
  }

  async putPeriod({ range, period, counter, series }: CountedPeriod): Promise<void> {
    const id = `${range} ${period}`;
    const stored = this.#periods.get(id) ?? { expiresAt: expiryOf(range, period), counters: new Map<string, Period>() };
    this.#periods.set(id, stored);
    stored.counters.set(counter, new Map([...(stored.counters.get(counter) ?? []), ...structuredClone([...series])]));
    for (const [known, { expiresAt }] of this.#periods) if (expiresAt <= this.#clock.now()) this.#periods.delete(known);
  }

  async readPeriods(range: ChartRange, first: number, last: number): Promise<readonly Period[]> {
    return Array.from({ length: last - first + 1 }, (_, i) => {
      const sums = new Map<string, Measures>();
      for (const series of this.#periods.get(`${range} ${first + i}`)?.counters.values() ?? [])
        for (const [name, measures] of series) sums.set(name, addMeasures(sums.get(name) ?? {}, measures));
      return sums;
    });
  }
}
