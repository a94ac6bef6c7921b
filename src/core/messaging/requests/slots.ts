// The slots in which an agent serves requests and broadcasts, and the queue for them.
//
// Invariant: a free slot goes to the most urgent class that is waiting, and within it to requests before broadcasts.
import { Backlog } from '../../../base/async/backlog.js';
import { PRIORITIES, type PriorityClass } from '../../../base/priority.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Terms } from './terms.js';

/** For each priority. */
const MAX_BROADCASTS = { maxItems: 10_000, maxBytes: 16 * 1024 * 1024 };
const MAX_HELD = 1000;

export interface Waiter {
  readonly priority: PriorityClass;
  /** Must call `release` once, when the slot is free again. */
  start(release: () => void): void;
  /** `full`: it has found no slot in time, or no room in the queue. */
  refuse(why: 'full' | 'stopping'): void;
}

interface HeldRequest {
  readonly waiter: Waiter;
  /** Monotonic. */
  readonly since: number;
  readonly cancel: Cancel;
}

export class RequestSlots {
  readonly #clock: Clock;
  readonly #limit: number;
  readonly #reserveP0: number;
  /** The most urgent first. */
  #held: HeldRequest[] = [];
  readonly #broadcasts = PRIORITIES.map(() => new Backlog<Waiter>(MAX_BROADCASTS));
  #running = 0;
  #runningBroadcasts = 0;

  /** `reserveP0`: further slots, which only P0 may use. */
  constructor(clock: Clock, limit: number, reserveP0 = 0) {
    this.#clock = clock;
    this.#limit = limit;
    this.#reserveP0 = reserveP0;
  }

  get isIdle(): boolean {
    return this.#running === 0;
  }

  request(waiter: Waiter, { holdMs, waitedMs = 0 }: Terms): void {
    if (this.#hasSlot(waiter.priority)) this.#start(waiter, 0);
    else if (holdMs === undefined || this.#held.length >= MAX_HELD) waiter.refuse('full');
    else this.#hold(waiter, holdMs, this.#clock.monotonic() - waitedMs);
  }

  broadcast(waiter: Waiter, bytes: number): void {
    const backlog = this.#broadcasts[waiter.priority]!;
    if (backlog.size === 0 && this.#hasSlot(waiter.priority)) this.#start(waiter, 1);
    else if (!backlog.push(waiter, bytes)) waiter.refuse('full');
  }

  /** Their callers can still try another agent. */
  refuseRequests(): void {
    for (const { waiter, cancel } of this.#held.splice(0)) {
      cancel();
      waiter.refuse('stopping');
    }
  }

  refuseBroadcasts(): void {
    for (const backlog of this.#broadcasts) for (const waiter of backlog.clear()) waiter.refuse('stopping');
  }

  #hasSlot(priority: number): boolean {
    return this.#running < this.#limit + (priority === 0 ? this.#reserveP0 : 0);
  }

  #hold(waiter: Waiter, ms: number, since: number): void {
    const cancel = this.#clock.after(ms, () => {
      this.#held = this.#held.filter((other) => other.waiter !== waiter);
      waiter.refuse('full');
    });
    const isBehind = (other: HeldRequest): boolean =>
      (other.waiter.priority - waiter.priority || other.since - since) > 0;
    const at = this.#held.findIndex(isBehind);
    this.#held.splice(at < 0 ? this.#held.length : at, 0, { waiter, since, cancel });
  }

  #start(waiter: Waiter, broadcasts: 0 | 1): void {
    this.#running += 1;
    this.#runningBroadcasts += broadcasts;
    waiter.start(() => {
      this.#running -= 1;
      this.#runningBroadcasts -= broadcasts;
      while (this.#startNext());
    });
  }

  #startNext(): boolean {
    // A backlog of broadcasts leaves a quarter of the slots to the requests that do not wait.
    const mayBroadcast = this.#runningBroadcasts < this.#limit - Math.floor(this.#limit / 4);
    for (const [priority, backlog] of this.#broadcasts.entries()) {
      if (!this.#hasSlot(priority)) return false;
      if (this.#held[0]?.waiter.priority === priority) {
        const { waiter, cancel } = this.#held.shift()!;
        cancel();
        this.#start(waiter, 0);
        return true;
      }
      if (mayBroadcast && backlog.size > 0) {
        this.#start(backlog.shift()!, 1);
        return true;
      }
    }
    return false;
  }
}
