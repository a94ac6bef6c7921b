// Claims, settles and rescues attempts, and finds overdue ones. The model of claim.lua, settle.lua and rescue.lua.

import { LADDER_TOP_MS, ladderMs } from '../../../../base/bus/delay-ladder.js';
import { BUS_ONLY } from '../../../../base/instances.js';
import { isUnavailable } from '../../admission/memory/agents.js';
import { applyDeclared } from '../../admission/memory/declared.js';
import { blockingStart, checkNow, withhold } from '../../admission/memory/gates.js';
import { admitFreed, admitLater } from '../../admission/memory/limits.js';
import { freeSlots, giveBack, stepBack } from '../../admission/memory/slots.js';
import { refusalOf, type Starter, tryStart } from '../../admission/memory/start.js';
import { forgiveCompany, isSuspect, putBack, recordCompany, recordLoss } from '../../admission/memory/suspects.js';
import { withFailure } from '../../registry/agent-rules.js';
import { isFromMessage } from '../rules/from-message.js';
import { MAX_INGEST_LAG_MS } from '../rules/outbox.js';
import { lostTooOften, SUSPECTS } from '../rules/suspects.js';
import type { TaskStore } from '../store.js';
import type {
  ClaimAnswer,
  ClaimRequest,
  Expiring,
  Grant,
  Heartbeat,
  Overdue,
  ReadyTask,
  SettleAnswer,
  Settlement,
} from '../store-types.js';
import { assignReady, useQueues } from './assign.js';
import { isStopped } from './cancel-marks.js';
import { releaseDependents } from './dependents.js';
import { leaveAttemptLocks, takeLocksOrWait } from './locks.js';
import { BACKSTOP_MS, DEPENDENT_BATCH_SIZE, EARLY_MS, earliest, type TaskModel, type TaskRecord } from './model.js';
import {
  addToHistory,
  type Changes,
  describe,
  endAttempt,
  endTask,
  hasFingerprint,
  isLate,
  makeReady,
  moveTo,
  newChanges,
  placeReady,
  runOf,
} from './moves.js';
import { spareEntry } from './old-messages.js';
import { enlist } from './pick-lists.js';
import { keepVersion, pinToHolder } from './pins.js';
import { routeOfTask } from './routes.js';
import { hasOldPriority } from './set-priority.js';
import { resumeWaiters, suspend } from './suspended.js';

/** After a bus-only agent starts a task, all tasks of that capability go through queues for this long. */
const QUEUED_MS = 60_000;

/** The last response lists the tasks that were admitted into the room that the whole batch made. */
export function claim(model: TaskModel, requests: readonly ClaimRequest[]): ClaimAnswer[] {
  const changes = newChanges();
  const answers = requests.map((request) => answerClaim(model, request, changes));
  admitFreed(model, changes, DEPENDENT_BATCH_SIZE);
  return changes.ready.length === 0 ? answers : [...answers.slice(0, -1), { ...answers.at(-1)!, ready: changes.ready }];
}

