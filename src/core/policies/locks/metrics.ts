// Lock metrics.
import type { Counts } from '../../../base/telemetry/define-event.js';
import {
  counter,
  gauge,
  histogram,
  many,
  type Now,
  readingFrom,
  USUAL,
} from '../../../base/telemetry/define-metric.js';
import type { lockEvents } from './events.js';

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface LockSources {
  activeLocks?(): Now<number>;
}

const read = readingFrom<LockSources>();
const labels = { resource_type: many };
const typeOf = (lock: string): string => String(lock).split(':', 1)[0]!;

export const locksActive = gauge(
  'resource_locks_active',
  'Locks currently held.',
  {},
  read('activeLocks', (n) => [[{}, n]]),
);
export const lockWait = histogram(
  'resource_lock_wait_seconds',
  'Time from requesting a lock to acquiring it.',
  USUAL,
  labels,
);
export const lockContentions = counter(
  'resource_lock_contentions_total',
  'Lock requests that found the lock unavailable.',
  labels,
);
export const lockTimeouts = counter('resource_lock_timeouts_total', 'Lock requests that timed out.', labels);
export const lockDeadlocks = counter(
  'resource_lock_deadlocks_total',
  'Lock requests refused because of a deadlock.',
  labels,
);

export const counts: Counts<typeof lockEvents> = {
  'lock.acquired'(e, m) {
    const of = { resource_type: typeOf(e.lock) };
    m.observeMs(lockWait, of, e.waited_ms);
    if (e.contended) m.add(lockContentions, of);
  },
  'lock.refused'(e, m) {
    const of = { resource_type: typeOf(e.lock) };
    m.add(lockContentions, of);
    if (e.cause === 'timeout') m.add(lockTimeouts, of);
    if (e.cause === 'deadlock') m.add(lockDeadlocks, of);
  },
};
