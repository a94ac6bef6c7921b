// The model of the task store: every command of the scripts in redis/, on plain maps and with the same results. It is
// deterministic: time is a parameter, and nothing is random. The in-memory store uses it.
// test/core/queue/tasks/scripts-and-model.live.test.ts runs random commands on both the model and the scripts, and
// compares the results.

import { declareLimits } from '../../admission/memory/declared.js';
import { mayPublish, setGates, withhold } from '../../admission/memory/gates.js';
import { beginGrace } from '../../admission/memory/grace.js';
import { admitFreed, changeLoan, clearLimit, pauseLimit, setLimit } from '../../admission/memory/limits.js';
import { isRoute } from '../../routes/names.js';
import type { RecountRequest, RepairRequest } from '../recovery/repair-store.js';
import { checksOf, confirmedPart, DISPATCH_MS, isConfirmed, LATE_CONFIRM_MS, REORDER_MS } from '../rules/outbox.js';
import { APPROVAL } from '../rules/reserved-keys.js';
import { cancelError, isFinalState } from '../rules/states.js';
import type { TaskStore } from '../store.js';
import type {
  ApprovalAnswer,
  CancelAnswer,
  ClaimRequest,
  DueTask,
  EndedRun,
  HandoffAnswer,
  HandoffRequest,
  Heartbeat,
  NewRun,
  Redrive,
  Settlement,
  SubmitContext,
  TaskDeath,
} from '../store-types.js';
import type { Untrusted } from '../untrusted/contract.js';
import { approve } from './approvals.js';
import { setOpenings } from './assign.js';
import { addToolError, extend, forgetEffects, once, progress, resetFailureCount } from './attempt-reports.js';
import { claim, overdue, rescue, settle } from './attempts.js';
import { restoreChecks } from './backlog.js';
import { resumeCached } from './cached.js';
import { copyMarks, covered, dueSweeps, finishSweep, markCancelled, postponeSweep } from './cancel-marks.js';
import { isAsSelected, move, runNow } from './change-waiting.js';
import { release, releaseDependents } from './dependents.js';
import { deleteRejected, expire, review } from './expiry.js';
import { follow } from './follow.js';
import { answerHandoff, handOff } from './handoffs.js';
import { locksOf } from './locks.js';
import { addTo, DEPENDENT_BATCH_SIZE, earliest, type TaskModel } from './model.js';
import { accepted, canExpire, describe, endTask, newChanges, notify, publishedIn } from './moves.js';
import { observe, taskTimes } from './observe.js';
import { markSpare } from './old-messages.js';
import { giveUpOrder } from './order.js';
import { unlist } from './pick-lists.js';
import { countPicks, pick } from './picks.js';
import { rejectInput, repin, requireVersion } from './pins.js';
import { markDeadLettersPublished, redrive, reserveDeadLetters, retire } from './redrive.js';
import { recount, repair } from './repair.js';
import { oweReply, reserveReplies, settleReplies } from './reply-outbox.js';
import { detectDataLoss, reconcile } from './rewind.js';
import { checkRoutes, routeOfTask } from './routes.js';
import {
  changeSchedule,
  dueSchedules,
  fireSchedule,
  postponeSchedule,
  putSchedule,
  trackScheduled,
} from './schedules.js';
import { setPriority } from './set-priority.js';
import { type RunPart, submitRun } from './submit-run.js';
import { submit } from './submit-task.js';
import { resumeFor, resumeWaiters, wake } from './suspended.js';
import { markUntrusted } from './untrusted.js';

type Answer<Method extends keyof TaskStore> = Awaited<ReturnType<TaskStore[Method]>>;
type CancelHow = Parameters<TaskStore['cancel']>[1];