function answerClaim(model: TaskModel, request: ClaimRequest, changes: Changes): ClaimAnswer {
  const { id, holder, deaths, attempt, copy, nonce, fingerprint } = request;
  const record = model.tasks.get(id);
  if (record && fingerprint !== undefined && !hasFingerprint(record, fingerprint)) return { outcome: 'unknown' };
  if (isSpare(model, record, request)) return { outcome: 'obsolete', state: 'picked' };
  if (record === undefined) return { outcome: 'unknown' };
  recordDelivery(model, record, request);
  // The task was redriven after the message was published, possibly with another payload, capability or agent.
  if (deaths !== undefined && deaths !== record.deaths) return { outcome: 'obsolete', state: record.state };
  if (hasOldPriority(record, request.priority)) return { outcome: 'obsolete', state: record.state };
  const isOwn = record.state === 'running' && record.holder === holder;
  if (record.finishedAt === undefined && !isOwn && isUnavailable(model, holder, 'message'))
    return { outcome: 'draining' };
  // The claim uses up the message.
  record.queuedFor = undefined;
  const isReady =
    record.state === 'ready' ||
    (!isLate(model, record) && !isStopped(model, record) && makeClaimable(model, record, request));
  const grant = isReady ? startOrWait(model, record, { ...request, isDelivered: true }, changes) : undefined;
  if (grant === 'unfit') return { outcome: 'obsolete', state: grant };
  // An agent that asks starts from its request, not from a message, so no redelivery ends its attempt.
  const source = nonce === undefined ? { attempt, copy } : { attempt: grant?.attempt, copy: nonce };
  if (grant === undefined) {
    if (record.state !== 'running') return { outcome: 'obsolete', state: record.state };
    const isSecond = isSecondCopy(record, { ...request, ...source });
    // A repeated request is granted again. Its agent only starts now, so its heartbeats could not list the task.
    if (nonce !== undefined && record.holder === holder && !isSecond) record.renewedAt = model.now;
    return { outcome: 'held', by: record.holder!, ...(isSecond ? { second: true } : {}) };
  }
  if (holder.startsWith(BUS_ONLY)) {
    record.beganWith = source;
    model.queued.set(record.task.capability, model.now + QUEUED_MS);
  }
  return {
    outcome: 'granted',
    ...grant,
    ...(fingerprint !== undefined && { traceparent: record.context.traceparent }),
  };
}

/** Uses the earliest time at which the message can have been published: a later one would make queued tasks look lost. */
function recordDelivery(model: TaskModel, record: TaskRecord, { queue, copy = 0 }: ClaimRequest): void {
  if (queue === undefined) return;
  const advance = (mark: string, at: number) => model.delivered.set(mark, Math.max(model.delivered.get(mark) ?? 0, at));
  if (copy > 0) advance(queue, Math.min(copy, model.now));
  else if (!isFromMessage(record.digest)) advance(queue, record.submittedAt);
  else if (record.task.publishedIn !== undefined) {
    // A manager stores published tasks in their order, but possibly late. An agent may store them at any time.
    advance(`${queue}:published`, record.submittedAt);
    advance(queue, record.submittedAt - MAX_INGEST_LAG_MS);
  }
}

/** Whether this is the message of an attempt that was picked ahead of it. Forgets that message. */
function isSpare(model: TaskModel, record: TaskRecord | undefined, { id, attempt, deaths }: ClaimRequest): boolean {
  return (
    attempt !== undefined &&
    attempt <= (record?.attempt ?? attempt) &&
    model.spare.delete(spareEntry(id, attempt, deaths))
  );
}

/** A message can also start a task that is not stored as ready. Makes such a task ready. */
function makeClaimable(model: TaskModel, record: TaskRecord, request: ClaimRequest): boolean {
  if (record.state === 'running' && isAbandoned(record, request)) {
    endAttempt(model, record);
    record.lost += 1;
    const message = 'It was delivered again: its agent gave it up without a report.';
    addToHistory(model, record, { code: 'AGENT_LOST', message });
  } else if (isReturnedRetry(model, record)) {
    model.timers.delete(request.id);
    record.readyAt = Math.min(model.now, record.dueAt!);
  } else return false;
  moveTo(record, 'ready');
  return true;
}

/** Starts a ready task, or makes it wait for what it lacks. A task that this agent may not take is ready again. */
export function startOrWait(
  model: TaskModel,
  record: TaskRecord,
  agent: Starter,
  changes: Changes,
): Grant | 'unfit' | undefined {
  let started = tryStart(model, record, agent);
  if (started === 'outdated') {
    giveBack(model, record);
    applyDeclared(model, record);
    started = tryStart(model, record, agent);
  }
  if (started === 'refused') {
    model.slotsFreed.push(record.task.id);
    // Its queue would deliver a retry to the same agent again.
    placeReady(model, record, changes, refusalOf(model, record, agent) === 'failed');
    return 'unfit';
  }
  if (started === 'gate') withhold(model, record, blockingStart(model, record) ?? record.withheldBy ?? SUSPECTS);
  if (started === 'limit' || started === 'locks') {
    if ((started === 'locks' && takeLocksOrWait(model, record)) || stepBack(model, record)) {
      started = tryStart(model, record, agent);
    } else {
      record.withheldBy = undefined;
      moveTo(record, 'limited');
      model.ready[record.task.priority].delete(record.task.id);
      model.slotsFreed.push(record.task.id);
    }
  }
  return typeof started === 'object' ? started.grant : undefined;
}

