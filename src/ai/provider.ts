// One request to a provider, behind its limit and its circuit breaker, and what its errors mean.
import { propertyOf } from '../base/errors/record.js';
import { adviceOf, causesOf } from '../base/errors/retry-advice.js';
import { RateLimitedError } from '../base/errors/retry-errors.js';
import { underBreaker } from '../features/breakers/dependency-call.js';
import type { Instance } from '../features/instance.js';
import { pauseLimit } from '../features/tasks/attempts/pause-limit.js';
import { BrokenStream } from './answer.js';
import type { Candidate } from './candidates.js';
import { isMusterError } from './control.js';
import type { Answer } from './protocol.js';

/** Rejects with CIRCUIT_OPEN, or with a RateLimitedError while the limit is paused. `send` is then not called. */
export async function guarded<T>(
  instance: Instance,
  { limit, breaker }: Candidate,
  signal: AbortSignal | undefined,
  send: () => Promise<T>,
): Promise<T> {
  const { ports, emitter } = instance;
  const pausedMs = limit === undefined ? undefined : (await ports.limits.find(limit))?.pausedMs;
  if (pausedMs !== undefined) throw new RateLimitedError(`The limit '${limit}' is paused`, { retryAfterMs: pausedMs });
  const options = { ignores: (error: unknown) => !isProviderFault(error) };
  try {
    return await (breaker === false ? send() : underBreaker(instance, breaker, send, options, () => !!signal?.aborted));
  } catch (error) {
    const advice = { ...adviceOf(error, ports.clock.now()), pauseLimit: limit };
    await pauseLimit({ limitStore: ports.limits, emitter }, advice, undefined);
    throw error;
  }
}

/** What had arrived if the provider accepted the request, and may charge for it. undefined: it did not. */
export function receivedBefore(error: unknown): Partial<Answer> | undefined {
  if (error instanceof BrokenStream) return error.partial();
  return propertyOf(error, 'statusCode') === 200 ? {} : undefined;
}

/** Whether the provider is overloaded, unreachable or broken. A rate limit concerns only one account. */
function isProviderFault(error: unknown): boolean {
  const chain = causesOf(error);
  const { status, rateLimited } = adviceOf(error, 0);
  if (rateLimited === true || chain.some(isMusterError)) return false;
  if (status !== undefined) return status >= 500 || status === 408;
  const isTransient = (each: unknown) =>
    propertyOf(each, 'isRetryable') === true || propertyOf(each, 'name') === 'TimeoutError';
  return receivedBefore(error) !== undefined || chain.some(isTransient);
}

/** Whether another model may succeed. A rejected request or key is a mistake that a fallback would hide. */
export function isUnavailable(error: unknown): boolean {
  if (isMusterError(error)) return propertyOf(error, 'code') === 'CIRCUIT_OPEN';
  const { status, rateLimited } = adviceOf(error, 0);
  return rateLimited === true || status === 429 || isProviderFault(error);
}
