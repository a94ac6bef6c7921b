// An agent's slots, which limit how many handlers run concurrently. A handler that waits for other tasks lends its
// slot, since they may need it. When its wait ends, it gets the next free slot, ahead of new tasks.
//
// The handlers in the slots may in turn await something that it holds, such as a mutex of the application. So if no slot
// becomes free for a while, it continues above the capacity.
import { PRIORITY_CLASSES, type PriorityClass } from '../../../base/priority.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';

/** That while. It doubles with each handler above the capacity, since the slots may merely have long tasks. */
const EXCEED_AFTER_MS = 10_000;

export interface SlotsDeps {
  readonly clock: Pick<Clock, 'after'>;
  /** How many handlers may run concurrently, and how many of these slots are reserved for P0. */
  readonly capacity: number;
  readonly reserveP0: number;
  /** Called with the number of occupied slots whenever it changes, and the class of the task that changed it. */
  readonly onBusy: (busy: number, priority: PriorityClass) => void;
  /** Called whenever `lent` changes. */
  readonly onLent: () => void;
  /** Called when a slot becomes free. */
  readonly onFree: () => void;
}

/** The slot of a task. */
export interface Slot {
  /**
   * Makes the slot available to other tasks. A pending back() resolves without a slot, because the handler is waiting
   * again.
   */
  lend(): void;
  /** Resolves once the handler has a slot again. undefined: it still has one, or got one immediately. */
  back(priority: PriorityClass): Promise<void> | undefined;
  /**
   * The handler is suspended, and counts as neither busy nor lent. The returned function takes a slot again; its caller
   * must have checked that one is free.
   */
  leave(): () => void;
  /** After leave(): the handler counts as lent again, so that back() waits for a slot. */
  rejoin(): void;
  /** Call it when the handler has ended. */
  free(): void;
}

export class Slots {
  readonly #deps: SlotsDeps;
  /** The callers of back() that wait for a slot, by class, oldest first. */
  readonly #waiters = PRIORITY_CLASSES.map(() => new Set<() => void>());
  #busy = 0;
  #busyBelowP0 = 0;
  #lent = 0;
  #cancelExcess: Cancel | undefined;

  constructor(deps: SlotsDeps) {
    this.#deps = deps;
  }

  /** The number of occupied slots. */
  get busy(): number {
    return this.#busy;
  }

  get busyBelowP0(): number {
    return this.#busyBelowP0;
  }

  /** The number of unfinished handlers without a slot. */
  get lent(): number {
    return this.#lent;
  }

  /** Whether a handler that has lent its slot waits for one. */
  get isWantedBack(): boolean {
    return this.#waiters.some((waiters) => waiters.size > 0);
  }

  get isFull(): boolean {
    return this.#busy >= this.#deps.capacity;
  }

  /**
   * How many more tasks of a class may start. P0 tasks fill the reserved slots first, so that they cannot lock other
   * classes out.
   */
  freeFor(priority: PriorityClass): number {
    const { capacity, reserveP0 } = this.#deps;
    const free = capacity - this.#busy;
    return Math.max(0, priority === 0 ? free : Math.min(free, capacity - reserveP0 - this.#busyBelowP0));
  }

  /** Whether a running task of this class has a reserved slot, so that its end frees none for other classes. */
  isReserved(priority: PriorityClass): boolean {
    const { reserveP0 } = this.#deps;
    return priority === 0 && reserveP0 > 0 && this.#busy - this.#busyBelowP0 <= reserveP0;
  }

  /** Which of these classes have a free slot. */
  open(classes: readonly boolean[]): boolean[] {
    return PRIORITY_CLASSES.map((priority) => classes[priority] === true && this.freeFor(priority) > 0);
  }

  /** The caller must have checked that a slot is free for the class. */
  take(firstPriority: PriorityClass): Slot {
    let current = firstPriority;
    this.#count(current, 1);
    let isLent = false;
    let hasLeft = false;
    let back: Promise<void> | undefined;
    let stopWaiting = (): void => undefined;
    const regain = (priority: PriorityClass): void => {
      isLent = false;
      current = priority;
      this.#countLent(-1);
      this.#count(current, 1);
    };
    const slot: Slot = {
      lend: () => {
        stopWaiting();
        if (isLent) return;
        isLent = true;
        this.#countLent(1);
        this.#release(current);
      },
      back: (priority) => {
        if (!isLent || hasLeft) return undefined;
        if (this.freeFor(priority) > 0) {
          regain(priority);
          return undefined;
        }
        back ??= new Promise((resolve) => {
          const waiters = this.#waiters[priority]!;
          const resume = (): void => {
            waiters.delete(grant);
            back = undefined;
            stopWaiting = () => undefined;
            if (!this.isWantedBack) this.#restartExcess();
            resolve();
          };
          const grant = (): void => {
            regain(priority);
            resume();
            this.#restartExcess();
          };
          waiters.add(grant);
          stopWaiting = resume;
          if (this.#cancelExcess === undefined) this.#restartExcess();
        });
        return back;
      },
      leave: () => {
        slot.lend();
        hasLeft = true;
        this.#countLent(-1);
        return () => {
          slot.rejoin();
          regain(current);
        };
      },
      rejoin: () => {
        hasLeft = false;
        this.#countLent(1);
      },
      free: () => {
        stopWaiting();
        if (!isLent) this.#release(current);
        else if (!hasLeft) this.#countLent(-1);
      },
    };
    return slot;
  }

  #restartExcess(): void {
    const { clock, capacity } = this.#deps;
    this.#cancelExcess?.();
    this.#cancelExcess = undefined;
    if (!this.isWantedBack) return;
    const grantFirst = (): void =>
      this.#waiters
        .find(({ size }) => size > 0)!
        .values()
        .next().value!();
    this.#cancelExcess = clock.after(EXCEED_AFTER_MS * 2 ** Math.max(0, this.#busy - capacity), grantFirst);
  }

  #release(priority: PriorityClass): void {
    this.#count(priority, -1);
    this.#offerFreeSlots();
  }

  #offerFreeSlots(): void {
    for (const priority of PRIORITY_CLASSES) {
      const waiters = this.#waiters[priority]!;
      if (waiters.size === 0) continue;
      for (const grant of waiters) {
        if (this.freeFor(priority) <= 0) break;
        grant();
      }
    }
    this.#deps.onFree();
  }

  #countLent(by: 1 | -1): void {
    this.#lent += by;
    this.#deps.onLent();
  }

  #count(priority: PriorityClass, by: 1 | -1): void {
    this.#busy += by;
    if (priority > 0) this.#busyBelowP0 += by;
    this.#deps.onBusy(this.#busy, priority);
  }
}
