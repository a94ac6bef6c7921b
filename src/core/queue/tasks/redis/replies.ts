// Converts script replies to TaskStore results.

import type { PriorityClass } from '../../../../base/priority.js';
import type { Reply } from '../../../../base/redis/script.js';
import type { Capped } from '../../backlog/caps.js';
import type { TaskReason } from '../contract.js';
import { loggedEnds } from '../rules/end-log.js';
import { NO_PICKS, type PickCounts } from '../rules/pick-lists.js';
import type {
  AboveWatermark,
  ApprovalAnswered,
  AwaitedTask,
  CachedAnswer,
  ClaimAnswer,
  FollowedEnds,
  Grant,
  NewTask,
  Observed,
  ObservedTask,
  Picked,
  PriorityAnswer,
  ReadyTask,
  RedriveAnswer,
  ReleaseAnswer,
  SettleAnswer,
  SubmitAnswer,
  SubmitContext,
  TaskTimes,
} from '../store-types.js';

/** A reply of `describe` in ready-task.lua. Unset values are '' or 0. */
type ReadyReply = [
  ...[id: string, capability: string, priority: PriorityClass, attempt: number, body: string],
  ...[
    traceparent: string,
    root: string,
    hops: number,
    assignedTo: string,
    path: '' | 'routed' | 'diverted',
    deaths: number,
  ],
  hasMessage: number,
  request: string,
];
type EndedReply = [id: string, capability: string, state: 'dead' | 'cancelled', reason: TaskReason];
/** A ReadyReply plus the fields that assign-ready.lua adds for an assigned task. */
type AssignedReply = [...ReadyReply, holder: string, grant: GrantReply];
/** The result of `begin_attempt` in start.lua: GrantNumbers, separated by spaces, and the JSON of a mark. */
type GrantReply = string;
type GrantNumbers = [
  attempt: number,
  token: number,
  failed: number,
  max: number,
  waitedMs: number,
  deadlineAt: number,
  emitted?: number,
];

/** Per-task results are built field by field, because an object spread takes ten times as long. */
type Building<T> = { -readonly [Field in keyof T]: T[Field] };

export function readyTask(reply: Reply): ReadyTask {
  const [
    id,
    capability,
    priority,
    attempt,
    body,
    traceparent,
    root,
    hops,
    assignedTo,
    path,
    deaths,
    hasMessage,
    request,
    holder,
    granted,
  ] = reply as ReadyReply | AssignedReply;
  const task: Building<ReadyTask> = {
    id,
    capability,
    priority,
    attempt,
    body,
    traceparent,
    root: root || rootOf(id),
    hops,
  };
  if (assignedTo !== '') task.assignedTo = assignedTo;
  if (path === 'routed') task.leastConnections = true;
  if (path === 'diverted') task.isDiverted = true;
  if (deaths !== 0) task.deaths = deaths;
  if (hasMessage === 1) task.hasMessage = true;
  if (request !== '') task.reply = request;
  if (holder !== undefined) task.assigned = { holder, grant: grant(id, granted!) };
  return task;
}

/** The root of a task that no other task submitted: its run. */
export function rootOf(id: string): string {
  const dot = id.indexOf('.');
  return dot < 0 ? id : id.slice(0, dot);
}

export function readyTasks(reply: Reply): ReadyTask[] {
  return (reply as Reply[]).map(readyTask);
}

export function endedTasks(reply: Reply): SettleAnswer['ended'] {
  return (reply as EndedReply[]).map(([id, capability, state, reason]) => ({ id, capability, state, reason }));
}

/** The tasks that a script made ready, the dependents that it ended, and 1 if work remains. */
export type Released = [ready: Reply, ended: Reply, more: number];

export function releasedTasks([ready, ended, more]: Released): SettleAnswer {
  return { outcome: 'settled', ready: readyTasks(ready), ended: endedTasks(ended), more: more === 1 };
}

export function releaseAnswer([ready, ended, more, nextInMs]: [...Released, nextInMs: number]): ReleaseAnswer {
  return { ...releasedTasks([ready, ended, more]), ...(nextInMs < 0 ? {} : { nextInMs }) };
}

function grant(id: string, reply: GrantReply): Grant {
  const markAt = reply.indexOf('{');
  const head = markAt < 0 ? reply : reply.slice(0, markAt);
  const limitsAt = head.indexOf(';');
  const [numbers = '', level] = (limitsAt < 0 ? head : head.slice(0, limitsAt)).split('@');
  const [attempt, token, failedAttempts, maxAttempts, waitedMs, deadlineAt, emitted] = numbers
    .split(' ')
    .map(Number) as GrantNumbers;
  const granted: Building<Grant> = { id, attempt, token, failedAttempts, maxAttempts, waitedMs };
  if (deadlineAt !== 0) granted.deadlineAt = deadlineAt;
  if (level === '1') granted.defaults = '0.3';
  if (emitted === 1) granted.emitted = true;
  if (limitsAt >= 0) granted.limits = head.slice(limitsAt + 1).split(',');
  if (markAt >= 0) granted.untrusted = JSON.parse(reply.slice(markAt));
  return granted;
}

