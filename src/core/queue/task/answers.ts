// Decodes the parts that the replies of several scripts share: ready tasks, grants and ended dependents.

import type { PriorityClass } from '../../../base/priority.js';
import type { Reply } from '../../../base/redis/script.js';
import type { TaskReason } from '../../tasks/contract.js';
import type { Grant, ReadyTask, SettleAnswer } from './store-types.js';

/** A reply of `describe` in ready-task.lua. Unset values are '' or 0. */
export type ReadyReply = [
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
export type GrantReply = string;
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
export type Building<T> = { -readonly [Field in keyof T]: T[Field] };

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

/** The tasks that a script made ready, the dependents that it ended, and 1 if work remains. */
export type Released = [ready: Reply, ended: Reply, more: number];

export function releasedTasks([ready, ended, more]: Released): SettleAnswer {
  const tasks = (ended as EndedReply[]).map(([id, capability, state, reason]) => ({ id, capability, state, reason }));
  return { outcome: 'settled', ready: readyTasks(ready), ended: tasks, more: more === 1 };
}

export function grant(id: string, reply: GrantReply): Grant {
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
