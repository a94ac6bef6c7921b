// Numbers the attempts of a task as they count against max_attempts. Attempts that were lost with their agent, handed back, put off, or that
// ended by waiting do not, so a task may have had more attempts than that.
import type { Task } from '../contract.js';

type Counted = Pick<Task, 'status' | 'failed_attempts' | 'max_attempts' | 'lost_attempts'>;

/** Those that failed, and the one that runs, waits or has completed. */
export function countedAttempt({ status, failed_attempts, max_attempts }: Counted): number {
  const isOneMore = status === 'running' || status === 'suspended' || status === 'completed';
  return Math.min(failed_attempts + (isOneMore ? 1 : 0), max_attempts);
}

type Suspendable = Pick<Task, 'status' | 'attempt' | 'suspensions' | 'started_at' | 'suspended_at'>;

/** Whether the latest attempt ended because its handler waits. */
export function endedByWaiting({ status, started_at = '', suspended_at = '' }: Suspendable): boolean {
  return status === 'suspended' || suspended_at > started_at;
}

/** How many attempts have begun, counting a handler that resumes after a wait as the same attempt. */
export function attemptsBegun(task: Suspendable): number {
  const resumptions = (task.suspensions ?? 0) - (endedByWaiting(task) ? 1 : 0);
  return task.attempt - Math.max(0, resumptions);
}

/** Short text for a table: '2/3', or '1/3 +5 lost'. */
export function attemptColumn(task: Counted): string {
  const lost = task.lost_attempts === 0 ? '' : ` +${task.lost_attempts} lost`;
  return `${countedAttempt(task)}/${task.max_attempts}${lost}`;
}
