// Lends the slot of a handler while it waits for other tasks. Otherwise every slot of an agent could be waiting for
// tasks that need a slot.

import { exponentialMs } from '../../../base/async/backoff.js';
import { onAbort } from '../../../base/async/on-abort.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { type Priority, toClass } from '../../../base/priority.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import { TooManyWaiting } from '../../queue/task/errors.js';
import { WAIT_NOTE } from '../../tasks/rules/wait-note.js';
import type { Slot } from '../intake/slots.js';
import type { LimitLoan } from './limit-loan.js';

/** The default of the agent option `waiting`. */
export const MAX_WAITING = 10_000;
/** A wait shorter than this does not lend the slot. */
const LEND_AFTER_MS = 5;
/** A wait longer than this is recorded with the task, for `muster task why`. */
export const RECORD_WAIT_AFTER_MS = 2000;
/** The bounds of the growing interval at which a loan of limit slots is renewed. */
const MIN_RENEWAL_MS = 1000;
const MAX_RENEWAL_MS = 30_000;

export interface SlotLenderDeps {
  readonly agent: string;
  readonly priority: Priority;
  readonly clock: Clock;
  readonly slot: Slot;
  /** Only for a task with limits. */
  readonly limits: LimitLoan | undefined;
  /** The attempt's signal. */
  readonly signal: AbortSignal;
  /**
   * How many handlers of the agent may wait concurrently; `waiting` returns the current number. With 0, waiting
   * handlers keep their slots.
   */
  readonly maxWaiting: number;
  readonly waiting: () => number;
  /** Called when the slot is lent, which indicates that the task may take long. */
  readonly onLent: () => void;
  /** Stores what the task is waiting for, for display. undefined clears it. */
  readonly recordWait: (what: string | undefined) => void;
}

export class SlotLender {
  readonly #deps: SlotLenderDeps;
  /** The ids being waited for. An id may appear more than once. */
  #ids: string[] = [];
  #slotTimer: Cancel | undefined;
  /** Fires first to lend the limit slots, and then to record the wait. */
  #timer: Cancel | undefined;
  #renewal: Cancel | undefined;
  #isRecorded = false;
  #isOver = false;

  constructor(deps: SlotLenderDeps) {
    this.#deps = deps;
  }

  get awaited(): readonly string[] {
    return this.#ids;
  }

  /** Rejects with TOO_MANY_WAITING, with the attempt's abort reason, or with the error of `wait`. */
  readonly during = async <T>(
    id: string,
    wait: (signal: AbortSignal | undefined) => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T> => {
    if (this.#isOver) return wait(signal);
    this.#begin(id);
    let hasGivenUp = false;
    try {
      return await (signal === undefined ? wait(this.#deps.signal) : this.#withBothSignals(signal, wait));
    } catch (error) {
      hasGivenUp = signal?.aborted === true || (error instanceof MusterError && error.code === 'WAIT_TIMEOUT');
      throw error;
    } finally {
      const back = this.#end(id, hasGivenUp);
      if (back !== undefined) await back;
    }
  };

  /** Aborts the wait when either the attempt's signal or the caller's signal aborts. */
  async #withBothSignals<T>(signal: AbortSignal, wait: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const either = new AbortController();
    const offs = [this.#deps.signal, signal].map((each) => onAbort(each, (reason) => either.abort(reason)));
    try {
      return await wait(either.signal);
    } finally {
      for (const off of offs) off();
    }
  }

  #begin(id: string): void {
    const { agent, maxWaiting, waiting, clock, slot, limits, onLent } = this.#deps;
    const lendsSlot = this.#ids.length === 0 && maxWaiting > 0;
    if (lendsSlot && waiting() >= maxWaiting) throw TooManyWaiting(agent, maxWaiting);
    if (this.#ids.length === 0)
      this.#timer = clock.after(LEND_AFTER_MS, () => {
        this.#recordLater();
        void limits?.set(true, this.#ids);
        if (limits !== undefined) this.#renewIn(MIN_RENEWAL_MS);
      });
    if (lendsSlot)
      this.#slotTimer = clock.after(LEND_AFTER_MS, () => {
        slot.lend();
        onLent();
      });
    this.#ids.push(id);
  }

  /** Resolves once the handler has a slot again. Returns undefined if there is nothing to wait for. */
  #end(id: string, hasGivenUp: boolean): Promise<void> | undefined {
    const { slot, limits, signal, priority } = this.#deps;
    this.#ids.splice(this.#ids.indexOf(id), 1);
    if (this.#ids.length > 0 || this.#isOver) return undefined;
    this.#slotTimer?.();
    this.#timer?.();
    this.#renewal?.();
    if (this.#isRecorded) this.#deps.recordWait(undefined);
    this.#isRecorded = false;
    // The attempt has ended. Its handler only has to clean up and return, which needs no slot.
    if (signal.aborted) return undefined;
    const back = slot.back(toClass(priority));
    const takeLimitsBack = (): Promise<void> | undefined => {
      const taken = this.#ids.length === 0 ? limits?.set(false) : undefined;
      // The awaited task may have the slot, and the handler must be able to cancel it.
      return hasGivenUp ? undefined : taken;
    };
    if (back === undefined) return takeLimitsBack();
    const off = onAbort(signal, () => slot.lend());
    // The agent's slot first: a handler that waited for it with limit slots would keep others from starting.
    return back.finally(off).then(takeLimitsBack);
  }

  /** Lends the slot with which cached code has resumed, if that code still waits. */
  lendAgain(): void {
    if (this.#ids.length > 0 && this.#deps.maxWaiting > 0 && !this.#isOver) this.#deps.slot.lend();
  }

  /** Lends the limit slots that the awaited tasks need by now. */
  renew(): void {
    this.#deps.limits?.renew();
  }

  #renewIn(ms: number): void {
    this.#renewal = this.#deps.clock.after(ms, () => {
      this.renew();
      this.#renewIn(exponentialMs(ms, MAX_RENEWAL_MS, 1));
    });
  }

  #recordLater(): void {
    this.#timer = this.#deps.clock.after(RECORD_WAIT_AFTER_MS, () => this.#record());
  }

  #record(): void {
    const [first, ...others] = this.#ids;
    this.#isRecorded = true;
    this.#deps.recordWait(`${WAIT_NOTE}${first}${others.length === 0 ? '' : ` and ${others.length} more`}`);
  }

  /** Called when the handler has returned. Its remaining waits no longer affect the slot. */
  stop(): void {
    this.#isOver = true;
    this.#slotTimer?.();
    this.#renewal?.();
    this.#timer?.();
  }
}