export function priorityAnswer(reply: Reply): PriorityAnswer {
  const [outcome, ...rest] = reply as [PriorityAnswer['outcome'], ...Reply[]];
  if (outcome === 'refused') return { outcome, state: rest[0] as string };
  if (outcome !== 'set') return { outcome };
  const [previous, capability, ready, delayed] = rest as [PriorityClass, string, Reply, 0 | [Reply, number]];
  const answer = { outcome, previous, capability, ready: readyTasks(ready) };
  return delayed === 0 ? answer : { ...answer, delayed: { task: readyTask(delayed[0]), afterMs: delayed[1] } };
}

export function claimAnswer(id: string, reply: Reply): ClaimAnswer {
  if (typeof reply === 'string') return Object.assign(grant(id, reply), { outcome: 'granted' as const });
  const [outcome, ...rest] = reply as [string, ...Reply[]];
  switch (outcome) {
    case 'traced':
      return Object.assign(claimAnswer(id, rest[0]!), { traceparent: rest[1] as string });
    case 'released':
      return { ...claimAnswer(id, rest[0]!), ready: readyTasks(rest[1]!) };
    case 'held': {
      const [by, second] = rest as [string, number];
      return { outcome, by, ...(second === 1 ? { second: true } : {}) };
    }
    case 'draining':
      return { outcome };
    case 'obsolete': {
      const [state] = rest as [string];
      return { outcome, state };
    }
    default:
      return { outcome: 'unknown' };
  }
}

export function pickCounts(reply: Reply): PickCounts {
  const [started, addressed, capabilities] = reply as [] | [number[], number[], string[]];
  return started === undefined ? NO_PICKS : { started, addressed: addressed!, capabilities: capabilities! };
}

export function picked(reply: Reply): Picked | undefined {
  const [described, granted, ready] = reply as [] | [ReadyReply, GrantReply, Reply];
  if (described === undefined) return undefined;
  return { task: readyTask(described), grant: grant(described[0], granted!), ready: readyTasks(ready!) };
}

export function cachedAnswer(id: string, reply: Reply): CachedAnswer {
  const [outcome, released] = reply as ['held' | 'gone' | GrantReply, Reply];
  const ready = readyTasks(released);
  if (outcome === 'held' || outcome === 'gone') return { outcome, ready };
  return { outcome: 'granted', grant: grant(id, outcome), ready };
}

export function settleAnswer(reply: Reply): SettleAnswer {
  if (reply === 'settled') return { outcome: 'settled', ready: [], ended: [], more: false };
  const [outcome, ready, ended, more, next, delayed, late] = reply as [
    ...[outcome: SettleAnswer['outcome'], ...Released],
    ...[next: [ReadyReply, GrantReply] | 0, delayed: [task: ReadyReply, afterMs: number] | 0, late: number],
  ];
  const answer: Building<SettleAnswer> = releasedTasks([ready, ended, more]);
  answer.outcome = outcome;
  if (next !== 0) answer.next = { task: readyTask(next[0]), grant: grant(next[0][0], next[1]) };
  if (late === 1) answer.late = true;
  if (delayed !== 0) answer.delayed = { task: readyTask(delayed[0]), afterMs: delayed[1] };
  return answer;
}

export function redriveAnswer([outcome, ...rest]: Reply[]): RedriveAnswer {
  switch (outcome) {
    case 'redriven': {
      const [ready] = rest as [Reply];
      return { outcome, ready: readyTasks(ready) };
    }
    case 'superseded': {
      const [state, deaths] = rest as [string, number];
      return { outcome, state, deaths };
    }
    case 'retired':
      return { outcome, workflow: rest[0] as string };
    case 'deduplicated':
      return { outcome, id: rest[0] as string };
    case 'not_dead': {
      const [state] = rest as [string];
      return { outcome, state };
    }
    default:
      return { outcome: outcome as 'more' | 'changed' | 'fell' | 'order_full' | 'stopping' | 'unknown' };
  }
}

/** The reply of watermark.lua. */
export const fullAnswer = ([, used, max, lossy]: readonly Reply[]): AboveWatermark => ({
  outcome: 'full',
  memory: { used: Number(used), max: Number(max), lossy: lossy as string | undefined },
});

/** The reply of caps.lua. */
export const cappedAnswer = ([, name, max]: readonly Reply[]): Capped => ({
  outcome: 'capped',
  cap: { name: String(name), max: Number(max) },
});

