// An attempt ends when its handler returns, throws, times out or suspends, or when its agent stops. The verdict says
// what then happens to the task: 'complete', 'skip', 'retry', 'put_off' (a retry that counts no failure), 'die',
// 'suspend' or 'hand_back'. Agents, reports and the rescuer all decide with these pure functions.
//
// The store applies a verdict only if the attempt's fencing token is current, and ends a task whose retry would miss
// its deadline (verdicts.lua).

import { exponentialMs } from '../../../../base/async/backoff.js';
import { advisedMs, backoffMs, type RetryPolicy, rateLimitedMs } from '../../../../base/async/retry.js';
import { type ErrorRecord, isNamedIn } from '../../../../base/errors/record.js';
import type { RetryAdvice } from '../../../../base/errors/retry-advice.js';
import { redactText } from '../../../../base/telemetry/redact.js';
import type { TaskReason } from '../../../tasks/contract.js';
import { APPROVAL } from '../../task/rules/reserved-keys.js';
import type { Verdict } from '../store.js';

/** The error codes with which a task waits for an agent whose code fits its history. */
export const CHANGED_CODE_ERRORS = ['WORKFLOW_HELD', 'PROMPT_CHANGED', 'WORKFLOW_VERSION_UNAVAILABLE'];
/** The error codes that stop a handler before it does anything new. */
export const HOLDING_CODES = ['INPUT_UNAVAILABLE', ...CHANGED_CODE_ERRORS];
/** The error codes that defer a task instead of counting as a failed attempt. */
export const DEFERRING_CODES: readonly unknown[] = [
  'CIRCUIT_OPEN',
  'CAPABILITY_PAUSED',
  'DEADLOCK',
  'DATABASE_UNAVAILABLE',
  ...HOLDING_CODES,
];
/** The code under which a task stores the rate-limit response that defers it. It is never thrown. */
export const RATE_LIMIT_WAIT = 'RATE_LIMIT_WAIT';
/** Likewise for a failure during the outage of a service. */
export const OUTAGE_WAIT = 'OUTAGE_WAIT';
/**
 * The delay for a paused capability, and for an open breaker with no known retry time (held open by an operator, or
 * owned by another program).
 */
const DEFAULT_WAIT_MS = 10_000;
const MAX_WAIT_MS = 300_000;
/** Doubles with each attempt, since the handler runs again without knowing whether the outage has ended. */
const STORE_WAIT_MS = 1000;

/** An error, and what it says about its retry. */
export interface Failure extends RetryAdvice {
  readonly error: ErrorRecord;
  /** Muster's own stores have caused it, so it does not count as a failed attempt. */
  readonly isOutage?: true;
  /** See FINAL_ADVICE. */
  readonly finalAdvice?: string;
}

/** What an attempt waits for, and how. The verdict passes it on. */
type Wait = Omit<Extract<Verdict, { do: 'suspend' }>, 'do' | 'hasRequested' | 'attempt'>;

/** How an attempt ended. */
export type AttemptEnd =
  /** `output` is JSON text. With `skipReason`, the handler has ended its branch, and the output is ignored. */
  | { readonly kind: 'returned'; readonly output: string; readonly skipReason?: string | undefined }
  /** `isUnstarted`: it was refused before its handler, so its limits get their tokens back. */
  | ({ readonly kind: 'failed'; readonly isUnstarted?: true } & Failure)
  | { readonly kind: 'timed_out'; readonly error: ErrorRecord; readonly breakerCall?: RetryAdvice['breakerCall'] }
  /** The handler started a long wait; see the verdict 'suspend'. */
  | (Wait & {
      readonly kind: 'suspended';
      /** It waits for an approval before its handler. */
      readonly isUnstarted?: true;
      /** The code has so many waits that it would not request an approval again if it resumed. */
      readonly requestsOnce?: true;
      /** The attempt finished a step or reached a new wait, and no step failed afterwards. */
      readonly hasProgressed?: boolean;
    })
  /** The agent is stopping or cannot run this task. This does not count as a failed attempt. */
  | { readonly kind: 'handed_back' };

/** The inputs of a verdict other than the end of the attempt. */
export interface SettleContext {
  /** The message of the task, which may have a retry policy. */
  readonly message: { readonly retry?: RetryPolicy | undefined };
  /** The retry policy of its capability, if known. */
  readonly offered: RetryPolicy | undefined;
  /** The number of this attempt, including those that did not fail. */
  readonly attempt?: number;
  /** Attempts that failed before this one. */
  readonly failedAttempts: number;
  /** Rate-limit responses that cost no attempt, before this one. Needed only if this attempt met one. */
  readonly rateLimited?: number | undefined;
  /** The stored attempt limit, including the first attempt. Used if no policy sets one. */
  readonly maxAttempts: number;
  readonly random: number;
}

/**
 * Implements the table in docs/guides/retries.md. A task is dead if its error is not retryable or no attempts remain.
 */
export function verdictOf(end: AttemptEnd, about: SettleContext): Verdict {
  const verdict = decide(end, about);
  if (verdict.do !== 'retry' && verdict.do !== 'die') return verdict;
  const { max_attempts: maxAttempts = about.maxAttempts } = policyOf(about);
  return maxAttempts === about.maxAttempts ? verdict : { ...verdict, maxAttempts };
}

