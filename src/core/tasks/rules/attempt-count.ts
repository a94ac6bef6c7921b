// Numbers a task's attempts as they count against max_attempts. Lost, handed-back, deferred and suspended attempts do
// not count, so the actual number of attempts may be higher.
import type { Task } from '../contract.js';

type Counted = Pick<Task, 'status' | 'failed_attempts' | 'max_attempts' | 'lost_attempts'>;

/** The failed attempts, plus the one that is running, suspended or completed. */
export function countedAttempt({ status, failed_attempts, max_attempts }: Counted): number {
  const isOneMore = status === 'running' || status === 'suspended' || status === 'completed';
  return Math.min(failed_attempts + (isOneMore ? 1 : 0), max_attempts);
}

type Suspendable = Pick<Task, 'status' | 'attempt' | 'suspensions' | 'started_at' | 'suspended_at'>;

/** Whether the latest attempt ended in a suspension. */
export function endedByWaiting({ status, started_at = '', suspended_at = '' }: Suspendable): boolean {
  return status === 'suspended' || suspended_at > started_at;
}

/** The number of attempts started, where resuming after a suspension continues the same attempt. */
export function attemptsBegun(task: Suspendable): number {
  const resumptions = (task.suspensions ?? 0) - (endedByWaiting(task) ? 1 : 0);
  return task.attempt - Math.max(0, resumptions);
}

/** A table cell such as '2/3' or '1/3 +5 lost'. */
export function attemptColumn(task: Counted): string {
  const lost = task.lost_attempts === 0 ? '' : ` +${task.lost_attempts} lost`;
  return `${countedAttempt(task)}/${task.max_attempts}${lost}`;
}
