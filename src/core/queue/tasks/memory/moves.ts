// The basic task transitions that all model commands use: make ready, and end. Each validates the new
// state and updates the indexes. The model of common.lua and finish-task.lua.

import type { ErrorRecord } from '../../../../base/errors/record.js';
import { mayPublish, withholds } from '../../admission/memory/gates.js';
import { freeSlots, inviteOrWait, leaveLimit } from '../../admission/memory/slots.js';
import { inviteSuspect } from '../../admission/memory/suspects.js';
import { hasOffered } from '../../routes/rules.js';
import type { FinalState, TaskOutcome, TaskReason } from '../contract.js';
import { DISPATCH_MS } from '../rules/outbox.js';
import { APPROVAL } from '../rules/reserved-keys.js';
import { isAllowed, type StoredState } from '../rules/states.js';
import type { Assignment, ReadyTask, SettleAnswer, StoreNotice } from '../store-types.js';
import { releaseOfRun } from './choice.js';
import {
  HISTORY,
  MAX_ENDINGS,
  NOTICE_BYTES,
  type RunRecord,
  removeFrom,
  type TaskModel,
  type TaskRecord,
} from './model.js';
import { leaveOrder } from './order.js';
import { enlist, isStartedWork, unlist } from './pick-lists.js';
import { addReply } from './reply-outbox.js';
import { fleetOf, routeOfTask } from './routes.js';
import { markOf } from './untrusted.js';
import { waitsUpstream } from './upstream.js';

export type Ended = SettleAnswer['ended'][number];

/** What a command has changed. */
export interface Changes {
  readonly ready: ReadyTask[];
  /** Dependents that ended because of a dependency. */
  readonly ended: Ended[];
  /** Ended tasks whose dependents must be released. */
  readonly parents: string[];
  /** If set, assigns each task to an agent with a free slot as soon as it is ready. */
  assign?: ((task: TaskRecord) => Assignment | undefined) | undefined;
}

export function newChanges(): Changes {
  return { ready: [], ended: [], parents: [] };
}

export function moveTo(task: TaskRecord, state: StoredState): void {
  if (!isAllowed(task.state, state))
    throw new Error(`Task '${task.task.id}' cannot go from ${task.state} to ${state}.`);
  task.state = state;
}

/** Makes a task ready, or limited if it must wait for its limits or locks. */
export function makeReady(model: TaskModel, task: TaskRecord, changes: Changes): void {
  task.withheldBy = undefined;
  if (task.state === 'running') freeSlots(model, task);
  // A task that was withheld keeps its age.
  if (withholds(model, task, task.state === 'ready' ? task.readyAt : model.now)) return;
  if (inviteOrWait(model, task)) placeReady(model, task, changes);
  else if (task.state !== 'limited') moveTo(task, 'limited');
}

export function placeReady(model: TaskModel, task: TaskRecord, changes: Changes, isDiverted = false): void {
  if (task.state !== 'ready') task.readyAt = model.now;
  const address = mayPublish(model, task) && inviteSuspect(model, task);
  if (!address) return;
  const isStarted = isStartedWork(task);
  if (task.state !== 'ready') moveTo(task, 'ready');
  enterOutbox(model, task, isStarted);
  const ready = Object.assign(describe(model, task), address);
  if (isDiverted && !ready.leastConnections) Object.assign(ready, { isDiverted });
  const assigned = changes.assign?.(task);
  changes.ready.push(assigned === undefined ? ready : { ...ready, assigned });
}

export function enterOutbox(model: TaskModel, task: TaskRecord, isStarted = false): void {
  task.readyAt ??= model.now;
  enlist(model, task, task.readyAt, isStarted, routeOfTask(model, task) !== undefined);
  model.ready[task.task.priority].set(task.task.id, model.now + DISPATCH_MS);
}

/** Called when a blocked task's last wait ends. The task becomes ready, or scheduled if it must not start yet. */
export function unblock(model: TaskModel, task: TaskRecord, changes: Changes): void {
  if (task.continues && waitsUpstream(model, task)) return;
  const release = task.task.waitsForRelease && releaseOfRun(model, task);
  if (release !== undefined) task.task = { ...task.task, release };
  const { notBefore } = task.task;
  if (notBefore !== undefined && notBefore > model.now) {
    moveTo(task, 'scheduled');
    model.timers.set(task.task.id, notBefore);
  } else {
    makeReady(model, task, changes);
  }
}

/** The ready task with everything needed to publish its message. */
export function describe(model: TaskModel, record: TaskRecord): ReadyTask {
  const { task, context, attempt, deaths, queuedFor, submittedPriority } = record;
  const isRouted = routeOfTask(model, record) !== undefined;
  // A redrive or a change of priority makes a message obsolete.
  const hasMessage = queuedFor === attempt + 1 && deaths === 0 && submittedPriority === undefined;
  return {
    id: task.id,
    capability: task.capability,
    priority: task.priority,
    attempt: attempt + 1,
    body: task.body,
    traceparent: context.traceparent,
    root: context.root,
    hops: context.hops,
    assignedTo: isRouted ? undefined : task.assignedTo,
    ...(isRouted || task.leastConnections === true ? { leastConnections: true } : {}),
    ...(deaths === 0 ? {} : { deaths }),
    ...(hasMessage && { hasMessage }),
  };
}

