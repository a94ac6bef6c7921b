// Places tasks and steps in time. Pure functions; times are in ms after the start of the execution.
// Invariant: the segments of a node are in order and disjoint, even if the clocks of the stored times disagree.

import type { TreeTask, TreeTaskDetails } from '../../../core/queue/task/lookup.js';
import { isFinal } from '../../../core/tasks/contract.js';
import type { ExecutionNode, Segment } from './contract.js';
import { nextAttempt, type StepRecord } from './step-record.js';

type What = Omit<Segment, 'from' | 'to'>;
export type Reason = Segment['reason'];

/** The start of the execution and the time of the read, in Unix ms. */
export interface Span {
  readonly startMs: number;
  readonly nowMs: number;
}

const QUEUED: What = { kind: 'queued' };
const RUNNING: What = { kind: 'running' };
const RETRY_DELAY: What = { kind: 'retry_delay' };
const waiting = (reason: Reason): What => (reason === undefined ? { kind: 'waiting' } : { kind: 'waiting', reason });

/** Appends segments, each from the end of the previous one. */
class Track {
  readonly #segments: Segment[] = [];
  readonly #startMs: number;
  readonly #end: number;
  #at: number;

  constructor(from: number, to: number, startMs: number) {
    this.#startMs = startMs;
    this.#at = Math.max(0, Math.round(Math.min(from, to) - startMs));
    this.#end = Math.max(this.#at, Math.round(to - startMs));
  }

  /** An attempt is kept even if it took less than 1 ms. */
  until(time: number, { kind, reason }: What, attempt?: number, isFailed = false): void {
    const from = this.#at;
    const to = this.skipTo(time);
    if (to === from && kind !== 'running') return;
    const segment: Segment = { kind, from, to };
    if (reason !== undefined) segment.reason = reason;
    if (attempt !== undefined) segment.attempt = attempt;
    if (isFailed) segment.failed = true;
    this.#segments.push(segment);
  }

  skipTo(time: number): number {
    this.#at = Math.max(this.#at, Math.min(Math.round(time - this.#startMs), this.#end));
    return this.#at;
  }

  /** `what` describes a node that has taken no time. */
  segments(what: What): Segment[] {
    return this.#segments.length > 0 ? this.#segments : [{ ...what, from: this.#at, to: this.#at }];
  }
}

/** A replayed task may still have the finish time of its death. */
export const endOf = ({ status, submittedAt, finishedAt }: TreeTask, nowMs: number): number =>
  Math.max(submittedAt, isFinal(status) && finishedAt !== undefined ? finishedAt : nowMs);

/** Whether the latest attempt has started, and is not among the failed ones. */
const hasOwnAttempt = ({ attempt, startedAt }: TreeTask, { past }: TreeTaskDetails): boolean =>
  startedAt !== undefined && past.at(-1)?.attempt !== attempt;

/**
 * The store has the times of the failed attempts and of the latest one. What precedes a resumption therefore counts as
 * waiting, until refine() adds what the steps say. `unblockedAt`: when the last dependency ended.
 * `openedAt`: when its history began.
 */
export function taskSegments(
  task: TreeTask,
  details: TreeTaskDetails,
  { unblockedAt, openedAt }: { readonly unblockedAt: number; readonly openedAt: number | undefined },
  span: Span,
): Segment[] {
  const { status, startedAt = 0, suspensions = 0 } = task;
  const { readyAt, suspendedAt = -1, gate, past, attempts } = details;
  const end = endOf(task, span.nowMs);
  const track = new Track(task.submittedAt, end, span.startMs);
  const isOwn = hasOwnAttempt(task, details);
  const numbered = (number: number): number | undefined => (attempts > 1 ? number : undefined);
  const isSuspended = isOwn && suspendedAt >= startedAt && (status === 'suspended' || suspendedAt > startedAt);
  const hasResumed = suspensions > (isSuspended ? 1 : 0);

  /** From the end of the previous attempt until `start`. `pause` lasts until the task was ready. */
  const approach = (start: number, pause: What): void => {
    const isReady = readyAt !== undefined && readyAt <= start;
    track.until(isReady ? readyAt : start, pause);
    track.until(start, QUEUED);
  };

  const blocked = waiting(details.after.length > 0 ? 'dependencies' : gate);
  track.until(Math.min(unblockedAt, past[0]?.began ?? readyAt ?? end), blocked);
  if (hasResumed && openedAt !== undefined)
    track.until(Math.min(openedAt, past[0]?.began ?? startedAt), gate === undefined ? QUEUED : waiting(gate));
  let pause = hasResumed ? waiting(undefined) : gate !== undefined ? waiting(gate) : blocked;
  for (const [i, { attempt, number = attempt, began, at }] of past.entries()) {
    const start = began ?? at;
    const isLatest = !isOwn && i === past.length - 1;
    if (isLatest && (i === 0 || (readyAt ?? 0) >= past[i - 1]!.at)) approach(start, pause);
    // Only the last time at which a task became ready is stored.
    else track.until(start, pause === blocked ? QUEUED : pause);
    track.until(at, RUNNING, numbered(number), true);
    pause = RETRY_DELAY;
  }
  const isReadyAgain = readyAt !== undefined && readyAt > startedAt;
  if (isOwn) {
    if (past.length > 0 && (readyAt ?? 0) < past.at(-1)!.at) track.until(startedAt, pause);
    else approach(startedAt, pause);
    // The end of an attempt that was deferred or handed back is not stored.
    const isInterrupted = status === 'retrying' || status === 'ready' || status === 'limited' || isReadyAgain;
    track.until(isSuspended ? suspendedAt : isInterrupted ? startedAt : end, RUNNING, numbered(attempts));
    pause = isSuspended ? waiting(details.awaitsBudget ? 'budget' : undefined) : RETRY_DELAY;
  }
  if (status === 'limited') track.until(end, waiting(gate === 'lock' ? gate : 'limit'));
  else if (isReadyAgain || status === 'ready') approach(end, pause);
  else track.until(end, pause);
  return track.segments(pause);
}

