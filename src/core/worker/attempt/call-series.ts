// The calls that a workflow makes to one method and target, outside steps. A call is recognized by its arguments, so one
// whose arguments contain the time looks like a new call in every replay.
//
// Invariant: a new call begins only after this attempt has repeated every call that earlier attempts made in its series.

import type { Clock } from '../../../base/time/clock.js';

/** How long a new call waits for other branches of the code to reach the earlier calls. */
const CATCH_UP_MS = 5000;

export interface SeriesStore {
  read(): Promise<readonly string[]>;
  /** Positions start at 1. */
  write(position: number, call: string): Promise<unknown>;
}

export class CallSeries {
  readonly #store: SeriesStore;
  readonly #clock: Clock;
  readonly #stored = new Set<string>();
  readonly #reached = new Set<string>();
  readonly #unreached = new Set<string>();
  readonly #waiting = new Set<() => void>();
  #loaded: Promise<void> | undefined;

  constructor(store: SeriesStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Resolves to false if the call may be an earlier one with other arguments. */
  async admits(call: string): Promise<boolean> {
    this.#reached.add(call);
    this.#loaded ??= this.#load().catch((error) => {
      this.#loaded = undefined;
      throw error;
    });
    await this.#loaded;
    this.#unreached.delete(call);
    if (this.#unreached.size === 0) for (const admit of this.#waiting) admit();
    if (this.#unreached.size === 0 || this.#stored.has(call)) return true;
    return new Promise((resolve) => {
      const end = (isAdmitted: boolean): void => {
        cancel();
        this.#waiting.delete(admit);
        resolve(isAdmitted);
      };
      const admit = (): void => end(true);
      const cancel = this.#clock.after(CATCH_UP_MS, () => end(false));
      this.#waiting.add(admit);
    });
  }

  /** The call has taken effect, or the code has continued after its failure. */
  async add(call: string): Promise<void> {
    if (!this.#stored.has(call)) await this.#store.write(this.#stored.add(call).size, call);
  }

  async #load(): Promise<void> {
    for (const call of await this.#store.read()) {
      this.#stored.add(call);
      if (!this.#reached.has(call)) this.#unreached.add(call);
    }
  }
}