/** Each command is specified by the method of TaskStore with the same name. */
const commands = {
  submit,
  submitRun: (model: TaskModel, c: { run: NewRun; context: SubmitContext; part?: RunPart }) =>
    submitRun(model, c.run, c.context, c.part),
  claim: (model: TaskModel, c: ClaimRequest) => claim(model, [c])[0]!,
  claimBatch: (model: TaskModel, c: { requests: readonly ClaimRequest[] }) => claim(model, c.requests),
  countPicks,
  pick,
  settle: (model: TaskModel, c: { settlements: readonly Settlement[] }) => settle(model, c.settlements),
  markUntrusted: (model: TaskModel, c: { id: string; token: number; mark: Untrusted }) =>
    markUntrusted(model, c.id, c.token, c.mark),
  addToolError: (model: TaskModel, c: { id: string; token: number; line: string }) =>
    addToolError(model, c.id, c.token, c.line),
  resetFailureCount: (model: TaskModel, c: { id: string; token: number }) => resetFailureCount(model, c.id, c.token),
  progress: (model: TaskModel, c: { id: string; token: number; fraction: number; note?: string }) =>
    progress(model, c.id, c.token, c.fraction, c.note),
  extend: (model: TaskModel, c: { id: string; token: number; ms: number }) => extend(model, c.id, c.token, c.ms),
  once: (model: TaskModel, c: { id: string; token: number; key: string; result?: string }) =>
    once(model, c.id, c.token, c.key, c.result),
  resumeFor: (model: TaskModel, c: { target: string }) => resumeFor(model, c.target),
  resumeCached,
  wake,
  giveUpOrder,
  observe,
  taskTimes,
  follow,
  forget: (model: TaskModel, c: { id: string; keys: readonly string[] }) => forgetEffects(model, c.id, c.keys),
  handOff: (model: TaskModel, c: HandoffRequest) => handOff(model, c),
  answerHandoff: (model: TaskModel, c: HandoffAnswer) => answerHandoff(model, c),
  cancel: (model: TaskModel, c: { id: string; how: CancelHow }) => cancel(model, c.id, c.how),
  setPriority,
  move,
  runNow,
  repin,
  rejectInput,
  requireVersion,
  approve: (model: TaskModel, c: { id: string } & ApprovalAnswer) => approve(model, c.id, c),
  dispatched,
  due: (model: TaskModel, c: { limit: number }) => due(model, c.limit),
  restoreChecks,
  release: (model: TaskModel, c: { limit: number; assigns?: boolean }) => release(model, c.limit, c.assigns),
  setOpenings,
  setGates,
  overdue: (model: TaskModel, c: { graceMs: number; limit: number }) => overdue(model, c.graceMs, c.limit),
  rescue: (model: TaskModel, c: { holder: string; maxLost: number; limit: number; heartbeat?: Heartbeat }) =>
    rescue(model, c.holder, c.maxLost, c.limit, c.heartbeat),
  redrive: (model: TaskModel, c: Redrive) => redrive(model, c),
  retire: (model: TaskModel, c: { id: string; workflow: string }) => retire(model, c.id, c.workflow),
  reserveDeadLetters: (model: TaskModel, c: { limit: number; inHand?: readonly string[] }) =>
    reserveDeadLetters(model, c.limit, c.inHand),
  markDeadLettersPublished: (model: TaskModel, c: { deaths: readonly TaskDeath[] }) =>
    markDeadLettersPublished(model, c.deaths),
  oweReply,
  reserveReplies,
  settleReplies,
  popFinishedRuns: (model: TaskModel, c: { limit: number }): readonly EndedRun[] => model.endings.splice(0, c.limit),
  deleteRejected,
  expire: (model: TaskModel, c: { limit: number }) => expire(model, c.limit),
  review,
  watch: (model: TaskModel, c: { id: string; watcher: string }) => watch(model, c.id, c.watcher),
  repair: (model: TaskModel, c: RepairRequest) => repair(model, c),
  recount: (model: TaskModel, c: RecountRequest) => recount(model, c),
  markCancelled,
  copyMarks,
  covered,
  postponeSweep,
  dueSweeps,
  finishSweep,
  declareLimits,
  setLimit,
  clearLimit,
  pauseLimit,
  changeLoan,
  putSchedule,
  changeSchedule,
  trackScheduled,
  dueSchedules: (model: TaskModel, c: { limit: number }) => dueSchedules(model, c.limit),
  postponeSchedule,
  fireSchedule,
  detectDataLoss: (model: TaskModel, c: { manager: string; last?: number; next: number }) => detectDataLoss(model, c),
  reconcile: (model: TaskModel, c: { until: number; recheckMs: number; limit: number }) => reconcile(model, c),
};
type Commands = typeof commands;
export type CommandName = keyof Commands;
export type Command<Name extends CommandName = CommandName> = {
  [N in Name]: { readonly do: N } & Readonly<Parameters<Commands[N]>[1]>;
}[Name];

/** Executes a command at time `now`, in ms. The caller must then drain the model's notices and freed slots. */
export function apply<Name extends CommandName>(
  model: TaskModel,
  command: Command<Name>,
  now: number,
): ReturnType<Commands[Name]> {
  model.now = now;
  model.freed.length = 0;
  locksOf(model).begin();
  const carryOut = commands[command.do] as (model: TaskModel, command: unknown) => ReturnType<Commands[Name]>;
  return carryOut(model, command);
}

const EXPIRY_RECHECK_MS = 10_000;

