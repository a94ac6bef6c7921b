// The suspended workflows whose code an agent keeps in memory. It is bounded by number, size, age and free memory,
// and drops the workflow that has been suspended for longest.

import type { PriorityClass } from '../../../base/priority.js';
import { isMemoryShort } from '../../../base/process/memory-pressure.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import { MAX_CACHED_MS } from '../../tasks/cached.js';
import { LocalWork } from './local-tasks.js';
import type { Scheduler } from './scheduler.js';

/** By the size of the histories. The variables of the code show only in the size of the heap. */
const MAX_BYTES = 256 * 1024 * 1024;
/** A recalled workflow that has no slot after this time is dropped, since another agent may be idle. */
const SLOT_WAIT_MS = 1000;

interface Entry {
  readonly bytes: number;
  readonly cancelTimer: Cancel;
  readonly leave: (isRecalled: boolean) => void;
}

export class WorkflowCache {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #maxCount: number;
  readonly #entries = new Map<string, Entry>();
  /** The recalled workflows that wait for a slot, each with the function that ends its wait. */
  readonly #slotWaits = new Map<string, Cancel>();
  /** The suspensions that have yet to tell the store how they end. */
  readonly #pending = new Set<Promise<unknown>>();
  #bytes = 0;
  #isClosed = false;

  constructor(clock: Clock, scheduler: Scheduler, maxCount: number) {
    this.#scheduler = scheduler;
    this.#clock = clock;
    this.#maxCount = maxCount;
  }

  admits(bytes: number): boolean {
    return !this.#isClosed && this.#maxCount > 0 && bytes <= MAX_BYTES && !isMemoryShort();
  }

  /** Call it before a task starts. Drops the older half of the workflows if memory is short. */
  yieldMemory(): void {
    if (this.#entries.size === 0 || !isMemoryShort()) return;
    const ids = [...this.#entries.keys()];
    for (const id of ids.slice(0, Math.ceil(ids.length / 2))) this.drop(id);
  }

  /** `suspend` receives a promise that resolves to true if the store recalls the task, and to false if it is dropped. */
  async hold<T>(id: string, bytes: number, suspend: (isRecalled: Promise<boolean>) => Promise<T>): Promise<T> {
    this.drop(id);
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size < this.#maxCount && this.#bytes + bytes <= MAX_BYTES) break;
      this.drop(oldest);
    }
    let entry: Entry | undefined;
    const isRecalled = new Promise<boolean>((leave) => {
      entry = { bytes, leave, cancelTimer: this.#clock.after(MAX_CACHED_MS, () => this.drop(id)) };
      this.#entries.set(id, entry);
      this.#bytes += bytes;
    });
    const suspension = suspend(isRecalled);
    this.#pending.add(suspension);
    try {
      return await suspension;
    } finally {
      this.#pending.delete(suspension);
      if (this.#entries.get(id) === entry) this.drop(id);
    }
  }

  /** Returns whether the workflow was cached. */
  recall(id: string): boolean {
    const entry = this.#remove(id);
    entry?.leave(true);
    return entry !== undefined;
  }

  /** Calls `takeSlot` when it is the turn of a recalled workflow. Resolves to false if it is dropped before that. */
  async awaitSlot(id: string, priority: PriorityClass, takeSlot: () => void): Promise<boolean> {
    if (this.#isClosed) return false;
    const cancelTimer = this.#clock.after(SLOT_WAIT_MS, () => this.drop(id));
    const hasSlot = await new Promise<boolean>((resolve) => {
      const work = LocalWork.ofCached(priority, () => {
        takeSlot();
        resolve(true);
      });
      const withdraw = this.#scheduler.addCached(work);
      this.#slotWaits.set(id, () => {
        withdraw();
        resolve(false);
      });
    });
    cancelTimer();
    this.#slotWaits.delete(id);
    return hasSlot;
  }

  drop(id: string): void {
    this.#slotWaits.get(id)?.();
    this.#remove(id)?.leave(false);
  }

  dropAll(): void {
    for (const id of [...this.#entries.keys(), ...this.#slotWaits.keys()]) this.drop(id);
  }

  /** Resolves when the store knows that no task is cached here. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.dropAll();
    await Promise.allSettled(this.#pending);
  }

  #remove(id: string): Entry | undefined {
    const entry = this.#entries.get(id);
    if (entry === undefined) return undefined;
    this.#entries.delete(id);
    this.#bytes -= entry.bytes;
    entry.cancelTimer();
    return entry;
  }
}
