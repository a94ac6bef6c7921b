// One request to a provider, behind its limit and its circuit breaker, and what its errors mean.

import { failedResponseIn } from '../../base/errors/failed-response.js';
import { type Meaning, REMEDIES, type Remedy } from '../../base/errors/provider-faults.js';
import { propertyOf } from '../../base/errors/record.js';
import { adviceOf, causesOf } from '../../base/errors/retry-advice.js';
import { RateLimitedError } from '../../base/errors/retry-errors.js';
import { type Context, isMusterError, type Metering, type Services } from '../../core/adapter/index.js';
import { pauseLimit } from '../../core/policies/limits/pause-limit.js';
import { BrokenStream } from './answer.js';
import type { Candidate } from './candidates.js';
import type { Answer } from './protocol.js';
import { isTimeout } from './timeout.js';

/** Rejects with CIRCUIT_OPEN, or with a RateLimitedError while the limit is paused. `send` is then not called. */
export async function guarded<T>(
  { clock, emitter }: Services,
  { limits, underBreaker }: Metering,
  { limit, breaker }: Candidate,
  signal: AbortSignal | undefined,
  context: Context,
  send: () => Promise<T>,
): Promise<T> {
  const pausedMs = limit === false ? undefined : await limits.pausedMs(limit);
  if (pausedMs !== undefined) throw new RateLimitedError(`The limit '${limit}' is paused`, { retryAfterMs: pausedMs });
  const options = { ignores: (error: unknown) => remedyOf(error)?.counts !== true };
  const isStopped = (): boolean => signal?.aborted === true && !isTimeout(signal.reason);
  signal?.throwIfAborted();
  try {
    return await (breaker === false ? send() : underBreaker(breaker, send, options, isStopped, context));
  } catch (error) {
    const advice = { ...adviceOf(error, clock.now()), pauseLimit: limit || undefined };
    await pauseLimit({ limitStore: limits, emitter }, advice, undefined);
    throw error;
  }
}

/** undefined: the error is not the provider's. */
export function meaningOf(error: unknown): Meaning | undefined {
  const chain = causesOf(error);
  const has = (name: string, value: unknown): boolean => chain.some((each) => propertyOf(each, name) === value);
  if (chain.some(isMusterError)) return undefined;
  if (adviceOf(error, 0).rateLimited === true) return 'rate_limit';
  // Node's fetch() stops waiting after five minutes of silence.
  if (chain.some(isTimeout) || has('code', 'UND_ERR_HEADERS_TIMEOUT') || has('code', 'UND_ERR_BODY_TIMEOUT'))
    return 'timeout';
  const meaning = failedResponseIn(chain, 0)?.meaning;
  if (meaning !== undefined) return meaning;
  if (error instanceof BrokenStream || propertyOf(error, 'statusCode') === 200) return 'broken';
  return has('isRetryable', true) ? 'unavailable' : undefined;
}

function remedyOf(error: unknown): Remedy | undefined {
  const meaning = meaningOf(error);
  return meaning && REMEDIES[meaning];
}

/** The connection was lost after the request was sent. */
const isReset = (error: unknown): boolean =>
  causesOf(error).some((each) => ['ECONNRESET', 'UND_ERR_SOCKET'].includes(String(propertyOf(each, 'code'))));

/** What had arrived, if the provider may charge for the request. undefined: it does not. */
export function receivedBefore(error: unknown): Partial<Answer> | undefined {
  if (!(error instanceof BrokenStream)) return remedyOf(error)?.charges || isReset(error) ? {} : undefined;
  return error.hadOutput || isReset(error) || remedyOf(error)?.charges !== false ? error.partial() : undefined;
}

/** Of the errors of several unavailable models, the one that lets the step continue soonest. */
export function mostHopeful(errors: readonly unknown[], nowMs: number): unknown {
  const waitMs = (error: unknown): number => adviceOf(error, nowMs).retryAfterMs ?? Number.MAX_SAFE_INTEGER;
  const retryable = errors.filter((error) => adviceOf(error, nowMs).retryable);
  return retryable.sort((a, b) => waitMs(a) - waitMs(b))[0] ?? errors[0];
}

/** Whether another model may succeed. */
export const isUnavailable = (error: unknown): boolean =>
  isMusterError(error) ? propertyOf(error, 'code') === 'CIRCUIT_OPEN' : remedyOf(error)?.fallsBack === true;
