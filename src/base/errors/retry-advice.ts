// Reads what a thrown value says about its retry: from its own properties, or from the HTTP response that caused it.
// Never throws.
import { failedResponseIn } from './failed-response.js';
import { propertyOf } from './record.js';

/** A call under a circuit breaker that has failed, or that the breaker has refused. */
export interface BreakerCall {
  readonly breaker: string;
  readonly ms: number;
  /** No call under another breaker has failed in the attempt. Otherwise either service may let the task continue. */
  readonly isSole: boolean;
}

export interface RetryAdvice {
  readonly retryable: boolean;
  /** The handler's code has not ruled out the retry: a provider's response has, or a step has used up its retries. */
  readonly isImposed?: true | undefined;
  /** Only the used-up retries of a step rule out the retry, so the task may still wait for the end of an outage. */
  readonly isExhausted?: true | undefined;
  /** Without `status`: the error still says that its service is unavailable. */
  readonly isUnavailable?: true | undefined;
  /** As an HTTP agent has reported it. */
  readonly breakerCall?: BreakerCall | undefined;
  /** The minimum wait before the next attempt. */
  readonly retryAfterMs?: number | undefined;
  /** A provider refused the call because of its rate limit, which is no fault of the task or its capability. */
  readonly rateLimited?: boolean | undefined;
  /** Only the response indicates the rate limit: the handler's code has not asked to run again. */
  readonly isInferred?: true | undefined;
  /** With `rateLimited`: the key of the limit to pause. */
  readonly pauseLimit?: string | undefined;
  /** The status of the response. Retry policies match it as the code `HTTP_<status>`. */
  readonly status?: number | undefined;
  /** The classes of an HTTP agent's exception. Retry policies and breakers match them like its code. */
  readonly classes?: readonly string[] | undefined;
}

/** The property with `classes` on an error that stands for an HTTP agent's exception. */
export const ERROR_CLASSES = 'musterClasses';

/** The property that is true on an error whose `retryable: false` was set by Muster. */
export const IMPOSED = 'musterImposed';

/** The property that is true on an error whose advice has `isExhausted`. */
export const EXHAUSTED = 'musterExhausted';

/** Chains of causes may be long or cyclic. */
const MAX_CAUSES = 10;

/** The thrown value and its causes, outermost first. The `ai` package calls the cause of its RetryError `lastError`. */
export function causesOf(thrown: unknown): unknown[] {
  const chain: unknown[] = [];
  for (let at = thrown; at !== undefined && at !== null && chain.length <= MAX_CAUSES;) {
    chain.push(at);
    at = propertyOf(at, 'cause') ?? propertyOf(at, 'lastError');
  }
  return chain;
}

/** For each property, the outermost error that has it decides. A response supplies the rest. */
export function adviceOf(thrown: unknown, nowMs: number): RetryAdvice {
  const chain = causesOf(thrown);
  const response = failedResponseIn(chain, nowMs);
  const first = <T>(name: string, fits: (value: unknown) => value is T): T | undefined =>
    chain.map((error) => propertyOf(error, name)).find(fits);
  const rateLimited = first('rateLimited', isBoolean);
  const isUnavailable = response === undefined ? chain.some(hasServerStatus) : response.meaning === 'unavailable';
  return {
    retryable: statedRetryable(chain) ?? response?.retryable ?? true,
    retryAfterMs: first('retryAfterMs', isDelay) ?? response?.retryAfterMs,
    rateLimited: rateLimited ?? response?.rateLimited,
    isInferred: (rateLimited === undefined && response?.rateLimited) || undefined,
    pauseLimit: first('pauseLimit', isString),
    status: response?.status,
    classes: first(ERROR_CLASSES, Array.isArray),
    isUnavailable: (response?.status === undefined && isUnavailable) || undefined,
    breakerCall: first('breakerCall', isBreakerCall),
  };
}

/** adviceOf(), and whether the code itself has ruled out a retry. */
export function adviceWithSource(thrown: unknown, nowMs: number): RetryAdvice {
  const advice = adviceOf(thrown, nowMs);
  if (advice.retryable) return advice;
  const isImposed = propertyOf(thrown, IMPOSED) === true || statedRetryable(causesOf(thrown)) === undefined;
  const isExhausted = propertyOf(thrown, EXHAUSTED) === true || undefined;
  return isImposed ? { ...advice, isImposed, isExhausted } : advice;
}

/**
 * A plain `retryable: false` is final only on the thrown error: wrapping such an error, for example TASK_DEAD, is how a
 * handler asks for a retry.
 */
function statedRetryable(chain: readonly unknown[]): boolean | undefined {
  for (const [depth, error] of chain.entries()) {
    const stated = propertyOf(error, 'retryable');
    if (stated === true) return true;
    if (stated === false) return depth > 0 && propertyOf(error, 'name') !== 'NonRetryableError';
  }
  return undefined;
}

/** Unlike a 4xx, a 5xx needs no headers as evidence: a wrong guess only delays the death of a task. */
function hasServerStatus(error: unknown): boolean {
  const statuses = [error, propertyOf(error, 'response')].flatMap((holder) =>
    ['status', 'statusCode'].map((name) => propertyOf(holder, name)),
  );
  const isServerStatus = (status: unknown): boolean => typeof status === 'number' && status >= 500 && status <= 599;
  return propertyOf(error, 'name') !== 'MusterError' && statuses.some(isServerStatus);
}

const isBreakerCall = (value: unknown): value is BreakerCall => isString(propertyOf(value, 'breaker'));
const isDelay = (value: unknown): value is number => typeof value === 'number' && value >= 0;
const isBoolean = (value: unknown): value is boolean => typeof value === 'boolean';
const isString = (value: unknown): value is string => typeof value === 'string';