/**
 * Whether a bus-only agent has abandoned the task. Such an agent acknowledges a message only when the task is done, so
 * a redelivery means that the attempt is over, even with a valid lease: the agent may have restarted. Redelivery of a
 * different copy proves nothing.
 */
function isAbandoned({ holder, beganWith = {} }: TaskRecord, { redelivered, attempt, copy }: ClaimRequest): boolean {
  const isAnother = differ(beganWith.attempt, attempt) || differ(beganWith.copy, copy);
  return redelivered && holder!.startsWith(BUS_ONLY) && !isAnother;
}

/** Whether the message was published twice and the same agent received both copies. */
function isSecondCopy({ holder, beganWith = {} }: TaskRecord, by: ClaimRequest): boolean {
  const isOwn = by.holder === holder && holder.startsWith(BUS_ONLY);
  return isOwn && !differ(beganWith.attempt, by.attempt) && differ(beganWith.copy, by.copy);
}

const differ = (a: number | undefined, b: number | undefined): boolean => a !== undefined && b !== undefined && a !== b;

/** Whether the message of a retry has returned from its delay in RabbitMQ. */
function isReturnedRetry(model: TaskModel, { state, dueAt }: TaskRecord): boolean {
  return state === 'retrying' && dueAt !== undefined && model.now + EARLY_MS >= dueAt;
}

/** Settles several attempts. Together they release at most DEPENDENT_BATCH_SIZE dependents. */
export function settle(model: TaskModel, settlements: readonly Settlement[]): SettleAnswer[] {
  let budget = DEPENDENT_BATCH_SIZE;
  const declined = new Set<string>();
  const answers = settlements.map((settlement): SettleAnswer => {
    const nothing = { ready: [], ended: [], more: false };
    const record = model.tasks.get(settlement.id);
    if (record === undefined) return { outcome: 'unknown', ...nothing };
    // A cached task resumes under the same token.
    const { attempt = record.attempt } = settlement.verdict.do === 'suspend' ? settlement.verdict : {};
    if (record.state !== 'running' || record.token !== settlement.token || record.attempt !== attempt)
      return { outcome: 'stale', ...nothing };
    const holder = record.holder!;
    const changes = newChanges();
    const maxAttempts = 'maxAttempts' in settlement.verdict ? settlement.verdict.maxAttempts : undefined;
    if (maxAttempts !== undefined) record.task = { ...record.task, maxAttempts };
    const verdict = checkDeadline(model, record, settlement.verdict);
    if (verdict.do === 'decline') declined.add(settlement.id);
    if (record.seat !== undefined && verdict.do !== 'decline') checkNow(model, SUSPECTS);
    if (settlement.isUnstarted && record.task.startBy !== undefined) record.unstarted = (record.unstarted ?? 0) + 1;
    const isRefused = settlement.isUnstarted && verdict.do !== 'suspend';
    if (isRefused) giveBack(model, record);
    if (!isRefused && !['complete', 'die', 'decline'].includes(verdict.do)) {
      keepVersion(model, record);
      if (verdict.do === 'suspend') pinToHolder(model, record);
    }
    if (verdict.do === 'complete' && settlement.span !== undefined) record.span = settlement.span;
    const delayed = carryOut(model, record, verdict, changes);
    const rest = releaseDependents(model, changes, budget);
    budget = admitFreed(model, changes, rest.budget);
    resumeWaiters(model, changes);
    const next = takeNext(model, changes.ready, settlement.takeNext ?? [], { holder });
    return {
      outcome: 'settled',
      ready: changes.ready,
      ended: changes.ended,
      more: rest.more,
      next,
      ...(verdict === settlement.verdict ? {} : { late: true }),
      delayed,
    };
  });
  // Assign last, after every settlement has freed its slot.
  if (settlements.some(({ assigns }) => assigns === true))
    for (const { ready } of answers) assignReady(model, ready as ReadyTask[], declined);
  admitLater(model);
  return answers;
}

