// Sleeps and followed tasks, in the order in which they end.
//
// Invariant: after the followed tasks were updated and refresh() was called, no wait has ended before its place.
import { byOrder, type OpenWait, type Order, orderOf } from './completions.js';
import type { FollowedTasks } from './followed-tasks.js';

export const NEVER = Number.POSITIVE_INFINITY;

type Registered = Pick<OpenWait, 'entry'>;

export interface Scheduled<Wait> extends Order {
  readonly wait: Wait;
}

export const taskOf = ({ entry }: Registered): string | undefined => (entry.for === 'task' ? entry.target : undefined);

export class WaitSchedule<Wait extends Registered> {
  readonly #followed: FollowedTasks;
  readonly #scheduled = new Map<Wait, Scheduled<Wait>>();
  readonly #queue: Scheduled<Wait>[] = [];
  readonly #byTask = new Map<string, Set<Wait>>();
  /** How many changes of the followed tasks it reflects. */
  #seen: number;

  constructor(followed: FollowedTasks) {
    this.#followed = followed;
    this.#seen = followed.changes.length;
  }

  /** The waits that have a time, earliest first. */
  get queue(): readonly Scheduled<Wait>[] {
    return this.#queue;
  }

  get hasTasks(): boolean {
    return this.#byTask.size > 0;
  }

  waitsFor(task: string): Wait[] {
    return [...(this.#byTask.get(task) ?? [])];
  }

  /** undefined: the wait is not scheduled. */
  timeOf(wait: Wait): number | undefined {
    return this.#scheduled.get(wait)?.happenedAt;
  }

  /** When a wait ends, as far as is known now. undefined: only a read can tell. */
  predict({ entry }: Registered): number | undefined {
    if (entry.for === 'sleep') return entry.until;
    const end = entry.for === 'task' ? this.#followed.endOf(entry.target!) : undefined;
    return end === undefined ? undefined : Math.min(end, entry.until ?? NEVER);
  }

  /** Moves the waits whose tasks have changed. */
  refresh(): void {
    const { changes } = this.#followed;
    // A task that is no longer stored must be read first.
    for (const task of changes.slice(this.#seen))
      for (const wait of this.waitsFor(task)) this.set(wait, this.predict(wait) ?? 0);
    this.#seen = changes.length;
  }

  set(wait: Wait, end: number): void {
    this.delete(wait);
    const scheduled = { wait, ...orderOf(wait, { at: end }) };
    this.#scheduled.set(wait, scheduled);
    if (end !== NEVER) this.#queue.splice(this.#indexOf(scheduled), 0, scheduled);
    const task = taskOf(wait);
    if (task !== undefined) this.#byTask.set(task, (this.#byTask.get(task) ?? new Set<Wait>()).add(wait));
  }

  delete(wait: Wait): void {
    const scheduled = this.#scheduled.get(wait);
    if (scheduled === undefined) return;
    this.#scheduled.delete(wait);
    if (scheduled.happenedAt !== NEVER) this.#queue.splice(this.#indexOf(scheduled), 1);
    const task = taskOf(wait);
    if (task === undefined) return;
    const others = this.#byTask.get(task)!;
    others.delete(wait);
    if (others.size === 0) this.#byTask.delete(task);
  }

  /** A binary search. No two waits have the same position. */
  #indexOf(order: Order): number {
    let low = 0;
    let high = this.#queue.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (byOrder(this.#queue[middle]!, order) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
