// The errors of a remote agent. They are a handler's errors, not Muster's, so they count for the capability's breakers.
import { propertyOf } from '../../base/errors/record.js';
import { NonRetryableError, RateLimitedError, RetryAfterError } from '../../base/errors/retry-errors.js';

export const UNAVAILABLE = 'REMOTE_UNAVAILABLE';
export const REFUSED = 'REMOTE_REFUSED';
const FAILED = 'REMOTE_FAILED';

export const codeOf = (error: unknown): unknown => propertyOf(error, 'code');

/** The same call may succeed later. */
export function unavailable(
  host: string,
  why: string,
  { rateLimited, retryAfterMs }: { readonly rateLimited?: boolean; readonly retryAfterMs?: number | undefined } = {},
): Error {
  const message = `The remote agent at ${host} is unavailable: ${why}`;
  const code = UNAVAILABLE;
  if (rateLimited) return new RateLimitedError(message, { code, retryAfterMs });
  if (retryAfterMs !== undefined) return new RetryAfterError(message, retryAfterMs, { code });
  return Object.assign(new Error(message), { code });
}

/** Repeating the call would not help. */
export const refused = (host: string, why: string): Error =>
  new NonRetryableError(`The call to the remote agent at ${host} cannot succeed: ${why}`, { code: REFUSED });

const passing = new WeakSet<Error>();

/** A refusal that also occurs while an agent is redeployed or its token is rotated. */
export function refusedForNow(host: string, why: string): Error {
  const error = refused(host, why);
  passing.add(error);
  return error;
}

/** Whether a remote task that exists is worth waiting for after this error. */
export const mayPass = (error: unknown): boolean => codeOf(error) === UNAVAILABLE || passing.has(error as Error);

/** The remote task has ended without a result. A retry starts another one. */
export const failed = (host: string, why: string): Error =>
  Object.assign(new Error(`The task of the remote agent at ${host} ${why}`), { code: FAILED });

/** The remote task has ended, and another one would fail too, or would repeat finished work. */
export const failedPermanently = (host: string, why: string): Error =>
  new NonRetryableError(failed(host, why).message, { code: FAILED });

/** The remote agent's own words, as one bounded line in quotes, without control or direction characters. */
export function quoted(text: string, max = 500): string {
  const line = (length: number): string =>
    text
      .slice(0, length)
      .replace(/[\p{Cc}\p{Cf}\p{Cs}\s]+/gu, ' ')
      .trim();
  let length = max;
  // Escapes count towards the bound.
  while (JSON.stringify(line(length)).length - 2 > max) length = Math.floor(length * 0.9);
  return JSON.stringify(line(length) + (text.length > length ? '…' : ''));
}