/** Makes the task dead if its next attempt would miss the deadline, on the store's clock. */
function checkDeadline(model: TaskModel, { task }: TaskRecord, verdict: Settlement['verdict']): Settlement['verdict'] {
  if ((verdict.do !== 'retry' && verdict.do !== 'put_off') || task.deadlineAt === undefined) return verdict;
  const isLate = model.now + Math.round(ladderMs(verdict.afterMs)) >= task.deadlineAt;
  return isLate ? { do: 'die', reason: 'deadline', error: verdict.error } : verdict;
}

function carryOut(
  model: TaskModel,
  record: TaskRecord,
  verdict: Settlement['verdict'],
  changes: Changes,
): SettleAnswer['delayed'] {
  switch (verdict.do) {
    case 'complete':
      endTask(model, record, { state: 'completed', output: verdict.output, isBlob: verdict.isBlob }, changes);
      break;
    case 'die':
      record.failed += 1;
      addToHistory(model, record, verdict.error);
      endTask(model, record, { state: 'dead', reason: verdict.reason, error: verdict.error }, changes);
      break;
    case 'retry':
    case 'put_off':
      if (verdict.do === 'retry') {
        record.failed += 1;
        record.failedOn = withFailure(record.failedOn, record.holder!);
        addToHistory(model, record, verdict.error);
      } else if (verdict.isRateLimited) record.rateLimited = (record.rateLimited ?? 0) + 1;
      endAttempt(model, record);
      leaveAttemptLocks(model, record);
      freeSlots(model, record);
      record.error = verdict.error;
      return delay(model, record, Math.round(ladderMs(verdict.afterMs)));
    case 'suspend':
      record.suspensions = (record.suspensions ?? 0) + 1;
      record.suspendedAt = model.now;
      record.failedOn = undefined;
      endAttempt(model, record);
      leaveAttemptLocks(model, record, verdict.keepsLocks, verdict.cached);
      if (suspend(model, record, verdict)) freeSlots(model, record);
      else {
        record.resumes = true;
        makeReady(model, record, changes);
      }
      break;
    case 'hand_back':
    case 'decline':
      endAttempt(model, record);
      leaveAttemptLocks(model, record);
      if (verdict.do === 'decline') {
        record.attempt -= 1;
        giveBack(model, record);
        useQueues(model, record.task.capability);
        if (putBack(model, record)) break;
      }
      makeReady(model, record, changes);
      break;
  }
  return undefined;
}

/**
 * Schedules a task's next attempt. Its message waits in RabbitMQ's delay ladder and returns automatically. The task
 * waits only in `timers` if the delay exceeds the ladder, or if its agent, limit or locks must be checked when it is
 * due.
 */
function delay(model: TaskModel, record: TaskRecord, afterMs: number): SettleAnswer['delayed'] {
  moveTo(record, 'retrying');
  const dueAt = model.now + afterMs;
  const { limit, locks } = record.task;
  const needsCheck = limit !== undefined || locks !== undefined || routeOfTask(model, record) !== undefined;
  // A bus-only agent would take a returning message even behind a closed gate.
  if (afterMs > LADDER_TOP_MS || needsCheck || record.holder!.startsWith(BUS_ONLY)) {
    delete record.dueAt;
    model.timers.set(record.task.id, dueAt);
    return undefined;
  }
  record.dueAt = dueAt;
  model.timers.set(record.task.id, dueAt + BACKSTOP_MS);
  enlist(model, record, dueAt, true);
  return { task: describe(model, record), afterMs };
}

/**
 * Grants one released task directly to the settling agent, unless a more urgent task is ready. Skips tasks that are
 * pinned to an agent or routed by load.
 */
