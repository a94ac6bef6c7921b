// Numbers a task's attempts as they count against max_attempts. Lost, handed-back, deferred and suspended attempts do
// not count, so the actual number of attempts may be higher.
import type { Task } from '../contract.js';

type Counted = Pick<Task, 'status' | 'failed_attempts' | 'max_attempts' | 'lost_attempts'>;

/** The failed attempts, plus the one that is running, suspended or completed. */
export function countedAttempt({ status, failed_attempts, max_attempts }: Counted): number {
  const isOneMore = status === 'running' || status === 'suspended' || status === 'completed';
  return Math.min(failed_attempts + (isOneMore ? 1 : 0), max_attempts);
}

interface Suspendable extends Pick<Task, 'status' | 'attempt' | 'suspensions' | 'interruptions'> {
  /** Both in ISO 8601, or both in Unix ms. */
  readonly started_at?: string | number | undefined;
  readonly suspended_at?: string | number | undefined;
}

/** Whether the latest attempt ended in a suspension. */
export function endedByWaiting({ status, started_at = '', suspended_at = '' }: Suspendable): boolean {
  return status === 'suspended' || suspended_at > started_at;
}

/**
 * The number of attempts that every view shows, including those before a replay. Resuming after a suspension continues
 * the same attempt, and so does reporting that it was interrupted.
 */
export function attemptsBegun(task: Suspendable): number {
  const resumptions = (task.suspensions ?? 0) - (endedByWaiting(task) ? 1 : 0);
  return task.attempt - Math.max(0, resumptions) - (task.interruptions ?? 0);
}

type Mortal = Pick<Task, 'status' | 'reason' | 'deaths' | 'moved_from'>;

/** A move uses up the number of a death. */
export const deathsOf = ({ deaths, moved_from = [] }: Pick<Task, 'deaths' | 'moved_from'>): number =>
  deaths === undefined ? 0 : deaths - moved_from.length;

/** How often the task was replayed, skipped or completed while it was dead. */
export function repairsOf(task: Mortal): number {
  const isDead = task.status === 'dead' && task.reason?.startsWith('dependency_') !== true;
  return Math.max(0, deathsOf(task) - (isDead ? 1 : 0));
}

/** Such as '2/3', '1/3 +5 lost' or '1/3 +4 earlier'. Its parts add up to attemptsBegun(). */
export function attemptColumn(task: Counted & Suspendable & Mortal): string {
  const counted = countedAttempt(task);
  const uncounted = Math.max(0, attemptsBegun(task) - counted);
  const lost = Math.min(task.lost_attempts, uncounted);
  const parts = [`${counted}/${task.max_attempts}`];
  if (lost > 0) parts.push(`+${lost} lost`);
  if (uncounted > lost) parts.push(`+${uncounted - lost} ${repairsOf(task) > 0 ? 'earlier' : 'uncounted'}`);
  return parts.join(' ');
}
