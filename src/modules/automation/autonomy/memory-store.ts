// The AutonomyStore in memory.
import type { Clock } from '../../../base/time/clock.js';
import { addCounts } from './rules.js';
import {
  type AutonomyStore,
  type CountedDay,
  type Counts,
  DAY_MS,
  KEPT_DAYS,
  type Marks,
  type Series,
} from './store.js';

export class MemoryAutonomyStore implements AutonomyStore {
  readonly #clock: Pick<Clock, 'now'>;
  /** By day, then by counter. */
  readonly #days = new Map<number, Map<string, Map<Series, Counts>>>();
  readonly #marks = new Map<string, { readonly marks: Marks; readonly until: number }>();

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  async put({ day, counter, counts }: CountedDay): Promise<void> {
    const stored = this.#days.get(day) ?? new Map<string, Map<Series, Counts>>();
    this.#days.set(day, stored);
    const own = stored.get(counter) ?? new Map<Series, Counts>();
    stored.set(counter, own);
    for (const [series, of] of counts) own.set(series, { ...of });
    const oldest = this.#clock.now() / DAY_MS - KEPT_DAYS;
    for (const known of this.#days.keys()) if (known + 1 < oldest) this.#days.delete(known);
  }

  async read(first: number, last: number): Promise<readonly ReadonlyMap<Series, Counts>[]> {
    return Array.from({ length: last - first + 1 }, (_, i) => {
      const sums = new Map<Series, Counts>();
      for (const own of this.#days.get(first + i)?.values() ?? [])
        for (const [series, counts] of own) addCounts(sums, series, counts);
      return sums;
    });
  }

  async marks(ids: readonly string[]): Promise<ReadonlyMap<string, Marks>> {
    const now = this.#clock.now();
    return new Map(
      ids.flatMap((id) => {
        const found = this.#marks.get(id);
        return found === undefined || found.until <= now ? [] : [[id, found.marks] as const];
      }),
    );
  }

  async mark(marks: ReadonlyMap<string, Marks>): Promise<void> {
    const now = this.#clock.now();
    for (const [id, of] of marks) {
      // Reinserting keeps the map ordered by expiry.
      this.#marks.delete(id);
      if (of.length > 0) this.#marks.set(id, { marks: of, until: now + KEPT_DAYS * DAY_MS });
    }
    for (const [id, { until }] of this.#marks) {
      if (until > now) break;
      this.#marks.delete(id);
    }
  }
}
