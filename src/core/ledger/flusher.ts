// Lets a writer wait until its entry is stored, without making its work depend on PostgreSQL.

import { unlessLate } from '../../base/async/within.js';
import { type Clock, systemClock } from '../../base/time/clock.js';

const MAX_WAIT_MS = 2000;
/** After a failure, writers do not try again for this long. */
const PAUSE_MS = 1000;

/**
 * Returns a function that runs `drain` and waits for it, but only briefly, and not while the store is slow or down. It
 * never rejects: the entries stay in Redis, and the managers, which drain them too, report the failure.
 */
export function flusher(drain: () => Promise<void>, clock: Clock = systemClock): () => Promise<void> {
  let overdue = 0;
  let pausedUntil = Number.NEGATIVE_INFINITY;
  return async () => {
    if (overdue > 0 || clock.monotonic() < pausedUntil) return;
    const drained = drain().catch(() => {
      pausedUntil = clock.monotonic() + PAUSE_MS;
    });
    await unlessLate(clock, MAX_WAIT_MS, drained, () => {
      overdue += 1;
      void drained.then(() => (overdue -= 1));
    });
  };
}