function cancel(model: TaskModel, id: string, how: CancelHow): CancelAnswer {
  const record = accepted(model, id);
  const isOwnMessage = how.fingerprint === undefined || how.fingerprint === record?.task.fingerprint;
  const wasExpiring = how.onlyExpiring === true && isOwnMessage && model.expiring.delete(id);
  // The attempt may yet be declined, or end before its handler.
  if (wasExpiring && record?.state === 'running' && record.attempt - (record.unstarted ?? 0) === 1)
    model.expiring.set(id, model.now + EXPIRY_RECHECK_MS);
  const nothing = { ready: [], ended: [], more: false };
  if (record === undefined) return { outcome: 'unknown', state: '', released: { outcome: 'unknown', ...nothing } };
  const { state } = record;
  const { capability } = record.task;
  const isUnapproved = state === 'blocked' && record.open.has(APPROVAL);
  if (
    isFinalState(state) ||
    !isAsSelected(record, how) ||
    (how.onlyReady === true && state !== 'ready') ||
    (how.onlyLimited === true && state !== 'limited') ||
    (how.onlyExpiring === true && !(isOwnMessage && canExpire(record))) ||
    (how.onlyUnapproved === true && !isUnapproved)
  ) {
    return { outcome: 'already_final', state, capability, released: { outcome: 'settled', ...nothing } };
  }
  if (how.backlogStates !== undefined && (state === 'ready' || record.queuedFor !== undefined))
    markSpare(model, id, record.attempt + 1);
  const changes = newChanges();
  const isStopping = beginGrace(model, record);
  endTask(model, record, { state: how.state, reason: how.reason, error: cancelError(id, how), isStopping }, changes);
  const holder = state === 'running' ? { holder: record.holder! } : {};
  if (state === 'running') notify(model, record.holder!, { kind: 'cancel', id, reason: how.reason });
  const { more, budget } = releaseDependents(model, changes, DEPENDENT_BATCH_SIZE);
  admitFreed(model, changes, budget);
  resumeWaiters(model, changes);
  const released = { outcome: 'settled', ready: changes.ready, ended: changes.ended, more } as const;
  return { outcome: 'cancelled', state, ...holder, capability, released };
}

/** The queuedFor of a withheld task for which a sender may still report a confirm. */
const UNCONFIRMED = 0;

function dispatched(
  model: TaskModel,
  { tasks, recheckMs }: { tasks: Parameters<TaskStore['dispatched']>[0]; recheckMs: number },
): void {
  for (const { id, priority, attempt, deaths = 0, waits, isNew, isGone, checks = 0 } of tasks) {
    const record = model.tasks.get(id);
    // The confirm is for an outdated message, not for the next attempt.
    if (attempt !== undefined && ((record?.attempt ?? 0) + 1 !== attempt || (record?.deaths ?? 0) !== deaths)) continue;
    const index = model.ready[priority];
    if (isGone) {
      if (record !== undefined) record.queuedFor = undefined;
      if (index.has(id)) index.set(id, model.now);
      continue;
    }
    if (waits) {
      if (record?.state === 'retrying' && record.dueAt !== undefined) record.confirmedDueAt = record.dueAt;
      continue;
    }
    if (record?.withheldBy !== undefined) {
      // Otherwise a claim that met the gate has used up the message.
      if (isNew && record.queuedFor === UNCONFIRMED) {
        record.queuedFor = record.attempt + 1;
        record.sentAt = model.now;
      }
      continue;
    }
    if (isNew && record?.state === 'ready') record.sentAt = model.now;
    // A task missing from the index was claimed in the meantime.
    if (index.has(id)) index.set(id, model.now + recheckMs + confirmedPart(checks));
  }
}

function due(model: TaskModel, limit: number): Answer<'due'> {
  const found: DueTask[] = [];
  checkRoutes(model);
  for (const index of model.ready) {
    for (const id of earliest(index, model.now, limit - found.length)) {
      const entry = index.get(id)!;
      const record = model.tasks.get(id)!;
      if (record.withheldBy !== undefined) withhold(model, record, record.withheldBy);
      if (record.withheldBy !== undefined) continue;
      if (!mayPublish(model, record)) {
        if (isConfirmed(entry)) record.queuedFor = record.attempt + 1;
        else if (record.queuedFor !== record.attempt + 1) record.queuedFor = UNCONFIRMED;
        continue;
      }
      if (isRoute(record.listedIn ?? '') && routeOfTask(model, record) !== record.listedIn) unlist(model, record);
      // Keep the fraction, which encodes the confirm and the check count (rules/outbox.ts).
      index.set(id, model.now + DISPATCH_MS + (entry % 1));
      const queuedIn = publishedIn(record);
      const queue = `${record.task.capability}.p${queuedIn ?? record.task.priority}`;
      const marks = queuedIn === undefined ? [queue] : [queue, `${queue}:published`];
      const deliveredUntil = Math.max(...marks.map((mark) => model.delivered.get(mark) ?? 0));
      const overtakenByMs = deliveredUntil - Math.max(record.sentAt ?? 0, record.readyAt ?? model.now);
      found.push({
        task: describe(model, record),
        confirmed: isConfirmed(entry),
        checks: checksOf(entry),
        ...(overtakenByMs > 0 && { overtakenByMs }),
        ...(!isConfirmed(entry) && model.now - (record.readyAt ?? 0) < LATE_CONFIRM_MS && { isRecent: true }),
        ...((record.sentAt ?? 0) > (record.readyAt ?? model.now) + REORDER_MS && { isRequeued: true }),
        ...(queuedIn !== undefined && { queuedIn }),
      });
    }
  }
  return found;
}

function watch(model: TaskModel, id: string, watcher: string): Answer<'watch'> {
  const record = model.tasks.get(id);
  const run = model.runs.get(id);
  if (record !== undefined) {
    if (record.outcome !== undefined) return JSON.parse(record.outcome);
  } else if (run === undefined) {
    return 'unknown';
  } else if (run.state === 'completed' || run.state === 'failed') {
    return { run: id, status: run.state };
  }
  addTo(model.watchers, id, watcher);
  return 'pending';
}
