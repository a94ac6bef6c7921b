// Formats numbers, times and states for the dashboard. Pure functions.

import { isSkipped } from '../../base/skipped.js';
import { formatDuration } from '../../base/time/duration.js';
import { RUN_PATTERN } from '../../core/queue/task/rules/of-pattern.js';
import { RESUMED, undoneBy } from '../../core/queue/task/rules/of-workflow.js';
import type { Task, TaskState } from '../../core/tasks/contract.js';
import { stateName } from '../../core/tasks/rules/state-names.js';

export const SECOND = 1000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

/** 480 -> '480 ms', 61_000 -> '1 min 1 s'. A negative duration, which clock skew can cause, is shown as 0. */
export function duration(ms: number): string {
  return formatDuration(Math.max(ms || 0, 0));
}

/** A relative time, in a single unit. */
export function ago(ms: number): string {
  if (ms < 2 * SECOND) return 'just now';
  const [value, unit] =
    ms < MINUTE
      ? [ms / SECOND, 's']
      : ms < HOUR
        ? [ms / MINUTE, 'min']
        : ms < 2 * DAY
          ? [ms / HOUR, 'h']
          : [ms / DAY, 'days'];
  return `${Math.floor(value)} ${unit} ago`;
}

/** count(1, 'task') -> '1 task', count(1200, 'task') -> '1,200 tasks' */
export function count(number: number, one: string, many = `${one}s`): string {
  return `${number.toLocaleString('en')} ${number === 1 ? one : many}`;
}

/** An amount of a custom unit: 12.5 -> '12.5', 0.0004 -> '0.0004'. */
export const amountText = (amount: number): string =>
  amount.toLocaleString('en', Math.abs(amount) < 1 ? { maximumSignificantDigits: 3 } : {});

/** { usd: 0.0123, tokens: 1200 } -> '$0.0123, 1,200 tokens'. '' without amounts. */
export function costText({ usd, ...others }: Readonly<Record<string, number>>): string {
  const digits = usd !== undefined && usd > 0 && usd < 0.1 ? { maximumSignificantDigits: 3 } : {};
  return [
    ...(usd === undefined ? [] : [usd.toLocaleString('en', { style: 'currency', currency: 'USD', ...digits })]),
    ...Object.entries(others).map(([unit, amount]) => `${amountText(amount)} ${unit}`),
  ].join(', ');
}

/** A task's title: its key in the run, or else its capability or pattern. */
export function titleOf(task: Pick<Task, 'key' | 'capability' | 'parameters' | 'path'>): string {
  const { key, capability, parameters, path } = task;
  if (undoneBy(parameters) !== undefined) return `Undo the steps of ${capability}`;
  if (path !== undefined) return path;
  if (key !== '') return key;
  const name = patternOf(task)?.pattern.pattern;
  return name === undefined ? capability : `Pattern ${name}`;
}

interface PatternTask {
  readonly pattern: { readonly pattern: string };
  readonly input?: unknown;
}

/** The parameters of a task that runs a pattern; otherwise undefined. */
export function patternOf({
  capability,
  parameters,
}: Pick<Task, 'capability' | 'parameters'>): PatternTask | undefined {
  const given = parameters as Partial<PatternTask> | null | undefined;
  return capability === RUN_PATTERN && typeof given?.pattern?.pattern === 'string' ? (given as PatternTask) : undefined;
}

export type Mark = 'done' | 'dead' | 'run' | 'wait' | 'hold' | 'ask' | 'off' | 'alert' | 'no' | 'late';

/** How an approval ended. rejected: the code that asked did not accept its data. */
export const OUTCOME_MARKS = { approved: 'done', refused: 'no', rejected: 'no', expired: 'late' } as const;

export const SKIPPED: readonly [Mark, string] = ['off', 'skipped'];

/** `isAsking`: false if its approvals have expired, although the task has not resumed yet. */
export function markOfTask(
  task: Pick<Task, 'status' | 'reason' | 'waiting_for'>,
  isAsking = true,
): readonly [Mark, string] {
  const targets = task.waiting_for.filter((target) => isAsking || !target.startsWith('#approval:'));
  return isSkipped(task) ? SKIPPED : markOf(task.status, targets);
}

/** The icon and label for a task's state. */
export function markOf(status: string, waitingFor: readonly string[] = []): readonly [Mark, string] {
  if (waitingFor.includes('#replaced')) return ['wait', 'waiting for its predecessor'];
  if (waitingFor.includes('#order')) return ['wait', 'waiting for its turn'];
  if (waitingFor.some((each) => each.startsWith('#approval'))) return ['ask', 'awaiting approval'];
  if (waitingFor.some((each) => each.startsWith(`#event:${RESUMED}`))) return ['hold', 'paused'];
  if (waitingFor.some((each) => each.startsWith('#event:'))) return ['hold', 'waiting for an event'];
  if (waitingFor.some((each) => each.startsWith('#inbox:'))) return ['hold', 'waiting for a message'];
  if (status === 'blocked') return ['wait', 'waiting for dependencies'];
  if (status === 'limited') return ['hold', 'waiting at a limit'];
  return [MARKS[status as TaskState] ?? 'wait', stateName(status)];
}

const MARKS: Readonly<Record<TaskState, Mark>> = {
  blocked: 'wait',
  scheduled: 'wait',
  limited: 'hold',
  ready: 'wait',
  dispatched: 'wait',
  running: 'run',
  suspended: 'hold',
  retrying: 'hold',
  completed: 'done',
  dead: 'dead',
  cancelled: 'off',
};

export const TASK_STATES = [...Object.keys(MARKS), 'queued'];