export function submitAnswer(reply: Reply, task: NewTask, context: SubmitContext): SubmitAnswer {
  if (typeof reply !== 'string') {
    if (Array.isArray(reply) && reply[0] === 'tree_cancelled') return { outcome: reply[0], top: reply[1] as string };
    if (Array.isArray(reply) && reply[0] === 'full') return fullAnswer(reply);
    if (Array.isArray(reply) && reply[0] === 'capped') return cappedAnswer(reply);
    if (Array.isArray(reply) && reply[0] === 'duplicate' && typeof reply[1] === 'string')
      return { outcome: reply[0], traceparent: reply[1] };
    const [outcome, id] = reply as
      | ['deduplicated' | 'merged', string]
      | ['duplicate' | 'conflict' | 'order_full' | 'too_many', undefined];
    if (outcome === 'merged') return { outcome: 'deduplicated', id, isRepeat: true };
    return outcome === 'deduplicated' ? { outcome, id } : { outcome };
  }
  if (reply === 'waits') return { outcome: 'accepted' };
  const ready = describe(task, context);
  if (task.hasMessage === true) ready.hasMessage = true;
  if (reply === 'routed')
    return { outcome: 'accepted', ready: { ...ready, assignedTo: undefined, leastConnections: true } };
  const [, holder, token, level] = reply.split(' ');
  if (holder !== undefined) ready.assigned = { holder, grant: firstGrant(task, Number(token), level) };
  return { outcome: 'accepted', ready };
}

/** The first attempt of a task that was assigned to an agent at submission. */
function firstGrant(
  { id, maxAttempts, deadlineAt, lineage }: NewTask,
  token: number,
  level: string | undefined,
): Grant {
  const granted: Building<Grant> = { id, attempt: 1, token, failedAttempts: 0, maxAttempts, waitedMs: 0 };
  if (deadlineAt !== undefined) granted.deadlineAt = deadlineAt;
  if (level === '1') granted.defaults = '0.3';
  if (lineage?.untrusted !== undefined) granted.untrusted = lineage.untrusted;
  return granted;
}

/** Builds the ready task from the submission, so that the script need not return it. */
function describe(task: NewTask, context: SubmitContext): Building<ReadyTask> {
  const ready: Building<ReadyTask> = {
    id: task.id,
    capability: task.capability,
    priority: task.priority,
    attempt: 1,
    body: task.body,
    traceparent: context.traceparent,
    root: context.root,
    hops: context.hops,
    assignedTo: task.assignedTo,
  };
  if (task.leastConnections === true) ready.leastConnections = true;
  if (task.reply !== undefined) ready.reply = task.reply;
  return ready;
}

/** The reply of approve.lua. */
export function approvalAnswered(reply: Reply): ApprovalAnswered {
  const [outcome, ready, capability, pairs] = reply as [ApprovalAnswered['outcome'], Reply, string, string[]];
  const answers = pairs.flatMap((key, i) => (i % 2 === 0 ? [{ key, text: pairs[i + 1]! }] : []));
  if (outcome === 'ambiguous') {
    const open = answers.map(({ key, text }) => ({ key, question: JSON.parse(text) ?? undefined }));
    return { outcome, ready: [], capability, open };
  }
  return { outcome, ready: readyTasks(ready), capability, ...(answers.length > 0 && { answers }) };
}

/** The reply of observe.lua. */
export function observed(reply: Reply): Observed {
  const [outcome, now, state, capability, attempt, submittedAt, woken, values, lost, release, cachedBy, tasks] =
    reply as [
      ...[outcome: Observed['outcome'], now: string, state: ObservedTask['state'], capability: string],
      ...[attempt: number, submittedAt: string, woken: number, values: string[], lost: number, release: string],
      ...[cachedBy: string, tasks: Reply[]],
    ];
  if (outcome !== 'seen') return { outcome };
  return {
    outcome,
    now: Number(now),
    state,
    capability,
    attempt,
    submittedAt: Number(submittedAt),
    isWoken: woken === 1,
    ...(release !== '' && { release }),
    ...(tasks.length > 0 && { tasks: tasks.map(awaitedTask) }),
    ...(cachedBy !== '' && { cachedBy }),
    ...(lost > 0 && { hasLostAgents: true }),
    values: values.map((value) => (value === '' ? undefined : value)),
  };
}

function awaitedTask(reply: Reply): AwaitedTask | undefined {
  if (reply === 0) return undefined;
  const [submittedAt, finishedAt, outcome] = reply as [string, string?, string?];
  const ended = outcome !== undefined && { finishedAt: Number(finishedAt), outcome: JSON.parse(outcome) };
  return { submittedAt: Number(submittedAt), ...ended };
}

/** One item of the reply of task-times.lua. */
export function taskTimes(reply: Reply): TaskTimes | undefined {
  if (reply === 0) return undefined;
  const [submittedAt, finishedAt] = reply as [string, string];
  return { submittedAt: Number(submittedAt), ...(finishedAt !== '' && { finishedAt: Number(finishedAt) }) };
}

export function followedEnds(reply: Reply, ids: readonly string[]): FollowedEnds {
  const [cursor, isComplete, entries, ofIds] = reply as [string, number, string[], (string | 0)[]];
  const ends = loggedEnds(entries);
  for (const [i, end] of ofIds.entries())
    ends.push([ids[i]!, end === 0 ? 'unknown' : end === '' ? 'pending' : Number(end)]);
  return { cursor, isComplete: isComplete === 1, ends };
}
