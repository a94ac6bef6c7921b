// Decodes the parts that the replies of several scripts share: ready tasks, grants and ended dependents.

import type { PriorityClass } from '../../../base/priority.js';
import type { Reply } from '../../../base/redis/script.js';
import type { FinalState, TaskReason } from '../../tasks/contract.js';
import type { Grant, ReadyTask, SettleAnswer } from './store-types.js';

/** A reply of `describe` in deliver/place.lua. Unset values are '' or 0. */
export type ReadyReply = [
  ...[id: string, capability: string, priority: PriorityClass, attempt: number, body: string],
  ...[traceparent: string, root: string, hops: number, assignedTo: string],
  ...[place: '' | 'listed' | 'queued' | 'handed' | 'sent' | 'unheard', deaths: number, request: string],
];
type EndedReply = [id: string, capability: string, state: FinalState, reason: TaskReason, isAnnounced?: 1];
/** A ReadyReply plus the fields that `add_assignment` adds for an assigned task. */
type AssignedReply = [...ReadyReply, holder: string, grant: GrantReply];
/** The result of `begin_attempt` in start.lua, which documents its parts. */
export type GrantReply = string;
const GRANT = /^(\S+) (\S+) (\S+) (\S+) (\S+) ([^ @;{]+)( 1)?( o)?(?: s(\d+))?(?:@(\d))?(?:;([^{]*))?(\{.*)?$/s;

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
    place,
    deaths,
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
  if (place === 'listed') task.isListed = true;
  if (place === 'handed') task.isHandedOver = true;
  if (place === 'queued') task.hasMessage = true;
  if (place === 'sent' || place === 'unheard') task.delivery = place;
  if (deaths !== 0) task.deaths = deaths;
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
  const tasks = (ended as EndedReply[]).map(([id, capability, state, reason, isAnnounced]) =>
    isAnnounced === 1
      ? { id, capability, state, reason, isAnnounced: true as const }
      : { id, capability, state, reason },
  );
  return { outcome: 'settled', ready: readyTasks(ready), ended: tasks, more: more === 1 };
}

export function grant(id: string, reply: GrantReply): Grant {
  const [, attempt, token, failed, max, waitedMs, deadlineAt, emitted, outage, ageMs, level, limits, mark] =
    GRANT.exec(reply)!;
  const granted: Building<Grant> = {
    id,
    attempt: Number(attempt),
    token: Number(token),
    failedAttempts: Number(failed),
    maxAttempts: Number(max),
    waitedMs: Number(waitedMs),
  };
  if (deadlineAt !== '0') granted.deadlineAt = Number(deadlineAt);
  if (level === '1') granted.defaults = '0.3';
  if (emitted !== undefined) granted.emitted = true;
  if (outage !== undefined) granted.hasMetOutage = true;
  if (ageMs !== undefined) granted.ageMs = Number(ageMs);
  if (limits !== undefined) granted.limits = limits.split(',');
  if (mark !== undefined) granted.untrusted = JSON.parse(mark);
  return granted;
}
