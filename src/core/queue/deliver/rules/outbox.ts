// The outbox score of a ready task is the time in ms of its next check by a manager. A whole number means that the
// broker has not confirmed its message. After the confirm, the fraction is 0.5 plus the number of checks that found the
// task unclaimed, divided by STEPS. due.lua and dispatched.lua use the same format.
// A listed task needs no message, and counts as confirmed.
//
// So that checks cost little in a large backlog, DEFERRED_MS is added to the score of a task that is in a long queue, or
// that waits in Redis without a message. backlog/deferred-checks.ts subtracts it again in time.

/** How long a ready task is reserved for the process that must dispatch it. After that, a manager dispatches it. */
export const DISPATCH_MS = 2000;
/** The interval for rechecking a confirmed but unclaimed task, whose queue may have been purged or lost. */
export const RECHECK_MS = 600_000;
export const DEFERRED_MS = 86_400_000;
/** A score that is further ahead than this is deferred. */
export const MAX_UNDEFERRED_MS = RECHECK_MS + 60_000;
/** The checks in a queue with this many messages are deferred. */
export const LONG_QUEUE = 10_000;
/**
 * The second check comes sooner: the broker's counts lag by up to five seconds, so a just-emptied queue appears to have
 * messages.
 */
export const SECOND_CHECK_MS = 6000;
/** A task that was handed over to a bus-only agent is checked after this time, and then offered to others. */
export const HANDED_OVER_MS = 4000;
/** Messages that were published within this time of each other may be claimed in either order. */
export const REORDER_MS = 60_000;
/** The resolution of a score's fraction. A double has enough precision for it until the year 2109. */
const STEPS = 2048;
/** The largest check count that fits in the fraction. The count then wraps around to the middle of its range. */
export const MAX_CHECKS = STEPS / 2 - 1;

export function isConfirmed(entry: number): boolean {
  return entry % 1 > 0;
}

/** A score without its deferral. */
export const undeferred = (entry: number, now: number): number =>
  entry > now + MAX_UNDEFERRED_MS ? entry - DEFERRED_MS : entry;

export interface Recheck {
  /** Number of checks, including this one. */
  readonly checks: number;
  /** Whether to publish a copy if the task's queue does not exist. */
  readonly copy: boolean;
  readonly nextInMs: number;
}

/**
 * Schedules the next check of a confirmed, unclaimed task, after `checks` earlier ones. A missing queue has either been
 * deleted with the message, or cannot be declared yet while the message is parked. Such a task therefore gets a copy
 * only at checks 2, 4, 8 and so on, and from check 512 on every 512 checks (three and a half days).
 */
export function recheck(checks: number): Recheck {
  const copy = checks >= 2 && Number.isInteger(Math.log2(checks));
  return {
    checks: checks < MAX_CHECKS ? checks + 1 : (MAX_CHECKS + 1) / 2,
    copy,
    nextInMs: checks === 0 ? SECOND_CHECK_MS : RECHECK_MS,
  };
}
