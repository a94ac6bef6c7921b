// Sleeps, events and followed waits, in the order in which they end.
//
// Invariant: after the history and the followed tasks were updated, and refresh() was called, no wait has ended before
// its place.
import type { StepKind } from '../histories/contract.js';
import type { Progress } from '../histories/progress/progress.js';
import { targetOf } from './awaited-targets.js';
import { byOrder, type OpenWait, type Order, orderOf } from './completions.js';
import type { FollowedTasks } from './followed-tasks.js';
import type { Completion } from './step.js';

export const NEVER = Number.POSITIVE_INFINITY;

type Registered = Pick<OpenWait, 'entry'>;
type End = Omit<Completion, 'end'>;

export interface Scheduled<Wait> extends Order {
  readonly wait: Wait;
}

export const FOLLOWED: readonly StepKind[] = ['task', 'approval', 'vote', 'lock'];

/** The id under which the store follows the end of a wait. */
export const followedOf = ({ entry }: Registered): string | undefined =>
  FOLLOWED.includes(entry.for) ? targetOf(entry) : undefined;

export class WaitSchedule<Wait extends Registered> {
  readonly #followed: FollowedTasks;
  readonly #progress: Progress;
  readonly #scheduled = new Map<Wait, Scheduled<Wait>>();
  readonly #queue: Scheduled<Wait>[] = [];
  readonly #byTarget = new Map<string, Set<Wait>>();
  readonly #counts: Partial<Record<StepKind, number>> = {};
  /** How many changes of the followed tasks, and how many arrivals in the history, it reflects. */
  #seenChanges: number;
  #seenArrivals: number;

  constructor(followed: FollowedTasks, progress: Progress) {
    this.#followed = followed;
    this.#progress = progress;
    this.#seenChanges = followed.changes.length;
    this.#seenArrivals = progress.messages.arrivals.length;
  }

  /** The waits that have a time, earliest first. */
  get queue(): readonly Scheduled<Wait>[] {
    return this.#queue;
  }

  has(kind: StepKind): boolean {
    return (this.#counts[kind] ?? 0) > 0;
  }

  waitsFor(target: string): Wait[] {
    return [...(this.#byTarget.get(target) ?? [])];
  }

  /** undefined: the wait is not scheduled. */
  timeOf(wait: Wait): number | undefined {
    return this.#scheduled.get(wait)?.happenedAt;
  }

  /** When a wait ends, as far as is known now. undefined: only a read can tell. */
  predict(wait: Registered): End | undefined {
    const { entry } = wait;
    const { until = NEVER } = entry;
    if (entry.for === 'sleep') return { at: until };
    if (entry.for === 'step') return entry.ended && { at: entry.ended.at };
    if (entry.for === 'task' || entry.for === 'vote') return this.#followedEnd(wait, until);
    if (!this.#followed.seen.has(entry)) return undefined;
    if (entry.for === 'lock') return this.#followedEnd(wait, until);
    if (entry.for === 'event') {
      const message = this.#progress.messages.events.get(entry.step);
      return message === undefined || message.at > until ? { at: until } : { at: message.at, position: message.number };
    }
    const copy = this.#progress.messages.answers.get(entry.target!);
    // The task store may have lost this answer.
    const isOnlyInHistory = (copy?.number ?? 0) > entry.number && this.#followed.endOf(followedOf(wait)!) === NEVER;
    return isOnlyInHistory ? undefined : this.#followedEnd(wait, until);
  }

  /** Moves the waits whose targets have changed. */
  refresh(): void {
    const { changes } = this.#followed;
    const { arrivals } = this.#progress.messages;
    // A task that is no longer stored must be read first.
    for (const target of [...changes.slice(this.#seenChanges), ...arrivals.slice(this.#seenArrivals)])
      for (const wait of this.waitsFor(target)) this.set(wait, this.predict(wait) ?? { at: 0 });
    this.#seenChanges = changes.length;
    this.#seenArrivals = arrivals.length;
  }

  set(wait: Wait, end: End): void {
    this.delete(wait);
    const scheduled = { wait, ...orderOf(wait, end) };
    this.#scheduled.set(wait, scheduled);
    this.#counts[wait.entry.for] = (this.#counts[wait.entry.for] ?? 0) + 1;
    if (end.at !== NEVER) this.#queue.splice(this.#indexOf(scheduled), 0, scheduled);
    const target = targetOf(wait.entry);
    if (target !== undefined) this.#byTarget.set(target, (this.#byTarget.get(target) ?? new Set<Wait>()).add(wait));
  }

  delete(wait: Wait): void {
    const scheduled = this.#scheduled.get(wait);
    if (scheduled === undefined) return;
    this.#scheduled.delete(wait);
    this.#counts[wait.entry.for]! -= 1;
    if (scheduled.happenedAt !== NEVER) this.#queue.splice(this.#indexOf(scheduled), 1);
    const target = targetOf(wait.entry);
    if (target === undefined) return;
    const others = this.#byTarget.get(target)!;
    others.delete(wait);
    if (others.size === 0) this.#byTarget.delete(target);
  }

  #followedEnd(wait: Registered, until: number): End | undefined {
    const at = this.#followed.endOf(followedOf(wait)!);
    return at === undefined ? undefined : { at: Math.min(at, until) };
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