export const isCode = ({ kind }: Pick<StepRecord, 'kind'>): boolean =>
  kind === 'step' || kind === 'update' || kind === 'node';

function activityOf(kind: StepRecord['kind']): What {
  if (kind === 'task') return waiting('tasks');
  const isWait = kind === 'sleep' || kind === 'event' || kind === 'approval' || kind === 'vote' || kind === 'lock';
  return isWait ? waiting(kind) : RUNNING;
}

/**
 * `since`: when its run in progress began, if any. `end`: the end of its task, or the time of the read. `closedAt`: since
 * when its wait has lacked only an agent.
 */
export function stepSegments(
  step: StepRecord,
  since: number | undefined,
  end: number,
  span: Span,
  closedAt?: number,
): Segment[] {
  const { kind, runs, pause } = step;
  const what = activityOf(kind);
  const isOpen = since !== undefined && (since <= end || runs.length === 0);
  const attempts = isOpen ? nextAttempt(step) : step.attempts;
  const numbered = (number: number): number | undefined => (attempts > 1 ? number : undefined);
  const track = new Track(runs[0]?.from ?? since ?? end, end, span.startMs);
  for (const { from, to, attempt, isFailed, retryAt } of runs) {
    track.skipTo(from);
    track.until(to, what, numbered(attempt), isFailed);
    if (retryAt !== undefined) track.until(retryAt, RETRY_DELAY);
  }
  if (isOpen) {
    track.skipTo(since);
    track.until(closedAt ?? pause?.at ?? end, what, numbered(attempts));
    track.until(end, closedAt === undefined ? waiting(undefined) : QUEUED);
  }
  return track.segments(what);
}

/** What a task does while several of its steps are in progress: the first of these that applies. */
const ACTIVITIES: readonly What[] = [
  RUNNING,
  ...(['approval', 'event', 'vote', 'lock', 'tasks', 'sleep'] as const).map(waiting),
  RETRY_DELAY,
];

/** Flattens overlapping segments into disjoint ones. */
function flatten(segments: readonly Segment[]): Segment[] {
  type Change = [at: number, rank: number, by: number];
  const changes: Change[] = [];
  /** By rank. The steps of a fan-out overlap, so most only move the end of the previous one. */
  const last: (readonly [start: Change, end: Change])[] = [];
  for (const { kind, reason, from, to } of segments) {
    const rank = ACTIVITIES.findIndex((what) => what.kind === kind && what.reason === reason);
    if (to <= from || rank < 0) continue;
    const span = last[rank];
    if (span !== undefined && span[0][0] <= from && from <= span[1][0]) span[1][0] = Math.max(span[1][0], to);
    else {
      last[rank] = [
        [from, rank, 1],
        [to, rank, -1],
      ];
      changes.push(...last[rank]);
    }
  }
  changes.sort((a, b) => a[0] - b[0]);
  const counts = ACTIVITIES.map(() => 0);
  const flat: Segment[] = [];
  let from = 0;
  for (const [at, rank, by] of changes) {
    const what = ACTIVITIES[counts.findIndex((count) => count > 0)];
    if (what !== undefined && at > from) append(flat, { ...what, from, to: at });
    counts[rank]! += by;
    from = at;
  }
  return flat;
}

/** Joins the segment to the last one if it continues it. */
function append(segments: Segment[], next: Segment): void {
  const last = segments.at(-1);
  const isSame = last?.kind === next.kind && last.reason === next.reason && last.attempt === next.attempt;
  if (isSame && last.to === next.from && last.failed === next.failed) last.to = next.to;
  else segments.push(next);
}

/**
 * Corrects the segments of a task by those of its steps: it runs while the code of a step runs, and otherwise waits for
 * what its steps wait for. The result covers the same time.
 */
export function refine(own: readonly Segment[], ofSteps: readonly Segment[]): Segment[] {
  const activities = flatten(ofSteps);
  const refined: Segment[] = [];
  let next = 0;
  for (const base of own) {
    let at = base.from;
    // Only the last part of a failed attempt is marked.
    const { failed: _, ...part } = base;
    const isFixed = base.kind === 'queued' || base.reason === 'budget';
    for (; !isFixed && next < activities.length && activities[next]!.from < base.to; next++) {
      const activity = activities[next]!;
      const [from, to] = [Math.max(at, activity.from), Math.min(base.to, activity.to)];
      if (to <= from) continue;
      if (from > at) append(refined, { ...part, from: at, to: from });
      append(refined, { ...(activity.kind === 'running' && base.kind === 'running' ? part : activity), from, to });
      at = to;
      if (activity.to > base.to) break;
    }
    if (at < base.to || base.from === base.to || base.failed) append(refined, { ...base, from: at });
  }
  return refined;
}

/** The time in which at least one of these nodes is running. */
export function runningMs(nodes: readonly Pick<ExecutionNode, 'segments'>[]): number {
  const running: Segment[] = [];
  for (const { segments } of nodes) for (const each of segments) if (each.kind === 'running') running.push(each);
  let [total, until] = [0, 0];
  for (const { from, to } of running.sort((a, b) => a.from - b.from)) {
    total += Math.max(0, to - Math.max(from, until));
    until = Math.max(until, to);
  }
  return total;
}
