// Repeats a request whose caller has asked to wait for a free agent, or to retry failures.
//
// Invariant: without `retry`, a request is sent again only if no agent has started it.
import { backoffMs, DEFAULT_RETRY } from '../../../base/async/retry.js';
import { pause } from '../../../base/async/within.js';
import { type ErrorRecord, isNamedIn, propertyOf } from '../../../base/errors/record.js';
import type { Clock, Names, Random } from '../../../base/time/clock.js';
import { validate } from '../../../base/validation/validate.js';
import { type ResponseEvent, requestRetryPolicy } from './contract.js';
import type { RequestOptions } from './options.js';
import { LOST } from './reply.js';
import { MAX_HOLD_MS, type Terms } from './terms.js';

/** The shortest time from one round of the agents to the next, for agents that refuse without holding a request. */
const ROUND_MS = 200;
/** No round starts this close to the timeout, so that the caller learns that nothing was started. */
const LAST_ROUND_MS = 100;
/** With these errors the request has not left the process, or no agent has taken it. */
const NOT_STARTED: readonly unknown[] = ['NO_AGENT_AVAILABLE', 'BROKER_UNAVAILABLE', 'THROTTLED'];
/** For agents that do not state whether an error is retryable. */
const PERMANENT = ['NonRetryableError', 'NOT_RETRYABLE', 'INVALID_INPUT', 'NOT_SUPPORTED', 'UNTRUSTED_REFUSED'];

/** Tries each agent once. Rejects like Requests.ask(). */
export type Round = (timeoutMs: number, terms: Terms) => Promise<ResponseEvent>;

export const isPersistent = ({ wait, retry }: RequestOptions): boolean => wait === true || Boolean(retry);

/** Ends like the last round. A retry waits for a free agent too, since the failed agent may be restarting. */
export async function persist(
  { clock, random, names }: { readonly clock: Clock; readonly random: Random; readonly names: Names },
  { wait, retry, signal }: RequestOptions,
  timeoutMs: number,
  round: Round,
): Promise<ResponseEvent> {
  const policy = retry ? validate(requestRetryPolicy, retry === true ? {} : retry, "The option 'retry'") : undefined;
  const call = policy && names.runId();
  const started = clock.monotonic();
  const left = (): number => timeoutMs - (clock.monotonic() - started);
  /** The outcome of the last attempt, which says more than the refusals after it. */
  let failed: Promise<ResponseEvent> | undefined;
  for (let attempt = 1; ;) {
    const waits = wait === true || attempt > 1;
    const began = clock.monotonic();
    const holdMs = waits ? Math.min(MAX_HOLD_MS, left() / 2) : undefined;
    const waitedMs = waits ? began - started : undefined;
    const outcome = round(left(), { holdMs, waitedMs, attempt: policy && attempt, call });
    const [end] = await Promise.allSettled([outcome]);
    let pauseMs: number;
    if (waits && end.status === 'rejected' && NOT_STARTED.includes(propertyOf(end.reason, 'code')))
      pauseMs = Math.max(0, ROUND_MS - (clock.monotonic() - began));
    else {
      const advisedMs = policy && retryAfterMs(end, policy);
      if (advisedMs === undefined || attempt >= (policy?.max_attempts ?? DEFAULT_RETRY.max_attempts)) return outcome;
      pauseMs = Math.max(advisedMs, backoffMs(policy, attempt, random()));
      failed = outcome;
      attempt += 1;
    }
    if (left() - pauseMs < LAST_ROUND_MS) return failed ?? outcome;
    if (pauseMs > 0) {
      await pause(clock, pauseMs, signal);
      signal?.throwIfAborted();
    }
  }
}

/** The shortest wait before a retry, or undefined if there must be none. */
function retryAfterMs(
  end: PromiseSettledResult<ResponseEvent>,
  { never_retry, retry_on }: { readonly never_retry?: string[]; readonly retry_on?: string[] },
): number | undefined {
  if (end.status === 'rejected') {
    const isLost = propertyOf(propertyOf(end.reason, 'details'), 'code') === LOST;
    return isLost && never_retry?.includes(LOST) !== true ? 0 : undefined;
  }
  const { status, retryable, retry_after_ms: afterMs } = end.value;
  const error = end.value.error as ErrorRecord | null | undefined;
  if (status !== 'error' || error == null || isNamedIn(never_retry, error)) return undefined;
  const isRetryable = typeof retryable === 'boolean' ? retryable : !isNamedIn(PERMANENT, error);
  if (!isRetryable && !isNamedIn(retry_on, error)) return undefined;
  return typeof afterMs === 'number' ? afterMs : 0;
}
