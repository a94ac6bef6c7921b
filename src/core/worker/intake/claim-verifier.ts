// A task can wait in the agent between its claim and its start, and be cancelled or rescued meanwhile. The verifier
// decides whether it may still start, and asks the store only if there is reason to doubt the grant.

import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { type Cancel, sleep } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { PAUSE_NOTICE } from '../../policies/limits/store.js';
import { keyOf, type NamedLimit } from '../../policies/limits/uses.js';
import type { Grant } from '../../queue/task/store-types.js';

/** After a lost lease, messages of earlier assignments may arrive for this long. */
const DOUBT_ALL_MS = 30_000;
/** After a limit is paused, tasks that were claimed before may arrive for this long. */
const DOUBT_LIMITS_MS = 2000;
const MAX_DOUBTED = 10_000;
/** A manager may have timed out the attempt of a task that has waited here for longer. */
const TRUST_MS = 1000;

export class ClaimVerifier {
  readonly #instance: CoreInstance;
  readonly #doubted = new Set<string>();
  #doubtAllUntil = 0;
  #doubtLimitsUntil = 0;
  readonly #stopListening: Cancel;
  #isClosed = false;

  constructor(instance: CoreInstance) {
    this.#instance = instance;
    this.#stopListening = instance.outcomes.onNotice(PAUSE_NOTICE, () => {
      this.#doubtLimitsUntil = instance.ports.clock.monotonic() + DOUBT_LIMITS_MS;
    });
  }

  /**
   * The task was cancelled or handed back, and its message may still arrive. The doubt outlasts a check, since a newer
   * grant of the task can arrive before the old one.
   */
  doubt(id: string): void {
    this.#doubted.delete(id);
    this.#doubted.add(id);
    if (this.#doubted.size > MAX_DOUBTED) this.#doubted.delete(this.#doubted.values().next().value as string);
  }

  /** The lease was lost, and all claims with it. */
  doubtAll(): void {
    this.#doubtAllUntil = this.#instance.ports.clock.monotonic() + DOUBT_ALL_MS;
  }

  /** Whether the task was cancelled or handed back, or the lease was lost recently. */
  isDoubted(id: string): boolean {
    return this.#doubted.has(id) || this.#instance.ports.clock.monotonic() < this.#doubtAllUntil;
  }

  /**
   * Stops retrying while Redis is unavailable. The agent declines such tasks before it leaves, or a manager rescues
   * them.
   */
  close(): void {
    this.#isClosed = true;
    this.#stopListening();
  }

  /** Whether one of the limits was paused after the task was claimed. `receivedAt` is on the monotonic clock. */
  async isPaused(limits: readonly NamedLimit[], receivedAt: number): Promise<boolean> {
    const { ports, emitter } = this.#instance;
    const now = ports.clock.monotonic();
    if (now >= this.#doubtLimitsUntil && now - receivedAt < TRUST_MS) return false;
    try {
      const states = await Promise.all(limits.map((limit) => ports.limits.find(keyOf(limit))));
      return states.some((state) => state?.pausedMs !== undefined);
    } catch (error) {
      // The task was admitted, and an outage is no reason to hold it back.
      reportFailure(emitter, 'assigned tasks', error);
      return false;
    }
  }

  /**
   * false: the task was cancelled, belongs to another agent, or has passed its deadline. `receivedAt` is on the
   * monotonic clock.
   */
  async mayStart(grant: Grant, receivedAt: number): Promise<boolean> {
    const { ports, id: holder, emitter } = this.#instance;
    const { clock } = ports;
    // The token holds the store's time of the grant, in us. The wall clock of this machine may be wrong.
    const leftMs = (grant.deadlineAt ?? Number.POSITIVE_INFINITY) - grant.token / 1000;
    const isLate = (): boolean => clock.monotonic() - receivedAt >= leftMs;
    if (!this.isDoubted(grant.id) && clock.monotonic() - receivedAt < TRUST_MS) return !isLate();
    for (;;) {
      try {
        return (await ports.tasks.token(grant.id, holder)) === grant.token && !isLate();
      } catch (error) {
        reportFailure(emitter, 'assigned tasks', error);
        if (this.#isClosed) return false;
        await sleep(clock, RETRY_DELAY_MS);
      }
    }
  }
}
