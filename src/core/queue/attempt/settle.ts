// An attempt has ended, but Redis still lists its task as running. Settling stores the verdict of rules/verdict.ts: the
// task is completed, retried or dead. The store rejects the verdict if a newer attempt has started, so a settlement is
// safe to repeat. Used for SDK, HTTP and bus-only agents, and for timeouts.

import type { RetryPolicy } from '../../../base/async/retry.js';
import { reportAndWait, retryCall } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { withOwnFramesFirst } from '../../../base/errors/own-frames.js';
import { errorRecord, propertyOf } from '../../../base/errors/record.js';
import { adviceWithSource, causesOf, type RetryAdvice } from '../../../base/errors/retry-advice.js';
import { isStoreOutage } from '../../../base/errors/store-outage.js';
import { agentOf } from '../../../base/instances.js';
import { splitTaskId } from '../../../base/names.js';
import { isDenied } from '../../../base/redis/store-errors.js';
import { redactError } from '../../../base/telemetry/redact.js';
import type { Clock, Random } from '../../../base/time/clock.js';
import type { EmittedEvents } from '../../catalog.js';
import type { Values } from '../../data/values/values.js';
import type { Emitter } from '../../emitter.js';
import type { CoreStores } from '../../stores.js';
import type { TaskMessage } from '../../tasks/contract.js';
import type { QueueCommands } from '../commands.js';
import type { Policies } from '../policy.js';
import type { TaskBackup } from '../task/backup.js';
import { attemptFields } from '../task/events.js';
import { undoneBy } from '../task/rules/of-workflow.js';
import type { QueueStore } from '../task/store.js';
import type { SettleAnswer } from '../task/store-types.js';
import { FINAL_ADVICE, forBegunWork } from './begun-work.js';
import { type AttemptEnd, DEFERRING_CODES, policyOf, verdictOf } from './rules/verdict.js';
import type { Settlement, Verdict } from './store.js';

export interface SettleDeps {
  readonly tasks: QueueStore;
  readonly policies: Policies;
  /** For the policies. */
  readonly stores: CoreStores;
  readonly taskCommands: QueueCommands;
  readonly clock: Clock;
  readonly random: Random;
  readonly emitter: Emitter;
  readonly values: Values;
  /** Set with PostgreSQL. */
  readonly backup?: TaskBackup | undefined;
}

/** An attempt that has ended. */
export interface EndedAttempt {
  /** The id of the task. */
  readonly id: string;
  readonly capability: string;
  readonly attempt: number;
  readonly token: number;
  /** The instance that ran it, and its agent. */
  readonly holder: string;
  readonly agent: string;
  readonly message: Pick<
    TaskMessage,
    'retry' | 'tenant' | 'workflow_type' | 'parameters' | 'step' | 'labels' | 'deadline_at'
  >;
  readonly root?: string | undefined;
  /** The retry policy that the agent declares for the capability. The task's policy takes precedence. */
  readonly offered: RetryPolicy | undefined;
  /** The number of earlier failed attempts, and the attempt limit. */
  readonly failedAttempts: number;
  readonly maxAttempts: number;
  readonly durationMs: number;
  readonly isWorkflow?: boolean;
  /** Shows whether its trace is sampled. */
  readonly traceparent?: string | undefined;
  /** The input matched its schema. Only agents with the SDK report it. */
  readonly hasCalledHandler?: boolean;
  /** Whether newly ready dependents may be assigned to agents with free slots. */
  readonly assigns?: boolean;
  /** A manager is ending the attempt after its timeout. Losing the race to another manager does not emit task.stale. */
  readonly isOverdue?: boolean;
  /** The only limits that the attempt may pause. undefined: any. */
  readonly pausable?: readonly string[] | undefined;
  /** Lets a policy replace the verdict on a failure. Safe to repeat. */
  amend?(end: AttemptEnd, verdict: Verdict): Promise<Verdict>;
  /** Whether to retry after `tries` Redis failures. */
  shouldRetry(tries: number): boolean;
}

/**
 * Ends an attempt and emits the event for its outcome. With 'stale' or 'unknown', the attempt was no longer valid and
 * nothing changed. Pass the result to dispatchReleased(), which dispatches the tasks that became ready. Rejects with
 * STORE_UNAVAILABLE, in which case the attempt may still have been settled.
 */
