// The in-memory journal: a list, with ids like those of a Redis stream.
import type { Clock } from '../../../base/time/clock.js';
import { compareIds } from './chain.js';
import { entryOf, type PendingDecision, type RecordDecision } from './decisions.js';
import type { Journal, JournalEntry, JournalRead, NewJournalEntry } from './store.js';

export class MemoryJournal implements Journal {
  readonly #clock: Clock;
  readonly #entries: JournalEntry[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async append(entry: NewJournalEntry): Promise<JournalEntry> {
    return this.#append(entry);
  }

  /** For other memory stores, which record a decision in the same atomic step that applies it. */
  readonly record: RecordDecision = (decision) => void this.#append(entryOf(JSON.parse(JSON.stringify(decision))));

  async decide(decision: PendingDecision): Promise<void> {
    this.record(decision);
  }

  async drain(): Promise<void> {}

  async flush(): Promise<void> {}

  async expire(before: number): Promise<boolean> {
    this.#entries.splice(
      0,
      this.#firstWith((id) => compareIds(id, `${before}-0`) >= 0),
    );
    return false;
  }

  #append(entry: NewJournalEntry): JournalEntry {
    const now = this.#clock.now();
    const [ms, sequence] = (this.#entries.at(-1)?.id ?? '0-0').split('-').map(Number) as [number, number];
    const id = now > ms ? `${now}-0` : `${ms}-${sequence + 1}`;
    const kept = { id, at: new Date(Math.max(now, ms)).toISOString(), ...structuredClone(entry) };
    this.#entries.push(kept);
    return kept;
  }

  async read({ after, before, limit }: JournalRead): Promise<readonly JournalEntry[]> {
    if (after === undefined) {
      const end = this.#firstWith((id) => before !== undefined && compareIds(id, before) >= 0);
      return this.#entries.slice(Math.max(0, end - limit), end);
    }
    const begin = this.#firstWith((id) => compareIds(id, after) > 0);
    return this.#entries.slice(begin, begin + limit);
  }

  /**
   * Binary search for the first entry whose id satisfies a monotonic predicate. Returns the length if there is none.
   */
  #firstWith(fits: (id: string) => boolean): number {
    let [low, high] = [0, this.#entries.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (fits(this.#entries[middle]!.id)) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
