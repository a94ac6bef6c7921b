/** Summarizes the results of a demo for people: the review, the tests and the site. */

import { formatDuration } from '../../../../base/time/duration.js';
import type { Task } from '../../../../core/tasks/contract.js';
import { stateName } from '../../../../core/tasks/rules/state-names.js';
import { oneLine } from '../../output/error-lines.js';
import { paint } from '../../output/output.js';
import { samples } from '../../samples/load.js';

/** One or more lines per task; the first begins with the task's name. */
export function summaryLines(tasks: readonly Task[]): string[] {
  return tasks.flatMap((task) => {
    const lines = task.status === 'completed' ? samples().describeResult(task, formatDuration) : [failureLine(task)];
    return lines.map((line, i) => `${paint.bold((i === 0 ? titleOf(task) : '').padEnd(9))} ${oneLine(line)}`);
  });
}

function titleOf({ key }: Task): string {
  return `${key.charAt(0).toUpperCase()}${key.slice(1)}`;
}

function failureLine(task: Task): string {
  return `${stateName(task.status)} (${task.reason ?? 'no reason given'})${task.error === undefined ? '' : `: ${task.error.message}`}`;
}