/** Whether the deadline has passed. Such a task is not started; a manager ends it soon. */
export function isLate(model: TaskModel, { task }: TaskRecord): boolean {
  return task.deadlineAt !== undefined && task.deadlineAt <= model.now;
}

/** The expiry of a published message applies until its handler starts, and a replay ends it. */
export const canExpire = ({ task, attempt, deaths, unstarted = 0 }: TaskRecord): boolean =>
  task.startBy !== undefined && attempt === unstarted && deaths === 0;

/** The class of the queue in which a task waits with the message of its publisher, if it has no other. */
export const publishedIn = ({ task, queuedFor, sentAt }: TaskRecord) =>
  queuedFor === 1 && sentAt === undefined ? task.publishedIn : undefined;

/** A handoff changes the body, so that the published message no longer describes the task. */
export const hasFingerprint = ({ task, handedOver }: TaskRecord, fingerprint: string | undefined): boolean =>
  fingerprint !== undefined && task.fingerprint === fingerprint && handedOver === undefined;

/** Ends an attempt but not its task: removes its timeout, and keeps the deadline of the task. */
export function endAttempt(model: TaskModel, { task, holder }: TaskRecord): void {
  removeFrom(model.held, holder!, task.id);
  if (task.timeoutMs === undefined) return;
  if (task.deadlineAt !== undefined) model.deadlines.set(task.id, task.deadlineAt);
  else model.deadlines.delete(task.id);
}

/** Records the time at which an approval becomes a blocked task's only remaining wait. */
export function askIfLast(model: TaskModel, record: TaskRecord): void {
  if (record.open.size === 1 && record.open.has(APPROVAL)) record.asksSince ??= model.now;
}

/** Clears a task's suspension state, except its targets. */
export function endSuspension(model: TaskModel, record: TaskRecord): void {
  delete record.waits;
  delete record.isRecalled;
  model.suspended.delete(record.task.id);
}

/** Clears all of it. The holder of a cached task is told, so that it frees the memory. */
export function forgetWaiting(model: TaskModel, record: TaskRecord): void {
  endSuspension(model, record);
  if (record.isCached) notify(model, record.holder!, { kind: 'recall', id: record.task.id });
  forgetTargets(record);
}

/** Deletes the targets of a task's last suspension, which a cached task keeps while it runs. */
export function forgetTargets(record: TaskRecord): void {
  record.open.clear();
  delete record.isCached;
}

export function logEnd(model: TaskModel, reader: string, target: string): void {
  model.endLogs.get(reader)?.push(`${model.now} ${target}`);
}

/** Releases the task's unique key, unless another task now holds it. expire() releases keys held for a fixed window. */
export function releaseUnique(model: TaskModel, { task: { id, unique } }: TaskRecord): void {
  if (unique === undefined || typeof unique.until === 'number') return;
  if (model.uniques.get(unique.digest) === id) model.uniques.delete(unique.digest);
}

/** Whether the task ended because a dependency did not complete. Redriving the dependency revives it. */
export function isEndedByDependency({ state, reason }: TaskRecord): boolean {
  return (state === 'dead' || state === 'cancelled') && reason?.startsWith('dependency_') === true;
}

/** Whether a finished task can be reopened by redriving it or a dependency. */
export function canReopen(record: TaskRecord): boolean {
  return record.state === 'dead' || isEndedByDependency(record);
}

/** Adds a failed or lost attempt to its task's history. */
export function addToHistory(model: TaskModel, record: TaskRecord, error: ErrorRecord): void {
  record.history.push({
    attempt: record.attempt,
    agent: record.holder!,
    started_at: new Date(record.startedAt!).toISOString(),
    ended_at: new Date(model.now).toISOString(),
    error: { ...error },
  });
  if (record.history.length > HISTORY) record.history.shift();
}

/** Makes a finished task blocked. Only a redrive does this; it bypasses the transition table. */
export function reopen(model: TaskModel, record: TaskRecord): void {
  const { release, rejectedBy, capability } = record.task;
  // An unused release may have been removed since.
  const kept = release !== undefined && hasOffered(fleetOf(model), release, capability) ? release : undefined;
  if ((release ?? rejectedBy) !== undefined) record.task = { ...record.task, release: kept, rejectedBy: undefined };
  const { task } = record;
  record.state = 'blocked';
  for (const field of ['outcome', 'reason', 'finishedAt', 'error'] as const) delete record[field];
  model.releasing.delete(task.id);
  const { deadlineAt, ...rest } = task;
  // An expired deadline is removed, because it would end the task again immediately.
  if (deadlineAt !== undefined && deadlineAt > model.now) model.deadlines.set(task.id, deadlineAt);
  else if (deadlineAt !== undefined) record.task = rest;
  const run = runOf(model, record);
  model.retention.delete(run === undefined ? task.id : record.run);
  if (run === undefined) return;
  run.done -= 1;
  run.failed -= 1;
  run.state = 'running';
  run.lettersChecked = 0;
  delete run.finishedAt;
}

