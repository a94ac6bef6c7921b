// Counts ready tasks by capability: all of them if there are few. Of many, it looks at some in each call, and adds up what it has seen.
import type { Waiting } from './rules.js';
import type { OverviewStore, TaskCounts } from './store.js';

/** Redis needs some 2 ms for them. */
const LOOK_AT = 2000;
/** Without a call for so long, what was counted is out of date. */
const OLD_MS = 30_000;

export class ReadyCount {
  #skip = 0;
  /** Of the tasks that were passed in this round, and in the whole round before. */
  #counts = new Map<string, number>();
  #before: TaskCounts = new Map();
  /** By the number of tasks before each page of the last round. */
  readonly #oldest = new Map<number, ReadonlyMap<string, number>>();
  #at = Number.NEGATIVE_INFINITY;

  /** `nowMs`: of a clock that only goes forward. */
  async next(store: OverviewStore, nowMs: number): Promise<ReadonlyMap<string, Waiting>> {
    if (nowMs - this.#at > OLD_MS) {
      this.#before = new Map();
      this.#oldest.clear();
      this.#begin();
    }
    const isFirst = this.#skip === 0;
    const { looked, counts, oldest } = await store.countReady(this.#skip, LOOK_AT);
    this.#at = nowMs;
    for (const [capability, count] of counts) this.#counts.set(capability, (this.#counts.get(capability) ?? 0) + count);
    const isLast = looked < LOOK_AT;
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
    this.#skip += looked;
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
