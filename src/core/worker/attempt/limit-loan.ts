// Lends the limit slots of a handler to the tasks that it waits for (core/policies/limits/lending.lua).

import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { type Clock, sleep } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { LimitStore } from '../../policies/limits/redis-store.js';
import type { Grant } from '../../queue/task/store-types.js';
import type { TaskCommands } from '../../tasks/commands.js';

/** How often a handler asks for its slots while the limits are full. */
const POLL_MS = 100;

export interface LimitLoanDeps {
  readonly stores: { readonly limits: LimitStore };
  readonly taskCommands: TaskCommands;
  readonly clock: Clock;
  readonly emitter: Emitter;
}

export class LimitLoan {
  readonly #deps: LimitLoanDeps;
  readonly #grant: Pick<Grant, 'id' | 'token'>;
  /** The attempt's signal. */
  readonly #signal: AbortSignal;
  #shouldLend = false;
  #awaited: readonly string[] = [];
  /** What the store has confirmed. undefined while a call has no response. */
  #isLent: boolean | undefined = false;
  #applying: Promise<void> | undefined;

  constructor(deps: LimitLoanDeps, grant: Pick<Grant, 'id' | 'token'>, signal: AbortSignal) {
    this.#deps = deps;
    this.#grant = grant;
    this.#signal = signal;
  }

  /**
   * Resolves once the store agrees with the latest call, or the attempt is aborted. Never rejects. Returns undefined if
   * there is nothing to wait for.
   */
  set(shouldLend: boolean, awaited: readonly string[] = []): Promise<void> | undefined {
    this.#awaited = awaited;
    this.#shouldLend = shouldLend;
    if (this.#applying === undefined && !this.#isSettled) this.#applying = this.#apply();
    return this.#applying;
  }

  /** Lends again, since the awaited tasks, or what they wait for, may have changed. */
  renew(): void {
    if (!this.#shouldLend || this.#applying !== undefined) return;
    this.#isLent = undefined;
    void this.set(true, this.#awaited);
  }

  get #isSettled(): boolean {
    return this.#isLent === this.#shouldLend || this.#signal.aborted;
  }

  async #apply(): Promise<void> {
    const { stores, taskCommands, clock, emitter } = this.#deps;
    while (!this.#isSettled) {
      const lends = this.#shouldLend;
      this.#isLent = undefined;
      try {
        const { isDone, ready } = await stores.limits.changeLoan(
          this.#grant.id,
          this.#grant.token,
          lends,
          this.#awaited,
        );
        taskCommands.release(ready);
        if (isDone) this.#isLent = lends;
        else await sleep(clock, POLL_MS);
      } catch (error) {
        reportFailure(emitter, 'lent slots', error);
        await sleep(clock, RETRY_DELAY_MS);
      }
    }
    this.#applying = undefined;
  }
}
