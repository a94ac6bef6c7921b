// Explains how a finished task ended, and where a chain of failures started. Part of why.ts.

import { describeError } from '../../../../base/errors/describe.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count, endSentence, list } from '../../../../base/wording.js';
import { cancelledText } from '../../../../core/queue/graph/cancellation/rules.js';
import { queueOfRequest } from '../../../../core/queue/replies/request.js';
import { retiredText } from '../../../../core/queue/task/rules/of-workflow.js';
import { COMPLETED_BY_REQUEST, MESSAGE_EXPIRED } from '../../../../core/queue/task/rules/states.js';
import { isSkipped, TASK_REASONS, type TaskReason } from '../../../../core/tasks/contract.js';
import { isFaultOfCode, supersededAdvice } from '../../../../core/tasks/replay/advice.js';
import {
  attemptsBegun,
  countedAttempt,
  endedByWaiting,
  repairsOf,
} from '../../../../core/tasks/rules/attempt-count.js';
import { quotedFailure, withoutStepIds } from '../../../../core/tasks/rules/error-line.js';
import { stateName } from '../../../../core/tasks/rules/state-names.js';
import { budgetDeath } from './budget.js';
import {
  durationSince,
  type Explained,
  errorText,
  msSince,
  type Relative,
  type StoredTaskSnapshot,
} from './snapshot.js';

export function explainEnded(snapshot: StoredTaskSnapshot): Explained {
  const end = explainEnd(snapshot);
  if (snapshot.failedReply === undefined) return end;
  const { request, problem } = snapshot.failedReply;
  const queue = queueOfRequest(request);
  return {
    reason: end.reason,
    sentence: `${endSentence(end.sentence)} Its reply to ${queue} has not been delivered, and is retried: ${problem}`,
    facts: { ...end.facts, failed_reply: { queue, problem } },
  };
}

function explainEnd(snapshot: StoredTaskSnapshot): Explained {
  const { task, nowMs } = snapshot;
  const facts = {
    ended_ms_ago: msSince(task.finished_at, nowMs),
    attempt: task.attempt,
    failed_attempts: task.failed_attempts,
    max_attempts: task.max_attempts,
    lost_attempts: task.lost_attempts,
    agent: task.agent,
    error: task.error,
    origin: snapshot.origin,
    ...(snapshot.superseded && { superseded: snapshot.superseded }),
  };
  if (task.status === 'completed') return { reason: 'completed', sentence: completed(snapshot), facts };
  const known = TASK_REASONS.find((reason) => reason === task.reason);
  const state = task.status === 'dead' ? 'dead' : 'cancelled';
  const word = state === 'dead' ? 'Failed' : isSkipped(task) ? 'Skipped' : 'Cancelled';
  const text = known === undefined ? 'no reason was recorded' : REASONS[known](snapshot);
  const retired =
    task.retired_by === undefined ? '' : `. It cannot be replayed: ${retiredText(task.id, task.retired_by)}`;
  const superseded = snapshot.superseded ? `. It is superseded: ${snapshot.superseded.why}` : '';
  const awaited = snapshot.awaitsSuperseded ? `. ${supersededAdvice(task.id)}` : '';
  return {
    reason: known ?? state,
    sentence: `${word} ${durationSince(task.finished_at, nowMs)} ago: ${text}${retired}${superseded}${awaited}`,
    facts,
  };
}

function completed({ task, nowMs }: StoredTaskSnapshot): string {
  if (task.reason === COMPLETED_BY_REQUEST)
    return `Completed ${durationSince(task.finished_at, nowMs)} ago: an operator supplied its result; 'muster history ${task.id}' shows who, and why`;
  const ranMs = msSince(task.started_at, Date.parse(task.finished_at ?? ''));
  const waitedMs = msSince(task.ready_at, Date.parse(task.started_at ?? ''));
  const by = task.agent === undefined ? '' : ` by ${task.agent}`;
  const attempt = `attempt ${countedAttempt(task)} of ${task.max_attempts}${sinceReplay(task)}`;
  const lost =
    task.lost_attempts === 0
      ? ''
      : `, after ${count(task.lost_attempts, 'attempt')} lost with ${task.lost_attempts === 1 ? 'its agent' : 'their agents'}`;
  const waited = task.suspensions === undefined ? '' : `; its handler was suspended ${count(task.suspensions, 'time')}`;
  // The times of the last attempt would cover only the part after the last suspension.
  const took =
    task.suspensions === undefined
      ? ` in ${durationOf(ranMs)}, after waiting ${durationOf(waitedMs)}`
      : `, ${durationSince(task.submitted_at, Date.parse(task.finished_at ?? ''))} after its submission`;
  return `Completed ${durationSince(task.finished_at, nowMs)} ago${by}${took}, on ${attempt}${lost}${waited}`;
}

