// Decides which failures count toward circuit breakers. A breaker blocks all callers, so a failure caused by a single
// task or run must never open it.

import * as httpErrors from '../../../base/errors/http-errors.js';
import { ownErrorCodes } from '../../../base/errors/muster-error.js';
import { overrulingMeaning } from '../../../base/errors/provider-faults.js';
import { type ErrorRecord, isNamedIn, propertyOf } from '../../../base/errors/record.js';
import type { RetryAdvice } from '../../../base/errors/retry-advice.js';
import type { ProbeResult } from './redis-store.js';

/**
 * The Muster errors that indicate a defect in a capability's code or setup. A new error code counts only if it is
 * listed here.
 */
const CAPABILITY_FAULTS: ReadonlySet<string> = new Set([
  'HANDLER_FAILED',
  'TIMED_OUT',
  'REQUEST_TIMEOUT',
  'RESULT_NOT_JSON',
  'INVALID_CONFIG',
  'PACKAGE_MISSING',
  'NOT_SUPPORTED',
  // The SDK never throws HTTP API errors, so a handler that fails with one got it from a service that it calls.
  ...Object.values(httpErrors).map(({ code }) => code),
  'UNAUTHENTICATED',
]);

/** Recorded for an attempt whose process died. It is never thrown, so the error table does not have it. */
const AGENT_LOST = 'AGENT_LOST';

/** 'released' counts as neither success nor failure. `error` is the error of a failed call. */
export type CountedResult = readonly [result: ProbeResult, error?: ErrorRecord];

/**
 * Whether a failure counts toward a capability's breakers. Checks causes and inner errors, since handlers wrap errors.
 */
export function isCounted(error: ErrorRecord, ignore: readonly string[] = []): boolean {
  for (let at: ErrorRecord | undefined = error; at !== undefined; at = at.cause) {
    if (at.code === AGENT_LOST || (ownErrorCodes.has(at.code) && !CAPABILITY_FAULTS.has(at.code))) return false;
    if (at.errors?.length && !at.errors.some((inner) => isCounted(inner, ignore))) return false;
  }
  return !isNamedIn(ignore, error);
}

/** The codes and classes of an unavailable service, a failed connection, or a call that has timed out. */
const UNAVAILABLE_NAME = new RegExp(
  `^(${[
    'OUTAGE|TIMED_OUT|(HTTP_)?(408|5[0-9][0-9])',
    'E(CONN(REFUSED|RESET|ABORTED)|TIMEDOUT|NOTFOUND|AI_AGAIN|(HOST|NET)UNREACH|PIPE)',
    'UND_ERR_(SOCKET|CLOSED|.*_TIMEOUT)',
    '(API)?(Connection|Timeout|ConnectionTimeout)Error',
  ].join('|')})$`,
  'i',
);
const UNAUTHORIZED_NAME = /^((HTTP_)?401|unauthorized|unauthenticated|authentication_?error|invalid_api_key)$/i;
/** HTTP and bus-only agents often pass on only the provider's message. */
const REJECTED_KEY =
  /\b401\b|(invalid|incorrect|revoked|expired) (x-)?api.key|api.key (\w+ ){0,2}(revoked|expired|invalid)/i;

/** Whether `holds` is true of the error, of one of its causes or of an inner error. */
const isAny = (error: ErrorRecord, holds: (error: ErrorRecord) => boolean): boolean =>
  holds(error) || [...(error.cause ? [error.cause] : []), ...(error.errors ?? [])].some((inner) => isAny(inner, holds));

function isNamed(names: RegExp, error: ErrorRecord, { status, classes = [] }: Partial<RetryAdvice>): boolean {
  const matches = (name = ''): boolean => names.test(name);
  return [String(status), ...classes].some(matches) || isAny(error, ({ code, name }) => matches(code) || matches(name));
}

/** Whether an error says that a service cannot be reached, does not respond, or responds with a 5xx. */
export const isUnavailable = (error: ErrorRecord, advice: Partial<RetryAdvice> = {}): boolean =>
  advice.isUnavailable === true || isNamed(UNAVAILABLE_NAME, error, advice);

/** Whether a service has refused a call, and is therefore working. */
export function isRejection(error: ErrorRecord, advice: RetryAdvice): boolean {
  const isRefused = advice.status !== undefined || !advice.retryable || advice.rateLimited === true;
  return isRefused && !isUnavailable(error, advice);
}

/** Whether an error or one of its causes concerns every task, even if the handler has declared it permanent. */
export function showsOutage(error: ErrorRecord, advice: Partial<RetryAdvice> = {}): boolean {
  const concernsAll = ({ code, message }: ErrorRecord): boolean =>
    CAPABILITY_FAULTS.has(code) ||
    REJECTED_KEY.test(message) ||
    overrulingMeaning(`${code} ${message}`) === 'no_credit';
  return isUnavailable(error, advice) || isNamed(UNAUTHORIZED_NAME, error, advice) || isAny(error, concernsAll);
}

/**
 * Whether an error thrown during an external call concerns only the caller: another breaker is open, or Muster reports
 * a conflict with the task's state, such as an exhausted budget or a lost lock.
 */
export function concernsCaller(thrown: unknown): boolean {
  if (propertyOf(thrown, 'code') === 'CIRCUIT_OPEN') return true;
  // Compares names, not classes, since a program may have loaded Muster twice.
  return propertyOf(thrown, 'name') === 'MusterError' && propertyOf(thrown, 'status') === 409;
}
