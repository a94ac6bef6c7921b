// The errors with which a handler or a step steers its own retries. retry-advice.ts reads them by their properties, so
// any other error may carry the same ones.

import { type Duration, plainTime, plainTimes } from '../time/temporal.js';

export interface RetryErrorOptions {
  /** The identifier that `retry_on` and `never_retry` match. Default: the name of the class. */
  readonly code?: string;
  /** The underlying error. */
  readonly cause?: unknown;
}

export interface RateLimitedOptions extends RetryErrorOptions {
  /** The minimum wait before the next attempt. */
  readonly retryAfterMs?: Duration;
  /** The key of a limit to pause for the whole fleet. Default: `pause_limit` of the retry policy. */
  readonly pauseLimit?: string;
}

class RetryError extends Error {
  /** The option `code`, or the name of the class. */
  readonly code: string;

  constructor(name: string, message: string, { code = name, cause }: RetryErrorOptions) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = name;
    this.code = code;
  }
}

/** Fails the task or step without a retry, even as the `cause` of another error. */
export class NonRetryableError extends RetryError {
  /** Prevents a retry. */
  readonly retryable = false;

  constructor(message: string, options: RetryErrorOptions = {}) {
    super('NonRetryableError', message, options);
  }
}

/** Fails the attempt, and delays the next one by `retryAfterMs` instead of the policy's backoff. */
export class RetryAfterError extends RetryError {
  /** Allows another attempt. */
  readonly retryable = true;
  /** The wait before the next attempt. */
  readonly retryAfterMs: number;

  constructor(message: string, retryAfterMs: Duration, options: RetryErrorOptions = {}) {
    super('RetryAfterError', message, options);
    this.retryAfterMs = plainTime(retryAfterMs, 'retryAfterMs');
  }
}

/** Defers the task or step without using an attempt, as a response with status 429 does. */
export class RateLimitedError extends RetryError {
  /** Allows another attempt. */
  readonly retryable = true;
  /** Marks the error as a rate limit. */
  readonly rateLimited = true;
  /** The minimum wait before the next attempt. */
  readonly retryAfterMs: number | undefined;
  /** The key of a limit to pause for the whole fleet. */
  readonly pauseLimit: string | undefined;

  constructor(message: string, options: RateLimitedOptions = {}) {
    super('RateLimitedError', message, options);
    this.retryAfterMs = plainTimes(options).retryAfterMs;
    this.pauseLimit = options.pauseLimit;
  }
}
