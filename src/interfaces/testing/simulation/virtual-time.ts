// Virtual time: it jumps from one timer to the next. Timers that are due at the same time fire in the order in which
// they were set.
import { afterMicrotasks, nextTick } from '../../../base/async/event-loop.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';

interface Timer {
  readonly at: number;
  readonly order: number;
  callback: (() => void) | undefined;
}

export class VirtualTime implements Clock {
  readonly startedAt: number;
  #now: number;
  #order = 0;
  /** A binary heap, the earliest timer first. Cancelled timers stay in it until they are due. */
  readonly #heap: Timer[] = [];

  constructor(startMs = Date.UTC(2026, 0, 1)) {
    this.startedAt = startMs;
    this.#now = startMs;
  }

  now(): number {
    return this.#now;
  }

  monotonic(): number {
    return this.#now - this.startedAt;
  }

  after(ms: number, callback: () => void): Cancel {
    const timer: Timer = { at: this.#now + Math.max(0, ms), order: this.#order++, callback };
    this.#push(timer);
    return () => {
      timer.callback = undefined;
    };
  }

  /**
   * Fires the next timer that is due by `until`, in ms of monotonic(). false: there is none, and the time is now
   * `until`.
   */
  step(until: number): boolean {
    const end = this.startedAt + until;
    for (let next = this.#heap[0]; next !== undefined && next.at <= end; next = this.#heap[0]) {
      this.#pop();
      if (next.callback === undefined) continue;
      this.#now = next.at;
      next.callback();
      return true;
    }
    if (end > this.#now) this.#now = end;
    return false;
  }

  #push(timer: Timer): void {
    const heap = this.#heap;
    let at = heap.length;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!isBefore(timer, heap[parent]!)) break;
      heap[at] = heap[parent]!;
      at = parent;
    }
    heap[at] = timer;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop()!;
    if (heap.length === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child += 1;
      if (!isBefore(heap[child]!, last)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = last;
  }
}

function isBefore(a: Timer, b: Timer): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

/**
 * Resolves when all promises that can continue have done so. Works only if it is called inside a microtask: Node then
 * runs the next tick after all other microtasks. The second tick waits for the work that those microtasks have deferred
 * to the first, such as the delivery of assigned tasks.
 */
export function drained(): Promise<void> {
  return new Promise((resolve) => nextTick(() => afterMicrotasks(resolve)));
}