export async function settleAttempt(
  deps: Omit<SettleDeps, 'taskCommands'>,
  attempt: EndedAttempt,
  end: AttemptEnd,
): Promise<SettleAnswer> {
  const { id, token, holder, message, offered, failedAttempts, maxAttempts, assigns = false } = attempt;
  const { tasks, clock, random, emitter } = deps;
  const backup = attempt.isWorkflow === true ? deps.backup : undefined;
  // A workflow cannot proceed without PostgreSQL, so the timeout is not its failure.
  const deferral = end.kind === 'timed_out' ? backup?.deferral() : undefined;
  if (deferral !== undefined) return settleAttempt(deps, attempt, failureOf(deferral, clock.now()));
  let rateLimited: number | undefined;
  if (end.kind === 'failed' && end.rateLimited === true) {
    // Before settling, which would let the next task start.
    const limited = { advice: end, retry: policyOf(attempt), pausable: attempt.pausable };
    for (const policy of deps.policies) await policy.rateLimited?.(deps.stores, emitter, limited);
    // Read only when needed, so that the grants of other tasks need not carry the count.
    rateLimited = (await whileSettling(deps, attempt, () => tasks.find(id)))?.rate_limited;
  }
  const decided = verdictOf(end, {
    message,
    offered,
    attempt: attempt.attempt,
    failedAttempts,
    rateLimited,
    maxAttempts,
    random: random(),
  });
  const isAmendable = 'error' in end && attempt.amend !== undefined;
  const amended = isAmendable ? await whileSettling(deps, attempt, () => attempt.amend!(end, decided)) : decided;
  let verdict = forBegunWork(amended, attempt, finalAdviceFor(end, attempt));
  if (verdict.do === 'complete' && deps.values.isLarge(verdict.output))
    verdict = await completeWithBlob(deps, attempt, verdict.output);
  const isUnstarted = 'isUnstarted' in end ? end.isUnstarted : undefined;
  const isSaved = verdict.do === 'complete' && backup !== undefined && maySave(message, clock.now()) ? true : undefined;
  let settlement: Settlement = { id, token, holder, verdict, isUnstarted, isSaved, assigns };
  for (let tries = 1; ; tries++) {
    try {
      // First, so that no caller sees a result that a loss of Redis could take back.
      if (isSaved && verdict.do === 'complete') await backup!.saveResult(id, token, verdict);
      let answer = await tasks.settle(settlement);
      const mayHaveSettledBefore = answer.outcome === 'stale' && tries > 1;
      if (mayHaveSettledBefore) answer = await recoverSettlement(tasks, attempt, verdict, answer);
      if (answer.outcome === 'settled') announce(emitter, verdict, answer, attempt);
      else if (attempt.isOverdue !== true)
        emitter.emit('task.stale', { task: id, capability: attempt.capability, agent: attempt.agent });
      return answer;
    } catch (error) {
      if (!attempt.shouldRetry(tries)) throw error;
      await reportAndWait(clock, emitter, 'settle', error);
      if (!attempt.shouldRetry(tries)) throw error;
      // The lost response may have assigned tasks, which intake/lost-claims.ts recovers.
      settlement = { id, token, holder, verdict, isUnstarted, isSaved };
    }
  }
}

/** A saved result is final, so a late one must not be saved. */
function maySave({ parameters, deadline_at: deadline }: EndedAttempt['message'], now: number): boolean {
  return undoneBy(parameters) === undefined && (deadline === undefined || Date.parse(deadline) > now);
}

/** An error's FINAL_ADVICE applies only if the task has been retried, or if its handler did not rule out the retry. */
function finalAdviceFor(end: AttemptEnd, { attempt, failedAttempts }: EndedAttempt): string | undefined {
  if (end.kind !== 'failed') return undefined;
  const wasRetried = failedAttempts > 0 || (end.retryable && attempt > 1);
  return wasRetried || end.isImposed === true ? end.finalAdvice : undefined;
}

/** The result is paid for, so the write is retried whatever the error, for as long as the attempt is valid. */
async function completeWithBlob(
  deps: Omit<SettleDeps, 'taskCommands'>,
  attempt: EndedAttempt,
  output: string,
): Promise<Verdict> {
  const root = attempt.root ?? splitTaskId(attempt.id).run;
  const ref = await whileSettling(deps, attempt, () => deps.values.offload(root, output));
  return ref === undefined ? { do: 'complete', output } : { do: 'complete', output: JSON.stringify(ref), isBlob: true };
}