function takeNext(
  model: TaskModel,
  released: ReadyTask[],
  capabilities: readonly string[],
  agent: Starter,
): SettleAnswer['next'] {
  const at = released.findIndex(
    ({ capability, assignedTo, leastConnections }) =>
      assignedTo === undefined && leastConnections === undefined && capabilities.includes(capability),
  );
  const task = released[at];
  if (task === undefined) return undefined;
  if (model.ready.slice(0, task.priority).some((index) => index.size > 0)) return undefined;
  const started = tryStart(model, model.tasks.get(task.id)!, agent);
  if (typeof started === 'string') return undefined;
  released.splice(at, 1);
  return { task, grant: started.grant };
}

/**
 * Reclaims an instance's tasks and makes them ready, without counting a failed attempt. A task that has lost too many
 * agents is dead.
 */
export function rescue(
  model: TaskModel,
  holder: string,
  maxLost: number,
  limit: number,
  heartbeat?: Heartbeat,
): Awaited<ReturnType<TaskStore['rescue']>> {
  const changes = newChanges();
  const held = [...(model.held.get(holder) ?? [])].sort();
  const lost = heartbeat === undefined ? held : held.filter((id) => !renew(model, model.tasks.get(id)!, heartbeat));
  const suspects: { id: string; capability: string }[] = [];
  const blamed = lost.slice(0, limit).filter((id) => isSuspect(model.tasks.get(id)!));
  for (const id of lost.slice(0, limit)) {
    const record = model.tasks.get(id)!;
    if (!isSuspect(record)) recordCompany(record, blamed);
    record.lost += 1;
    recordLoss(model, record);
    addToHistory(model, record, { code: 'AGENT_LOST', message: 'Its agent vanished while running it.' });
    if (record.lost > maxLost) {
      const message = lostTooOften(record.lost, holder, record.lostAlone);
      forgiveCompany(model, record);
      const end = { state: 'dead', reason: 'agents_lost' } as const;
      endTask(model, record, { ...end, error: { code: 'AGENTS_LOST', message } }, changes);
      changes.ended.push({ id, capability: record.task.capability, ...end });
    } else {
      keepVersion(model, record);
      endAttempt(model, record);
      leaveAttemptLocks(model, record);
      if (record.task.limit !== undefined) record.rescuedAt = model.now;
      if (putBack(model, record)) suspects.push({ id, capability: record.task.capability });
      else makeReady(model, record, changes);
    }
  }
  const { more, budget } = releaseDependents(model, changes, DEPENDENT_BATCH_SIZE);
  admitFreed(model, changes, budget);
  resumeWaiters(model, changes);
  return {
    rescued: changes.ready,
    ended: changes.ended,
    more: more || lost.length > limit,
    ...(suspects.length > 0 && { suspects }),
  };
}

/** Returns whether the attempt is still alive. */
function renew({ now }: TaskModel, record: TaskRecord, { holding, leaseMs }: Heartbeat): boolean {
  if (holding.includes(record.task.id)) record.renewedAt = now;
  return now < Math.max(record.startedAt ?? 0, record.renewedAt ?? 0) + leaseMs;
}

export function overdue(model: TaskModel, graceMs: number, limit: number): (Overdue | Expiring)[] {
  const found: (Overdue | Expiring)[] = [];
  for (const id of earliest(model.deadlines, model.now, Number.POSITIVE_INFINITY)) {
    if (found.length >= limit) break;
    const record = model.tasks.get(id)!;
    const { task } = record;
    const cause = isLate(model, record) ? 'deadline' : 'timeout';
    // Agents enforce timeouts themselves. This is the fallback for agents that did not.
    if (cause === 'timeout' && model.deadlines.get(id)! + graceMs > model.now) continue;
    // The tasks of a run that is still being submitted are not yet accepted and cannot be ended.
    if (runOf(model, record)?.state === 'open') continue;
    found.push({
      id,
      cause,
      capability: task.capability,
      token: record.token,
      holder: record.holder ?? '',
      attempt: record.attempt,
      failedAttempts: record.failed,
      maxAttempts: task.maxAttempts,
      timeoutMs: task.timeoutMs ?? 0,
      deadlineAt: task.deadlineAt,
      body: task.body,
    });
  }
  for (const id of earliest(model.expiring, model.now, limit - found.length)) found.push({ id, cause: 'expiration' });
  return found;
}
