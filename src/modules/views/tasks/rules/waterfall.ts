// A terminal waterfall chart of how long each task of a run waited and ran. It needs only the stored tasks, not a trace
// collector. `waterfall` computes the times, and `renderWaterfall` draws them.

import { addCount } from '../../../../base/counts.js';
import { formatDuration } from '../../../../base/time/duration.js';
import type { TreeTask } from '../../../../core/queue/task/lookup.js';
import { isFinal, type Task, type TaskState } from '../../../../core/tasks/contract.js';
import { attemptsBegun } from '../../../../core/tasks/rules/attempt-count.js';
import { countsByName } from '../../../../core/tasks/rules/state-names.js';
import { type Span, taskSegments } from '../../executions/segments.js';
import { ownName } from '../../tree/names.js';
import type { Segment, SegmentKind, Waterfall, WaterfallRow } from '../contract.js';

/** A task may depend on 1,000 others, and a waterfall has thousands of rows. */
const MAX_AFTER = 100;

/**
 * Rows are ordered by when their tasks last became ready. An unfinished task extends to `nowMs`. `startedAt` is the
 * run's submission time, and defaults to that of the earliest task. `timed`: the same tasks, with their details.
 */
export function waterfall(
  tasks: readonly Task[],
  timed: readonly TreeTask[],
  nowMs: number,
  startedAt?: string,
): Waterfall {
  const submitted = startedAt === undefined ? tasks.map((task) => task.submitted_at) : [startedAt];
  const startMs = submitted.reduce((first, time) => Math.min(first, Date.parse(time)), nowMs);
  const ended = new Set(tasks.filter(({ status }) => isFinal(status)).flatMap(({ id, key }) => [id, key]));
  const timedById = new Map(timed.map((task) => [task.id, task]));
  const rows = tasks
    .map((task) => toRow(task, ended, segmentsOf(timedById.get(task.id), { startMs, nowMs })))
    .sort((a, b) => workStart(a) - workStart(b) || (a.label < b.label ? -1 : 1));
  const traceId = tasks.find((task) => task.traceparent !== undefined)?.traceparent?.split('-')[1];
  return {
    run: tasks[0]?.run ?? '',
    traceId,
    totalMs: rows.reduce((latest, row) => Math.max(latest, row.segments.at(-1)?.toMs ?? 0), 0),
    finished: tasks.every((task) => task.finished_at !== undefined),
    rows,
  };
}

/**
 * `ended` holds ids and keys. Reads are not atomic: a task may still list a dependency that another row shows as
 * finished.
 */
function toRow(task: Task, ended: ReadonlySet<string>, segments: Segment[]): WaterfallRow {
  return {
    id: task.id,
    label: task.key || (task.step === undefined ? task.id : ownName(task)),
    capability: task.capability,
    status: task.status,
    reason: task.reason,
    attempt: task.attempt,
    resumptions:
      (task.suspensions ?? task.interruptions) === undefined ? undefined : task.attempt - attemptsBegun(task),
    agent: task.agent,
    after: task.after.slice(0, MAX_AFTER).map((edge) => edge.task),
    waiting_for: task.waiting_for.filter((target) => !ended.has(target)),
    progress: task.progress,
    segments,
  };
}

/** The ids of tasks to read again: they appear unfinished, but a dependent that was read later is no longer blocked. */
export function readTooEarly(tasks: readonly Task[]): readonly string[] {
  const open = new Map(tasks.filter(({ status }) => !isFinal(status)).map(({ key, id }) => [key, id]));
  const passed = tasks
    .filter(({ status }) => status !== 'blocked')
    .flatMap(({ after }) => after.map(({ task }) => task));
  return [...new Set(passed.flatMap((key) => open.get(key) ?? []))];
}

/** The timeline of the execution, in the coarser kinds of a waterfall. */
function segmentsOf(task: TreeTask | undefined, span: Span): Segment[] {
  if (task === undefined) return [];
  const timeline = taskSegments(task, task.details!, { unblockedAt: 0, openedAt: undefined }, span);
  const segments: Segment[] = [];
  for (const [i, { kind: exact, reason, failed, from, to }] of timeline.entries()) {
    const isSuspended = task.suspensions !== undefined && (reason ?? 'budget') === 'budget';
    const kinds = {
      queued: 'waiting',
      running: failed && i < timeline.length - 1 ? 'retried' : 'running',
      retry_delay: 'retried',
      waiting: isSuspended ? 'suspended' : 'blocked',
    } as const;
    const last = segments.at(-1);
    if (last?.kind === kinds[exact]) last.toMs = to;
    else if (to > from) segments.push({ kind: kinds[exact], fromMs: from, toMs: to });
  }
  return segments;
}

