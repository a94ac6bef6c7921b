// What the rows of the Work screen say about executions and tasks. Pure functions.

import type { Task } from '../../../core/tasks/contract.js';
import type { ListedExecution } from '../../../modules/views/search/contract.js';
import { costText, count, type Mark, markOfTask } from '../format.js';

const ENDS = { completed: 'done', failed: 'dead', cancelled: 'off' } as const;

export function stateOfExecution({ state, task }: ListedExecution): readonly [Mark, string] {
  if (state !== 'running') return [ENDS[state], state];
  // A root that has ended may have added tasks to its run, such as the compensation of a workflow.
  if (task === undefined || ['completed', 'dead', 'cancelled'].includes(task.status)) return ['run', 'running'];
  const waitsForTasks = task.waiting_for.some((target) => !target.startsWith('#') || target.startsWith('#run:'));
  const [mark, word] = markOfTask(task);
  if (word !== 'suspended') return [mark, word];
  return waitsForTasks ? ['run', 'running'] : ['hold', 'waiting'];
}

/** Such as '297 of 300 completed, 3 failed or cancelled', or '12 subtasks'. */
export function progressOf({ run, descendants }: ListedExecution): string {
  const parts = descendants === 0 ? [] : [count(descendants, 'subtask')];
  if (run === undefined) return parts.join();
  const { total, done, failed } = run;
  const completed = `${(done - failed).toLocaleString('en')} of ${total.toLocaleString('en')} completed`;
  // The store counts dead and cancelled tasks together.
  const ended = failed === 0 ? [] : [`${failed.toLocaleString('en')} failed or cancelled`];
  return [completed, ...ended, ...parts].join(', ');
}

/** Money if any was spent, and otherwise all units. */
export const costOf = (cost: ListedExecution['cost']): string => costText(cost.usd ? { usd: cost.usd } : cost);

/** The span of the latest attempt. undefined while the task waits, since the end of that attempt is not recorded. */
export function lastAttemptOf(task: Task): { readonly from: string; readonly to?: string } | undefined {
  const { status, started_at: from, finished_at: to, ready_at: readyAt = '', suspended_at: suspendedAt = '' } = task;
  if (from === undefined) return undefined;
  if (status === 'running') return { from };
  // A task that ended while it waited has been queued or suspended since it started.
  const endedRunning = status === 'completed' || (status === 'dead' && readyAt <= from && suspendedAt <= from);
  return endedRunning && to !== undefined ? { from, to } : undefined;
}

/** Shortens the ids that are derived from a digest. */
export const shortId = (id: string): string => id.replace(/^(key-[0-9a-f]{8})[0-9a-f]{32}/, '$1…');