function decide(end: AttemptEnd, about: SettleContext): Verdict {
  switch (end.kind) {
    case 'returned':
      if (end.skipReason === undefined) return { do: 'complete', output: end.output };
      return { do: 'skip', error: { code: 'SKIPPED', message: redactText(end.skipReason) } };
    case 'suspended': {
      const { kind: _, hasProgressed: __, requestsOnce, ...wait } = end;
      const hasRequested = requestsOnce !== true && wait.for.some((target) => target.startsWith(`${APPROVAL}:`));
      return {
        do: 'suspend',
        ...wait,
        ...(hasRequested && { hasRequested }),
        ...((wait.cached || wait.resident) && { attempt: about.attempt }),
      };
    }
    case 'handed_back':
      return { do: 'hand_back' };
    case 'failed':
      return decideFailure(end, about);
    case 'timed_out':
      // A timeout that must not be retried still ends with the reason 'timeout'.
      if (!shouldRetry({ error: end.error, retryable: true }, policyOf(about)))
        return { do: 'die', reason: 'timeout', error: end.error };
      return retryOrDie(end.error, 'timeout', about);
  }
}

/** The first rule that applies decides. Only the first and the last count a failed attempt. */
function decideFailure(failure: Failure, about: SettleContext): Verdict {
  const { error } = failure;
  if (!shouldRetry(failure, policyOf(about))) return { do: 'die', reason: permanentReason(error), error };
  if (DEFERRING_CODES.includes(error.code)) return defer(error, failure.retryAfterMs ?? DEFAULT_WAIT_MS, about);
  if (failure.isOutage === true) {
    const earlierAttempts = (about.attempt ?? 1) - 1;
    return defer(error, exponentialMs(STORE_WAIT_MS, MAX_WAIT_MS, earlierAttempts), about);
  }
  const rateLimitWait = waitForRateLimit(failure, about);
  if (rateLimitWait !== undefined) return rateLimitWait;
  return retryOrDie(error, 'attempts_exhausted', about, advisedMs(failure, about.random));
}

/** The task's policy overrides its capability's, field by field. base/async/retry.ts has the remaining defaults. */
export function policyOf({ message, offered }: Pick<SettleContext, 'message' | 'offered'>): RetryPolicy {
  return { ...offered, ...message.retry };
}

/**
 * Whether an error should be retried:
 *
 *   named in never_retry  named in retry_on  retryable    retry
 *   yes                   any                any          no
 *   no                    yes                any          yes
 *   no                    no                 false        no
 *   no                    no                 otherwise    yes
 */
export function shouldRetry({ error, status, classes = [], retryable }: Failure, policy: RetryPolicy): boolean {
  const aliases = status === undefined ? classes : [...classes, `HTTP_${status}`];
  const isIn = (codes: readonly string[] | undefined): boolean =>
    isNamedIn(codes, error) || aliases.some((alias) => codes?.includes(alias));
  return !isIn(policy.never_retry) && (retryable || isIn(policy.retry_on));
}

/** Whether the application itself has ruled out a retry, on the error or in the policy. */
export function isDeclaredFinal(failure: Failure, policy: RetryPolicy): boolean {
  const { retryable, isImposed = false, classes = [] } = failure;
  // Python code declares it with NonRetryable. Any other exception is permanent by the decision of the Python client.
  const isOfClient = classes.includes('BaseException') && !classes.includes('NOT_RETRYABLE');
  return !shouldRetry({ ...failure, retryable: retryable || isImposed || isOfClient }, policy);
}

function permanentReason(error: ErrorRecord): TaskReason {
  return error.code === 'INVALID_INPUT' ? 'invalid_input' : 'not_retryable';
}

function waitForRateLimit(end: Failure, about: SettleContext): Verdict | undefined {
  const policy = policyOf(about);
  const { max_attempts = about.maxAttempts } = policy;
  const ms = rateLimitedMs(end, { ...policy, max_attempts }, about.rateLimited ?? 0, about.random);
  if (ms === undefined) return undefined;
  const error = { code: RATE_LIMIT_WAIT, message: end.error.message, cause: end.error };
  return { do: 'put_off', afterMs: Math.ceil(ms), error, isRateLimited: true };
}

/** `minMs`: the wait that the error asks for, which replaces the backoff. */
function retryOrDie(error: ErrorRecord, exhausted: TaskReason, about: SettleContext, minMs?: number): Verdict {
  const policy = policyOf(about);
  const failed = about.failedAttempts + 1;
  const maxAttempts = policy.max_attempts ?? about.maxAttempts;
  if (failed >= maxAttempts) return { do: 'die', reason: exhausted, error };
  const afterMs = Math.ceil(minMs ?? backoffMs(policy, failed, about.random));
  return { do: 'retry', afterMs, error };
}

/** Adds jitter of up to a quarter of the wait or 1 s, whichever is larger, so that tasks do not all return together. */
function defer(error: ErrorRecord, waitMs: number, about: SettleContext): Verdict {
  const wait = Math.min(Math.max(0, waitMs), MAX_WAIT_MS);
  return { do: 'put_off', afterMs: Math.ceil(wait + Math.max(1000, wait / 4) * about.random), error };
}