const REASONS: Readonly<Record<TaskReason, (snapshot: StoredTaskSnapshot) => string>> = {
  attempts_exhausted: (snapshot) => `${failed(snapshot)}; no attempts remain${lastError(snapshot)}`,
  not_retryable: (snapshot) =>
    budgetDeath(snapshot) ??
    `attempt ${countedAttempt(snapshot.task)} of ${snapshot.task.max_attempts} failed with a non-retryable error${sinceReplay(snapshot.task)}${lastError(snapshot)}`,
  invalid_input: (snapshot) =>
    isFaultOfCode(snapshot.task.error)
      ? `its code has used an invalid value${lastError(snapshot)}`
      : `its input does not match the schema of '${snapshot.task.capability}'${lastError(snapshot)}`,
  deadline: (snapshot) =>
    snapshot.task.error?.code === MESSAGE_EXPIRED
      ? `it expired, because it did not start by ${snapshot.task.expires_at ?? 'the end of its expiration'}`
      : `it missed its deadline, ${snapshot.task.deadline_at ?? 'unknown'}, after ${count(attemptsBegun(snapshot.task), 'attempt')}${whileWaiting(snapshot)}${tooLate(snapshot)}`,
  timeout: (snapshot) =>
    `attempt ${countedAttempt(snapshot.task)} of ${snapshot.task.max_attempts} timed out${lastError(snapshot)}`,
  agents_lost: ({ task }) =>
    `${count(task.lost_attempts, 'agent')} disappeared while running it, most recently ${task.agent ?? 'unknown'}; the task may be crashing them`,
  delivery_limit: () =>
    'its message was requeued too many times without an attempt; its consumers crash or cannot accept it',
  dependency_failed: (snapshot) => failedWith(snapshot, 'it depends on'),
  dependency_cancelled: (snapshot) => failedWith(snapshot, 'it depends on'),
  dependency_skipped: (snapshot) => failedWith(snapshot, 'it was skipped because of'),
  skipped: (snapshot) =>
    `${snapshot.task.attempt === 0 ? '' : 'its handler ended the branch: '}${errorText(snapshot, snapshot.task.error?.message ?? '')}`,
  skipped_by_request: (snapshot) => errorText(snapshot, snapshot.task.error?.message ?? 'an operator skipped it'),
  refused: (snapshot) => errorText(snapshot, snapshot.task.error?.message ?? 'its approval was refused'),
  replaced: ({ mark }) =>
    mark === undefined ? 'a newer submission with its unique key has replaced it' : cancelledText(mark),
  tree_cancelled: (snapshot) =>
    `${snapshot.mark === undefined ? 'an ancestor was cancelled with its descendants' : cancelledText(snapshot.mark)}${whileWaiting(snapshot)}`,
  cancelled_by_request: (snapshot) =>
    `cancellation was requested ${snapshot.task.attempt === 0 ? 'before its first attempt' : `during or after attempt ${attemptsBegun(snapshot.task)}`}${whileWaiting(snapshot)}`,
};

const whileWaiting = ({ task }: StoredTaskSnapshot): string => (endedByWaiting(task) ? ', while it was suspended' : '');

function failed({ task }: StoredTaskSnapshot): string {
  return `${count(task.failed_attempts, 'attempt')} of ${task.max_attempts} failed${sinceReplay(task)}`;
}

const sinceReplay = (task: StoredTaskSnapshot['task']): string =>
  repairsOf(task) === 0 ? '' : ` since its last replay (${attemptsBegun(task)} in all)`;

/** Explains a task that ended before its deadline because its next attempt would have been too late. */
function tooLate(snapshot: StoredTaskSnapshot): string {
  const { deadline_at: deadline, finished_at: finished } = snapshot.task;
  if (deadline === undefined || finished === undefined || Date.parse(finished) >= Date.parse(deadline)) return '';
  return `: the next attempt would have started after the deadline${lastError(snapshot)}`;
}

function lastError(snapshot: StoredTaskSnapshot): string {
  const { task, origin } = snapshot;
  if (task.error === undefined) return '';
  const on = task.agent === undefined ? '' : ` on ${task.agent}`;
  const stored = describeError(task.error);
  if (origin?.error === undefined) return `; last error${on}: ${errorText(snapshot, stored)}`;
  // Each level of a nested failure truncates the stored message, so the end of the cause comes from its own task.
  const whole = stored + origin.error.slice(quotedFailure(stored)?.quoted.length);
  return `; the root cause is in task ${origin.id}; last error${on}: ${errorText(snapshot, withoutStepIds(whole))}`;
}

function failedWith(snapshot: StoredTaskSnapshot, how: string): string {
  const { dependencies, origin, task } = snapshot;
  const fallen = dependencies.filter((one) => one.status === 'dead' || (one.status === 'cancelled' && !isSkipped(one)));
  const direct = fallen.length === 0 ? task.after.map((edge) => edge.task) : fallen.map(name);
  const begun =
    origin === undefined || fallen.some((one) => one.id === origin.id) ? '' : `; the root cause is ${name(origin)}`;
  const first = origin ?? fallen[0];
  const error = first?.error === undefined ? '' : `: ${errorText(snapshot, first.error)}`;
  return `${how} ${list(direct)}${begun}${error}`;
}

function name({ id, status, reason }: Relative): string {
  const key = id.includes('.') ? id.slice(id.indexOf('.') + 1) : id;
  return `'${key}' (${stateName(status)}${reason === undefined ? '' : `, ${reason}`})`;
}

function durationOf(ms: number): string {
  return Number.isFinite(ms) ? formatDuration(ms) : 'an unknown time';
}