/** Retries a call that precedes the settlement, for as long as the attempt allows. */
function whileSettling<T>(
  { clock, emitter }: Pick<SettleDeps, 'clock' | 'emitter'>,
  attempt: EndedAttempt,
  call: () => Promise<T>,
): Promise<T> {
  let tries = 0;
  const onRetry = (error: unknown): void => reportFailure(emitter, 'settle', error);
  return retryCall({ clock, shouldRetry: () => attempt.shouldRetry(++tries), onRetry }, call);
}

/**
 * Checks whether an earlier call settled the attempt and only its response was lost. The result omits the tasks that
 * became ready; a manager finds and dispatches them.
 */
async function recoverSettlement(
  tasks: QueueStore,
  { id, attempt, holder, failedAttempts }: EndedAttempt,
  verdict: Verdict,
  stale: SettleAnswer,
): Promise<SettleAnswer> {
  const task = await tasks.find(id);
  if (task?.attempt !== attempt || task.agent !== holder) return stale;
  const { status, reason, failed_attempts: failed } = task;
  const isLate = verdict.do !== 'die' && status === 'dead' && reason === 'deadline';
  const isSettled = {
    complete: (status === 'completed' && reason === undefined) || (isLate && failed > failedAttempts),
    skip: reason === 'skipped',
    retry: failed > failedAttempts,
    die: failed > failedAttempts,
    put_off: status === 'retrying',
    suspend: status === 'suspended',
    hand_back: false,
    decline: false,
  }[verdict.do];
  return isSettled ? { ...stale, outcome: 'settled', late: isLate ? true : undefined } : stale;
}

/** Whether dispatchReleased() has anything to do. After most settlements it has not. */
export const hasReleased = ({ ready, ended, more }: SettleAnswer): boolean =>
  ready.length > 0 || ended.length > 0 || more;

/** Dispatches the tasks that a settlement made ready. Never rejects: after a failure, managers finish the work. */
export async function dispatchReleased(
  { taskCommands, emitter }: Pick<SettleDeps, 'taskCommands' | 'emitter'>,
  answer: SettleAnswer,
): Promise<void> {
  try {
    await taskCommands.dispatchReleased(answer);
  } catch (error) {
    reportFailure(emitter, 'release', error);
  }
}

/** Makes a running task ready again immediately, without counting a failed attempt. No-op if the attempt has ended. */
export async function handBack(
  {
    ports,
    emitter,
    taskCommands,
  }: Pick<SettleDeps, 'taskCommands' | 'emitter'> & { readonly ports: Pick<SettleDeps, 'tasks'> },
  { id, token, holder }: { readonly id: string; readonly token: number; readonly holder: string },
): Promise<void> {
  const answer = await ports.tasks.settle({ id, token, holder, verdict: { do: 'hand_back' } });
  if (answer.outcome !== 'settled') return;
  const capability = (answer.ready.find((task) => task.id === id) ?? (await ports.tasks.find(id)))?.capability ?? '';
  emitter.emit('task.rescued', { task: id, capability, agent: agentOf(holder), cause: 'handed_back' });
  await dispatchReleased({ taskCommands, emitter }, answer);
}

function announce(emitter: Emitter, decided: Verdict, { late, isAnnounced }: SettleAnswer, ended: EndedAttempt): void {
  const { id: task, capability, attempt, agent, traceparent } = ended;
  const verdict = late === true ? diedLate(task, decided) : decided;
  const place = attemptFields(task, ended.root, ended.message);
  switch (verdict.do) {
    case 'complete': {
      const { durationMs: duration_ms, message } = ended;
      const { workflow_type } = message;
      const undoes = undoneBy(message.parameters);
      let completed: EmittedEvents['task.completed'] = { task, capability, attempt, agent, duration_ms, ...place };
      if (workflow_type !== undefined) completed = { ...completed, workflow_type };
      emitter.emit('task.completed', undoes === undefined ? completed : { ...completed, undoes }, {
        output: verdict.isBlob === true ? undefined : verdict.output,
        isAnnounced,
        traceparent,
      });
      break;
    }
    case 'retry':
    case 'put_off': {
      const event = verdict.do === 'retry' ? 'task.retrying' : 'task.put_off';
      emitter.emit(
        event,
        {
          task,
          capability,
          attempt,
          after_ms: verdict.afterMs,
          error: verdict.error.message,
          ...place,
        },
        { agent, traceparent },
      );
      break;
    }
    case 'suspend':
      emitter.emit('task.suspended', {
        task,
        capability,
        attempt,
        agent,
        waiting_for: verdict.for.slice(0, 10).join(', '),
        after_ms: verdict.afterMs,
        ...place,
      });
      break;
    case 'die':
      emitter.emit(
        'task.dead',
        {
          task,
          capability,
          attempt,
          reason: verdict.reason,
          error: verdict.error.message,
          ...place,
        },
        { agent, traceparent },
      );
      break;
    case 'skip':
      emitter.emit('task.cancelled', { task, capability, reason: 'skipped' }, { isAnnounced, traceparent });
      break;
    case 'decline':
      break;
    case 'hand_back':
      emitter.emit('task.rescued', { task, capability, agent, cause: 'handed_back' });
  }
}

