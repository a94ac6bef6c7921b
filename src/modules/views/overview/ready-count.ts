// Counts ready tasks by capability. A large backlog is scanned one page per call, and the pages are added up.
import type { Waiting } from './rules.js';
import type { OverviewStore, TaskCounts } from './store.js';

/** Scanning a page takes Redis about 2 ms. */
export const PAGE_SIZE = 2000;
/** The counts are discarded after this long without a call. */
const STALE_MS = 30_000;

export class ReadyCount {
  #skip = 0;
  /** The counts of the current pass so far, and of the previous complete pass. */
  #counts = new Map<string, number>();
  #before: TaskCounts = new Map();
  /** The oldest ready time per capability, by the offset of each page. */
  readonly #oldest = new Map<number, ReadonlyMap<string, number>>();
  #at = Number.NEGATIVE_INFINITY;

  /** `nowMs` is a monotonic time. */
  async next(store: OverviewStore, nowMs: number): Promise<ReadonlyMap<string, Waiting>> {
    if (nowMs - this.#at > STALE_MS) {
      this.#before = new Map();
      this.#oldest.clear();
      this.#begin();
    }
    const isFirst = this.#skip === 0;
    const { scanned, counts, oldest } = await store.countReady(this.#skip, PAGE_SIZE);
    this.#at = nowMs;
    for (const [capability, count] of counts) this.#counts.set(capability, (this.#counts.get(capability) ?? 0) + count);
    const isLast = scanned < PAGE_SIZE;
    this.#oldest.set(this.#skip, oldest);
    if (isLast) for (const skip of this.#oldest.keys()) if (skip > this.#skip) this.#oldest.delete(skip);
    if (isFirst && isLast) {
      this.#before = this.#counts;
      this.#begin();
      return new Map([...counts].map(([capability, tasks]) => [capability, this.#waiting(capability, tasks, false)]));
    }
    const seen = new Map<string, Waiting>();
    for (const name of new Set([...this.#before.keys(), ...this.#counts.keys()])) {
      const tasks = Math.max(this.#before.get(name) ?? 0, this.#counts.get(name) ?? 0);
      seen.set(name, this.#waiting(name, tasks, true));
    }
    this.#skip += scanned;
    if (isLast) {
      this.#before = this.#counts;
      this.#begin();
    }
    return seen;
  }

  #waiting(capability: string, tasks: number, isMore: boolean): Waiting {
    const times = [...this.#oldest.values()].flatMap((page) => page.get(capability) ?? []);
    return { tasks, isMore, ...(times.length === 0 ? {} : { since: Math.min(...times) }) };
  }

  #begin(): void {
    this.#counts = new Map();
    this.#skip = 0;
  }
}
