// Decides how many claimed tasks an agent holds beyond its slots, so that the next task is ready when a slot becomes
// free. The agent claims them from its queues, or the store assigns them. Only agents with short tasks prefetch:
// another agent could start a long task sooner.
import type { Clock } from '../../../base/time/clock.js';

/** The agent prefetches as many tasks as it starts within this time. */
const LOOKAHEAD_MS = 500;
const MAX_PREFETCH = 1000;
/** A task that has waited this long suspends assignment, or all prefetching, for the same duration. */
export const LONG_WAIT_MS = 1000;

export interface PrefetchDeps {
  readonly clock: Clock;
  /** The slots that every class may use. */
  readonly capacity: number;
  /** Called when `assigned` has changed. */
  readonly onChange: () => void;
}

export class Prefetch {
  readonly #deps: PrefetchDeps;
  /**
   * Until when the queues count as backlogged, and until when the tasks count as slow, in ms on the monotonic clock.
   */
  #backlogUntil = 0;
  #slowUntil = 0;
  /** How many tasks to prefetch. */
  count = 0;
  /** How many of these the store may assign. 0 during a backlog, because assigned tasks would overtake queued tasks. */
  assigned = 0;

  constructor(deps: PrefetchDeps) {
    this.#deps = deps;
  }

  /** Records how long a task has waited, in its queue or in this agent. */
  waited(ms: number, where: 'queue' | 'here'): void {
    if (ms < LONG_WAIT_MS) return;
    this.#backlogUntil = this.#deps.clock.monotonic() + LONG_WAIT_MS;
    if (where === 'here') this.#slowUntil = this.#backlogUntil;
    this.#set(where === 'here' ? 0 : this.count);
  }

  /**
   * Call it when a task has ended. `meanMs` is the mean duration of recent tasks, or undefined if they are not short.
   */
  ended(meanMs: number | undefined): void {
    const { clock, capacity } = this.#deps;
    const isSlow = meanMs === undefined || clock.monotonic() < this.#slowUntil;
    const count = isSlow ? 0 : Math.min(MAX_PREFETCH, Math.floor((capacity * LOOKAHEAD_MS) / Math.max(1, meanMs)));
    // Each change costs a write to the store, so small changes are ignored.
    const isSignificant = count === MAX_PREFETCH || count >= this.count * 2 || count <= this.count / 2;
    this.#set(isSignificant ? count : this.count);
  }

  #set(count: number): void {
    this.count = count;
    const assigned = this.#deps.clock.monotonic() < this.#backlogUntil ? 0 : count;
    if (assigned === this.assigned) return;
    this.assigned = assigned;
    this.#deps.onChange();
  }
}
