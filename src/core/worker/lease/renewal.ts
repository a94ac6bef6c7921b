// Renews one lease three times per lease period, and reports its loss. Runs on the main event loop (lease.ts) or in a
// thread (lease-thread.ts).

import { writesImpossible } from '../../../base/redis/store-errors.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { BeatOutcome } from '../../registry/store.js';

/**
 * A failed renewal is retried sooner, since after an outage managers wait only six seconds before they treat agents as
 * lost.
 */
const AGAIN_MS = 2000;

/** The cause of a loss that the store has reported. */
export const NOT_RENEWED = 'it expired before it was renewed';

export interface RenewalDeps {
  readonly beat: () => Promise<BeatOutcome>;
  readonly leaseMs: number;
  readonly clock: Pick<Clock, 'after' | 'monotonic'>;
  /** Called when other agents hold, or may hold, the tasks of this lease. */
  readonly onLost: (why: string) => void;
  readonly onFailed?: (error: unknown) => void;
  /** Set when taking over from another renewal loop. The first renewal is then immediate. */
  readonly takenOver?: boolean;
  readonly hasFailover?: boolean;
}

export interface Renewing {
  /** Renews immediately. */
  now(): void;
  stop(): void;
}

/** Assumes that the lease has just been renewed. */
export function renew({ beat, leaseMs, clock, onLost, onFailed, takenOver, hasFailover }: RenewalDeps): Renewing {
  let renewedAt = clock.monotonic();
  let cancel: Cancel = () => undefined;
  let over = false;
  const renewOnce = async (): Promise<void> => {
    wait(leaseMs / 3);
    try {
      const outcome = await beat();
      renewedAt = clock.monotonic();
      if (outcome === 'lost' && !over) onLost(NOT_RENEWED);
    } catch (error) {
      if (over) return;
      onFailed?.(error);
      wait(Math.min(leaseMs / 3, AGAIN_MS));
      // No Redis accepted writes, so no other agent can have taken over the tasks.
      if (writesImpossible(error, hasFailover === true)) renewedAt = clock.monotonic();
      if (clock.monotonic() - renewedAt <= leaseMs) return;
      renewedAt = clock.monotonic();
      onLost('the store could not be reached');
    }
  };
  const wait = (ms: number): void => {
    cancel();
    if (!over) cancel = clock.after(ms, () => void renewOnce(), 'poll');
  };
  wait(takenOver === true ? 0 : leaseMs / 3);
  return {
    now: () => wait(0),
    stop() {
      over = true;
      cancel();
    },
  };
}
