// Tells an operator that committed work is not leaving the outbox.
import type { OutboxReading } from '../../database/outbox/state.js';
import type { ServerProblem } from './server-rules.js';

/** Twice the default lease, after which another manager takes over a batch. */
const TOLERATED_MS = 30_000;

export function outboxProblems({ state, failure }: OutboxReading): ServerProblem[] {
  const about = { check: 'outbox', effect: 'tasks and events that the application has committed do not start' };
  if (failure !== undefined)
    return [
      { ...about, cause: failure, next: 'check MUSTER_OUTBOX_URL, here and on the managers', isUnavailable: true },
    ];
  if (state === undefined || state.lag_ms <= TOLERATED_MS) return [];
  const cause = `Rows have waited in the outbox for over ${TOLERATED_MS / 1000} s`;
  return [
    {
      ...about,
      cause,
      next: "unless they wait at a cap, check that a manager runs with MUSTER_OUTBOX_URL, and search its log for 'outbox'",
    },
  ];
}
