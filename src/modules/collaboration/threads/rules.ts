// The limits of threads, and the matching of queries.
import type { StoredThread, ThreadQuery } from './store.js';

/** Limits per thread. */
export const MAX_MESSAGES = 10_000;
export const MAX_BYTES = 33_554_432;
/** How long an open thread may be idle before it is archived. MUSTER_THREAD_IDLE_MS overrides it. */
export const IDLE_MS = 7 * 86_400_000;

export function matchesQuery(thread: StoredThread, { agent, task, ticket, status }: ThreadQuery): boolean {
  return (
    (agent === undefined || thread.participants.includes(agent)) &&
    (task === undefined || thread.task === task) &&
    (ticket === undefined || thread.ticket === ticket) &&
    (status === undefined || thread.status === status)
  );
}