function workStart(row: WaterfallRow): number {
  return row.segments.find(({ kind }) => kind === 'waiting' || kind === 'running')?.fromMs ?? Number.MAX_SAFE_INTEGER;
}

const CELLS: Readonly<Record<SegmentKind, string>> = {
  blocked: '·',
  retried: '×',
  suspended: '~',
  waiting: '░',
  running: '█',
};
const MARKS: Readonly<Partial<Record<TaskState, string>>> = { completed: '✓', dead: '✗', cancelled: '-', running: '▸' };
const NARROWEST_BAR = 10;

export interface RenderOptions {
  /** The terminal width. Below 60 columns, the text beside the bars is omitted. */
  readonly width: number;
  /** The number of rows to show. Default: all. A final line counts the omitted rows. */
  readonly maxRows?: number;
}

/** Renders lines of at most `width` columns, unless that leaves fewer than 10 for a bar. */
export function renderWaterfall(view: Waterfall, options: RenderOptions): string[] {
  const shown = view.rows.slice(0, options.maxRows ?? view.rows.length);
  const words = options.width < 60 ? shown.map(() => '') : shown.map(describe);
  const labelWidth = Math.min(24, Math.max(0, ...shown.map((row) => row.label.length)));
  const wordsWidth = Math.max(0, ...words.map((text) => text.length));
  const barWidth = Math.max(
    NARROWEST_BAR,
    options.width - labelWidth - 2 - 1 - (wordsWidth === 0 ? 0 : wordsWidth + 1),
  );
  const lines = shown.map((row, i) => {
    const label = cut(row.label, labelWidth).padEnd(labelWidth);
    return `${MARKS[row.status] ?? ' '} ${label} ${bar(row.segments, view.totalMs, barWidth)} ${words[i]}`.trimEnd();
  });
  const left = view.rows.length - shown.length;
  if (left > 0) lines.push(`  and ${left} more`);
  return [...header(view, options.width), scale(view.totalMs, labelWidth, barWidth), ...lines, '', legend(shown)];
}

function legend(rows: readonly WaterfallRow[]): string {
  const kinds = new Set(rows.flatMap(({ segments }) => segments.map(({ kind }) => kind)));
  const retried = kinds.has('retried') || !kinds.has('suspended') ? ['× earlier attempts'] : [];
  const suspended = kinds.has('suspended') ? ['~ suspended'] : [];
  return ['· blocked', ...retried, ...suspended, '░ waiting', '█ running'].join('  ');
}

function header(view: Waterfall, width: number): string[] {
  const counts = countsByName(view.rows.map(({ status }) => [status, 1]));
  const states = counts.map(([status, n]) => `${n} ${status}`).join(', ') || 'no tasks';
  const first = `run ${view.run}  ${states}  ${formatDuration(view.totalMs)}${view.finished ? '' : ' so far'}`;
  if (view.traceId === undefined) return [first];
  const trace = `trace ${view.traceId}`;
  return first.length + 2 + trace.length <= width ? [`${first}  ${trace}`] : [first, trace];
}

function scale(totalMs: number, labelWidth: number, barWidth: number): string {
  return `${' '.repeat(labelWidth + 3)}0${formatDuration(totalMs).padStart(barWidth - 1)}`;
}

function bar(segments: readonly Segment[], totalMs: number, width: number): string {
  const cells = Array<string>(width).fill(' ');
  const perCell = Math.max(totalMs, 1) / width;
  for (const { kind, fromMs, toMs } of segments) {
    // At least one cell, so that a very short segment is visible. The next segment may replace it.
    const first = Math.min(width - 1, Math.floor(fromMs / perCell));
    const last = Math.max(first, Math.min(width, Math.round(toMs / perCell)) - 1);
    cells.fill(CELLS[kind], first, last + 1);
  }
  return cells.join('');
}

const WORDS: Readonly<Record<SegmentKind, string>> = {
  blocked: 'blocked',
  retried: 'retried',
  suspended: 'waited (suspended)',
  waiting: 'waited',
  running: 'ran',
};

function describe(row: WaterfallRow): string {
  const durations = new Map<SegmentKind, number>();
  for (const { kind, fromMs, toMs } of row.segments) if (kind !== 'blocked') addCount(durations, kind, toMs - fromMs);
  const parts = [...durations].map(([kind, ms]) => `${WORDS[kind]} ${formatDuration(ms)}`);
  const number = row.attempt - (row.resumptions ?? 0);
  const attempt = number > 1 ? [`attempt ${number}`] : [];
  if (parts.length === 0) return row.status;
  return [...parts, ...attempt, ...(row.agent === undefined ? [] : [cut(row.agent, 20)])].join(', ');
}

function cut(text: string, width: number): string {
  return text.length <= width ? text : `${text.slice(0, width - 1)}…`;
}