function diedLate(id: string, decided: Verdict): Verdict {
  const overdue = { code: 'DEADLINE', message: `Task ${id} was not done by its deadline.` };
  return { do: 'die', reason: 'deadline', error: 'error' in decided ? decided.error : overdue };
}

// ---------------------------------------------------------------- how attempts fail

type Failed = Extract<AttemptEnd, { kind: 'failed' }>;

/** The error among the thrown value and its causes that has a code in DEFERRING_CODES, such as CIRCUIT_OPEN. */
export function deferringCause(thrown: unknown): unknown {
  // Compares names, not classes, since a program may have loaded Muster twice.
  return causesOf(thrown).find(
    (at) => propertyOf(at, 'name') === 'MusterError' && DEFERRING_CODES.includes(propertyOf(at, 'code')),
  );
}

/** The end of an attempt whose handler threw. A deferring cause is reported instead, so that the task is deferred. */
export function failureOf(thrown: unknown, nowMs: number): Failed {
  const cause = deferringCause(thrown);
  if (cause === undefined)
    return isCausedByStore(thrown) ? outageOf(thrown) : failedWith(thrown, adviceWithSource(thrown, nowMs));
  const details = propertyOf(cause, 'details');
  // The handler requested a lock that it already holds. Every retry would do the same.
  const isOwnLock = propertyOf(propertyOf(details, 'circle'), 'length') === 1;
  // For example, a workflow keeps its locks across retries, so it would form the same deadlock again.
  const wouldRecur = propertyOf(cause, 'retryable') === false;
  if (isOwnLock || wouldRecur) return failedWith(cause, { retryable: false });
  const ms = propertyOf(details, 'retry_after_ms');
  return failedWith(cause, { retryable: true, retryAfterMs: typeof ms === 'number' ? ms : undefined });
}

/**
 * Whether the thrown value is or wraps the error of an unavailable store. A missing permission never ends, and a handler
 * that wraps the error in a NonRetryableError has ruled out another run.
 */
export function isCausedByStore(thrown: unknown): boolean {
  const decisive = causesOf(thrown).find((at) =>
    ['MusterError', 'NonRetryableError'].includes(String(propertyOf(at, 'name'))),
  );
  return propertyOf(decisive, 'name') === 'MusterError' && isStoreOutage(decisive) && !isDenied(decisive);
}

const outageOf = (error: unknown): Failed => ({ ...failedWith(error, { retryable: true }), isOutage: true });

/** The end of an attempt as an HTTP agent has reported it. Such an agent reaches the stores only through the API. */
export function reportedFailure(error: unknown, advice: RetryAdvice): Failed {
  const isOutage = isStoreOutage(error) || propertyOf(error, 'code') === 'API_UNAVAILABLE';
  return { ...failedWith(error, advice), ...(isOutage && { isOutage }) };
}

/** Marks the end of an attempt that was refused before its handler. */
export const unstarted = (end: AttemptEnd): AttemptEnd =>
  end.kind === 'failed' || end.kind === 'suspended' ? { ...end, isUnstarted: true } : end;

/** Describes a failed attempt, with secrets redacted from the error. */
export function failedWith(error: unknown, advice: RetryAdvice): Failed {
  const finalAdvice = propertyOf(error, FINAL_ADVICE) as string | undefined;
  const record = redactError(withOwnFramesFirst(errorRecord(error)));
  return { kind: 'failed', error: record, ...advice, ...(finalAdvice && { finalAdvice }) };
}