export interface End {
  readonly state: FinalState;
  readonly reason?: TaskReason;
  /** JSON text. */
  readonly output?: string;
  readonly isBlob?: true | undefined;
  readonly error?: ErrorRecord;
  /** The task keeps its locks and its order key for its grace period. */
  readonly isStopping?: boolean;
}

/** Ends a task, notifies the instances that wait for it, and counts it in its run. */
export function endTask(model: TaskModel, record: TaskRecord, end: End, changes: Changes): void {
  const { id } = record.task;
  const { capability } = record.task;
  if (record.state === 'running') removeFrom(model.held, record.holder!, id);
  if (record.isCached) model.endLogs.delete(id);
  if (record.state === 'suspended') forgetWaiting(model, record);
  else if (record.isCached) forgetTargets(record);
  if (model.waiters.has(id)) model.awaitedEnds.push(id);
  if (record.state === 'ready' && record.withheldBy === undefined)
    model.leftovers.set(capability, (model.leftovers.get(capability) ?? 0) + 1);
  leaveLimit(model, record, end.isStopping);
  moveTo(record, end.state);
  record.finishedAt = model.now;
  delete record.asksSince;
  if (end.reason !== undefined) record.reason = end.reason;
  model.ready[record.task.priority].delete(id);
  unlist(model, record);
  model.timers.delete(id);
  model.deadlines.delete(id);
  model.expiring.delete(id);
  if (end.isStopping !== true) leaveOrder(model, record);
  releaseUnique(model, record);
  // A task that can be reopened keeps its pending dependencies.
  if (!canReopen(record)) record.open.clear();
  if (end.state === 'dead' && !isEndedByDependency(record)) {
    record.deaths += 1;
    model.burying.set(id, model.now);
  }
  if (record.task.reply !== undefined) addReply(model, id, record.task.reply, model.now);
  model.slotsFreed.push(id);

  const head: TaskOutcome = {
    id,
    status: end.state,
    attempt: record.attempt,
    ...(record.suspensions !== undefined && { suspensions: record.suspensions }),
    agent: record.holder,
    reason: end.reason,
    ...(end.error === undefined ? {} : { error: { ...end.error } }),
    ...markOf(record),
  };
  const field = end.isBlob ? 'output_blob' : 'output';
  const full: TaskOutcome = { ...head, ...(end.output === undefined ? {} : { [field]: JSON.parse(end.output) }) };
  record.outcome = JSON.stringify(full);
  const large = end.output !== undefined && Buffer.byteLength(end.output) > NOTICE_BYTES;
  notifyWatchers(model, id, record.context.owner, {
    kind: 'ended',
    ...(large ? { ...head, fetch: true as const } : full),
  });
  countInRun(model, record);
  if (model.dependents.has(id)) changes.parents.push(id);
}

/** A task's run. A task restored from its message has a digest and belongs to no run, even if its id names one. */
export function runOf(model: TaskModel, record: TaskRecord): RunRecord | undefined {
  const alone = record.digest !== undefined && record.key !== '';
  return alone ? undefined : model.runs.get(record.run);
}

function countInRun(model: TaskModel, record: TaskRecord): void {
  const run = runOf(model, record);
  if (run === undefined) {
    model.retention.set(record.task.id, model.now + model.retentionMs);
    return;
  }
  run.done += 1;
  if (record.state !== 'completed') run.failed += 1;
  if (run.done === run.total) finishRun(model, record.run, run);
}

/** Called when the last task of a run has ended. */
export function finishRun(model: TaskModel, id: string, run: RunRecord): void {
  run.state = run.failed > 0 ? 'failed' : 'completed';
  run.finishedAt = model.now;
  model.retention.set(id, model.now + model.retentionMs);
  if (model.waiters.has(`#run:${id}`)) model.awaitedEnds.push(`#run:${id}`);
  const ended = { run: id, status: run.state, ms: model.now - run.submittedAt };
  model.endings.push({ ...ended, type: run.labels.workflow_type ?? '' });
  if (model.endings.length > MAX_ENDINGS) model.endings.shift();
  notifyWatchers(model, id, run.owner, { kind: 'run_ended', ...ended });
}

function notifyWatchers(model: TaskModel, id: string, owner: string, notice: StoreNotice): void {
  const watchers = new Set([owner, ...(model.watchers.get(id) ?? [])]);
  model.watchers.delete(id);
  for (const watcher of watchers)
    if (watcher.startsWith('#')) logEnd(model, watcher.slice(1), id);
    else notify(model, watcher, notice);
}

export function notify(model: TaskModel, instance: string, notice: StoreNotice): void {
  if (instance !== '') model.notices.push({ instance, notice });
}

/** The task, unless its run is still being submitted. Until then it may gain dependents, so it must not end. */
export function accepted(model: TaskModel, id: string): TaskRecord | undefined {
  const record = model.tasks.get(id);
  return record !== undefined && runOf(model, record)?.state === 'open' ? undefined : record;
}
